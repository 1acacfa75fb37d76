package browse

import (
	"strings"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"
)

// pager is a view with text that the user can scroll.
type pager struct {
	*browser
	title string
	text  []string // safe lines of any length
	// copied is the text that y copies; nil for none.
	copied []byte

	lines  []string // text, wrapped for width
	width  int
	top    int
	height int // of the last drawing
}

// newPager returns a view with a text, which may have colours.
func newPager(b *browser, title, text string) *pager {
	return &pager{browser: b, title: title, text: strings.Split(strings.ReplaceAll(strings.TrimRight(text, "\n"), "\t", tab), "\n")}
}

// draw implements view.
func (p *pager) draw(width, height int) []string {
	if p.width != width {
		p.width, p.lines = width, nil
		for _, line := range p.text {
			p.lines = append(p.lines, strings.Split(ansi.Wrap(line, width-2, ""), "\n")...)
		}
	}
	p.height = height - 2
	p.scroll(0)
	lines := []string{fit(" "+bold.paint(fitEnd(p.title, width-2)), width), fit("", width)}
	for i := range p.height {
		line := ""
		if p.top+i < len(p.lines) {
			line = p.lines[p.top+i]
		}
		lines = append(lines, fit(" "+line, width))
	}
	return lines
}

// keys implements view.
func (p *pager) keys() []key {
	keys := scrollKeys(p.height, func(by int) tea.Cmd {
		p.scroll(by)
		return nil
	})
	if len(p.lines) > p.height {
		keys[0].hint = "on"
		keys[1].hint = "back"
	}
	if p.copied != nil {
		keys = append(keys, key{"y", "copy", "copy the value", func() tea.Cmd { return p.copy(p.title, string(p.copied)) }})
	}
	return keys
}

func (p *pager) scroll(by int) { p.top = max(0, min(p.top+by, len(p.lines)-p.height)) }
