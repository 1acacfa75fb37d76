// Package browse shows what is in a cluster on the whole terminal: the tree of znodes and keys, and the selected item
// with its value and history.
//
// The browser runs on one goroutine, the loop of package tea: it gets a message, changes its state, and draws the
// screen. All requests run beside it, so a slow cluster never blocks the keys. See request.
package browse

import (
	"context"
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Options say what the browser shows, and where.
type Options struct {
	Cluster  Cluster
	Commands Commands
	// Start is selected at the beginning.
	Start api.Name
	In    io.Reader
	Out   io.Writer
}

// Commands has the parts of okapi's other commands that the browser shares with them.
type Commands interface {
	// Stat describes an item, as okapi stat does.
	Stat(it *api.Item) string
	// Value returns the value of an item as okapi get prints it at a terminal. It is not yet safe for one.
	Value(it *api.Item) ([]byte, error)
	// Diff describes a difference, as okapi diff does. It may have colours.
	Diff(d *api.Difference) string
	// Edit lets the user edit an item in an editor, which has the terminal. It returns what okapi edit prints.
	Edit(ctx context.Context, name api.Name) (string, error)
	// Sessions returns the sessions of all ZooKeeper clients.
	Sessions(ctx context.Context) ([]api.Session, error)
}

// Run shows the browser until the user leaves it, or ctx ends.
func Run(ctx context.Context, o Options) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	environment := os.Environ()
	if os.Getenv("NO_COLOR") != "" {
		environment = append(environment, "NO_COLOR=1") // The library ignores most other values.
	}
	_, err := tea.NewProgram(New(ctx, o), tea.WithContext(ctx), tea.WithInput(o.In), tea.WithOutput(o.Out), tea.WithEnvironment(environment),
		tea.WithoutSignalHandler()).Run()
	if ctx.Err() != nil && errors.Is(err, tea.ErrProgramKilled) {
		return ctx.Err()
	}
	return err
}

// view is what fills the screen between the title and the foot.
type view interface {
	// draw returns height lines of this width.
	draw(width, height int) []string
	// keys are the keys that the view has besides those of all views.
	keys() []key
}

// browser is the state of the whole program.
type browser struct {
	Options

	ctx           context.Context
	width, height int
	explorer      *explorer
	// views are those that the user has opened. The last one is on the screen, and the first one is the explorer.
	views []view
	// message stands at the foot until the next key.
	message string
	// prompt and question have all keys while they are not nil.
	prompt   *prompt
	question *question
	// offline says that the cluster does not answer.
	offline bool
}

// New returns the browser as the model of a tea.Program. Its requests end with ctx.
func New(ctx context.Context, o Options) tea.Model {
	b := &browser{Options: o, ctx: ctx}
	b.explorer = newExplorer(b)
	b.views = []view{b.explorer}
	return b
}

// Init implements tea.Model.
func (b *browser) Init() tea.Cmd { return b.explorer.start() }

// Update implements tea.Model.
func (b *browser) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		b.width, b.height = msg.Width, msg.Height
	case tea.KeyPressMsg:
		return b, b.press(msg.Key())
	case tea.PasteMsg:
		if b.prompt != nil {
			return b, b.prompt.edit(b.prompt.text + strings.TrimSpace(msg.Content))
		}
	case answer:
		return b, msg()
	}
	return b, nil
}

// View implements tea.Model.
func (b *browser) View() tea.View {
	v := tea.NewView("")
	v.AltScreen = true
	if b.width > 0 && b.height > 0 {
		v.SetContent(onlyStyles(strings.Join(b.screen(), "\n")))
	}
	return v
}

// styleCodes are the codes of styles. See style.
var styleCodes = regexp.MustCompile("\x1b\\[[0-9]{0,2}m")

// onlyStyles lets nothing else control the terminal than styles. All texts of the cluster should be safe before they
// are drawn, because that changes their width. This is the guard if one is not.
func onlyStyles(screen string) string {
	var out strings.Builder
	for i, line := range strings.Split(screen, "\n") {
		if i > 0 {
			out.WriteByte('\n')
		}
		from := 0
		for _, code := range styleCodes.FindAllStringIndex(line, -1) {
			out.WriteString(safe(line[from:code[0]]) + line[code[0]:code[1]])
			from = code[1]
		}
		out.WriteString(safe(line[from:]))
	}
	return out.String()
}

// screen returns all lines: the title, the view and the foot.
func (b *browser) screen() []string {
	foot := b.foot()
	lines := make([]string, 0, b.height)
	lines = append(lines, b.title())
	if room := b.height - 1 - len(foot); room > 0 {
		lines = append(lines, b.current().draw(b.width, room)...)
	}
	lines = append(lines, foot...)
	return lines[max(0, len(lines)-b.height):]
}

// title returns the first line: which cluster it is, and whether it answers.
func (b *browser) title() string {
	state := ""
	if b.offline {
		state = "does not answer: trying again "
	}
	left := " okapi  " + safe(b.Cluster.Cluster())
	return reversed.paint(fit(left, b.width-ansi.StringWidth(state)) + state)
}

// footLinesMax is how many lines a long message may take.
const footLinesMax = 8

// foot returns the last lines of the screen: a message, a question or what the user types, and the keys.
func (b *browser) foot() []string {
	text, keys := b.message, b.hints()
	switch {
	case b.question != nil:
		text, keys = b.question.text+" [y/N]", hintLine([]key{{"y", "yes", "", nil}, {"n", "no", "", nil}}, b.width)
	case b.prompt != nil:
		text, keys = b.prompt.sign+safe(b.prompt.text)+"█", hintLine(b.prompt.hints, b.width)
	}
	var lines []string
	for line := range strings.SplitSeq(ansi.Wrap(text, b.width-2, " /,"), "\n") {
		lines = append(lines, fit(" "+line, b.width))
	}
	return append(lines[:min(len(lines), footLinesMax)], keys)
}

// current returns the view on the screen.
func (b *browser) current() view { return b.views[len(b.views)-1] }

// open puts a view on the screen.
func (b *browser) open(v view) tea.Cmd {
	b.views = append(b.views, v)
	return nil
}

// back goes back to the view before.
func (b *browser) back() tea.Cmd {
	if len(b.views) > 1 {
		b.views = slices.Delete(b.views, len(b.views)-1, len(b.views))
	}
	return nil
}

// fail shows an error at the foot.
func (b *browser) fail(err error) tea.Cmd {
	b.message = red.paint(safe(err.Error()))
	return nil
}

// copy copies a text to the clipboard of the user's terminal, also over SSH.
func (b *browser) copy(what, text string) tea.Cmd {
	b.message = "copied " + what
	return tea.SetClipboard(text)
}
