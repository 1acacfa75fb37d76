package browse

import (
	"fmt"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// command is a word that the user types after a colon.
type command struct {
	name string
	do   func(b *browser) tea.Cmd
}

// commands returns all commands. The beginning of a name is enough.
func commands() []command {
	return []command{
		{"sessions", (*browser).showSessions},
		{"locks", (*browser).showLocks},
		{"leases", (*browser).showLeases},
		{"log", (*browser).showLog},
		{"help", func(b *browser) tea.Cmd { return b.open(newHelp(b)) }},
		{"quit", func(*browser) tea.Cmd { return tea.Quit }},
	}
}

func commandNames() (names []string) {
	for _, c := range commands() {
		if c.name != "help" && c.name != "quit" {
			names = append(names, ":"+c.name)
		}
	}
	return names
}

// promptCommand lets the user type a command or a name.
func (b *browser) promptCommand() tea.Cmd {
	b.prompt = &prompt{sign: ":", done: b.runCommand}
	for _, name := range append(commandNames(), ":/app", ":key:foo") {
		b.prompt.hints = append(b.prompt.hints, key{name, " ", "", nil})
	}
	return nil
}

// runCommand does what the user has typed after a colon.
func (b *browser) runCommand(text string) tea.Cmd {
	text = strings.TrimSpace(text)
	if text == "" {
		return nil
	}
	for _, c := range commands() {
		if strings.HasPrefix(c.name, text) {
			return c.do(b)
		}
	}
	if strings.HasPrefix(text, "/") || strings.Contains(text, ":") {
		name, err := api.ParseName(text)
		if err != nil {
			return b.fail(err)
		}
		return b.explorer.goTo(name)
	}
	return b.fail(fmt.Errorf("there is no :%s, but %s, and names such as :/app and :key:foo", text, strings.Join(commandNames(), ", ")))
}
