package browse

import (
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"
)

// key is what a key does.
type key struct {
	// names are those of package tea, separated by blanks.
	names string
	// hint is the word at the foot of the screen. It is empty for keys that stand only in the help.
	hint string
	// help says what the key does. If it is empty, that of the key before says it for both.
	help string
	do   func() tea.Cmd
}

// allKeys returns the keys of the view on the screen, and then those that all views have.
func (b *browser) allKeys() []key {
	return append(b.current().keys(), []key{
		{":", "views", strings.Join(commandNames(), ", ") + ", or a name: :/app", b.promptCommand},
		{"?", "help", "show all keys", func() tea.Cmd { return b.open(newHelp(b)) }},
		{"esc", "", "go back; q leaves at the end, and ^c at once", b.back},
		{"q", "quit", "", b.leave},
		{"ctrl+c", "", "", func() tea.Cmd { return tea.Quit }},
	}...)
}

// press carries out a key.
func (b *browser) press(k tea.Key) tea.Cmd {
	b.message = ""
	if q := b.question; q != nil {
		if b.question = nil; k.Text == "y" || k.Text == "Y" {
			return q.yes()
		}
		b.message = "nothing was changed"
		return nil
	}
	if p := b.prompt; p != nil {
		open, cmd := p.press(k)
		if !open && b.prompt == p {
			b.prompt = nil
		}
		return cmd
	}
	for _, one := range b.allKeys() {
		if slices.Contains(strings.Fields(one.names), k.String()) {
			return one.do()
		}
	}
	return nil
}

// leave goes back, or ends the program.
func (b *browser) leave() tea.Cmd {
	if len(b.views) == 1 {
		return tea.Quit
	}
	return b.back()
}

// hints returns the last line of the screen: the keys that matter most now.
func (b *browser) hints() string { return hintLine(b.allKeys(), b.width) }

// hintLine names keys, as far as there is room.
func hintLine(keys []key, width int) string {
	line := ""
	for _, k := range keys {
		if k.hint == "" {
			continue
		}
		one := " " + bold.paint(keyNames(k.names)[0]) + " " + faint.paint(k.hint) + " "
		if ansi.StringWidth(line+one) <= width {
			line += one
		}
	}
	return fit(line, width)
}

// keyNames returns the names of keys as people write them.
func keyNames(names string) []string {
	return strings.Fields(strings.NewReplacer("pgdown", "PgDn", "pgup", "PgUp", "down", "↓", "up", "↑", "left", "←", "right", "→",
		"enter", "Enter", "esc", "Esc", "tab", "Tab", "ctrl+", "^", "home", "Home", "end", "End", "space", "Space").Replace(names))
}

// moveMax is more lines than any list has.
const moveMax = 1 << 40

// scrollKeys returns the keys that move in a list or text. height is that of a screen. move goes n lines on.
func scrollKeys(height int, move func(by int) tea.Cmd) []key {
	to := func(by int) func() tea.Cmd { return func() tea.Cmd { return move(by) } }
	return []key{
		{"j down", "", "the next line, and the one before", to(1)},
		{"k up", "", "", to(-1)},
		{"g home", "", "the first line, and the last one", to(-moveMax)},
		{"G end", "", "", to(moveMax)},
		{"ctrl+d", "", "half a screen on, and back", to(height / 2)},
		{"ctrl+u", "", "", to(-height / 2)},
		{"ctrl+f pgdown space", "", "a screen on, and back", to(height)},
		{"ctrl+b pgup", "", "", to(-height)},
	}
}

// newHelp returns the list of all keys.
func newHelp(b *browser) *pager {
	var lines []string
	names := ""
	for _, k := range slices.Backward(b.allKeys()) {
		names = strings.Join(keyNames(k.names), " ") + "  " + names
		if k.help != "" {
			lines = append(lines, fit(names, 24)+k.help)
			names = ""
		}
	}
	slices.Reverse(lines)
	return newPager(b, "Keys", strings.Join(lines, "\n"))
}
