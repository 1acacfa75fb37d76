package browse

import (
	"strings"
	"unicode/utf8"

	tea "charm.land/bubbletea/v2"
)

// prompt is a line at the foot in which the user types. It has all keys until it ends.
type prompt struct {
	sign string // what stands before the text
	text string
	// typed is called after each change of the text, done with the text after Enter, and cancelled after Esc. move is
	// called for the keys that go up and down in a list. Each may be nil.
	typed     func(text string) tea.Cmd
	done      func(text string) tea.Cmd
	cancelled func() tea.Cmd
	move      func(by int) tea.Cmd
	// hints are keys and what they do, for the foot.
	hints []key
}

// press carries out a key. open is false if the prompt has ended.
func (p *prompt) press(k tea.Key) (open bool, cmd tea.Cmd) {
	switch name := k.String(); name {
	case "enter":
		return false, p.done(p.text)
	case "esc", "ctrl+c", "ctrl+g":
		if p.cancelled == nil {
			return false, nil
		}
		return false, p.cancelled()
	case "up", "ctrl+p", "down", "ctrl+n", "tab":
		if p.move == nil {
			return true, nil
		}
		if name == "up" || name == "ctrl+p" {
			return true, p.move(-1)
		}
		return true, p.move(1)
	case "backspace", "ctrl+h":
		if p.text == "" {
			return p.press(tea.Key{Code: tea.KeyEscape}) // as in vim
		}
		_, size := utf8.DecodeLastRuneInString(p.text)
		return true, p.edit(p.text[:len(p.text)-size])
	case "ctrl+w":
		rest := strings.TrimRight(p.text, "/ ")
		return true, p.edit(rest[:strings.LastIndexAny(rest, "/ ")+1])
	case "ctrl+u":
		return true, p.edit("")
	}
	return true, p.edit(p.text + k.Text)
}

func (p *prompt) edit(text string) tea.Cmd {
	if text == p.text {
		return nil
	}
	if p.text = text; p.typed == nil {
		return nil
	}
	return p.typed(text)
}

// question waits for a key at the foot. It does yes after y, and nothing after any other key.
type question struct {
	text string
	yes  func() tea.Cmd
}
