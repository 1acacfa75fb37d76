package browse

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	tea "charm.land/bubbletea/v2"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// search finds items by their names. While the user types, what was found takes the place of the tree.
type search struct {
	open bool
	busy bool
	// chosen says that the user has pressed Enter while the search was under way.
	chosen bool
	err    error
	found  []api.Item
	cursor int
	stop   func() // ends the request
}

const (
	// foundMax is how many znodes, and how many keys, are found at most.
	foundMax = 100
	// typingTime is how long the user has to pause before a search begins.
	typingTime = 120 * time.Millisecond
)

// promptSearch lets the user type what to search.
func (e *explorer) promptSearch() tea.Cmd {
	was := e.search
	e.search = search{open: true, stop: func() {}}
	e.prompt = &prompt{sign: "/", typed: e.find, move: e.moveFound, done: func(string) tea.Cmd {
		e.search.open = false
		if e.search.busy {
			e.search.chosen, e.message = true, "searching …"
			return nil
		}
		return e.nextFound(0)
	}, cancelled: func() tea.Cmd {
		e.search.stop()
		e.search = was
		return e.showSelected()
	}, hints: []key{{"enter", "go there", "", nil}, {"down", "next", "", nil}, {"up", "before", "", nil}, {"esc", "back", "", nil}}}
	return nil
}

// find searches the znodes and the keys.
func (e *explorer) find(text string) tea.Cmd {
	e.search.stop()
	ctx, stop := context.WithCancel(e.ctx)
	e.search = search{open: true, busy: true, found: e.search.found, stop: stop}
	if text == "" {
		e.search.busy, e.search.found = false, nil
		return e.showSelected()
	}
	return requestAfter(ctx, typingTime, func(ctx context.Context) (all []api.Item, err error) {
		for _, root := range e.tree.roots {
			found, err := ask[api.Item](ctx, e.Cluster,
				"items?"+query(root.Name, "match", patternOf(text), "brief", "true", "limit", strconv.Itoa(foundMax)), nil)
			if err != nil {
				return all, err
			}
			all = append(all, found...)
		}
		return all, nil
	}, func(all []api.Item, err error) tea.Cmd {
		e.search.busy, e.search.found, e.search.err = false, all, err
		if e.search.chosen {
			return e.nextFound(0)
		}
		return e.moveFound(0)
	})
}

// patternOf returns a pattern for the last part of a name that has the text anywhere. As in many editors, small letters
// also find capital ones.
func patternOf(text string) string {
	if strings.ContainsAny(text, "*?[") {
		return text
	}
	var out strings.Builder
	out.WriteByte('*')
	for _, r := range text {
		switch upper := unicode.ToUpper(r); {
		case r == '\\':
			out.WriteString(`\\`)
		case upper != r && text == strings.ToLower(text):
			fmt.Fprintf(&out, "[%c%c]", r, upper)
		default:
			out.WriteRune(r)
		}
	}
	return out.String() + "*"
}

// moveFound selects another item among those that were found, and shows it on the right.
func (e *explorer) moveFound(by int) tea.Cmd {
	s := &e.search
	if len(s.found) == 0 {
		return nil
	}
	s.cursor = max(0, min(s.cursor+by, len(s.found)-1))
	return e.detail.show(s.found[s.cursor].Name, false)
}

// nextFound goes to another item that was found, and begins again after the last one.
func (e *explorer) nextFound(by int) tea.Cmd {
	s := &e.search
	switch {
	case s.err != nil:
		return e.fail(s.err)
	case len(s.found) == 0:
		return e.fail(errors.New("nothing was found"))
	}
	s.cursor = (s.cursor + by + len(s.found)) % len(s.found)
	e.message = fmt.Sprintf("%d of %d found", s.cursor+1, len(s.found))
	return e.goTo(s.found[s.cursor].Name)
}

// drawRow draws a line of what was found.
func (s *search) drawRow(i, width, height int) string {
	i += max(0, s.cursor-height+1)
	switch {
	case i < len(s.found):
		line := fitEnd(safe(s.found[i].Name.String()), width-1)
		if i == s.cursor {
			return reversed.paint(" " + line)
		}
		return " " + line
	case i > 0:
		return fit("", width)
	case s.err != nil:
		return red.paint(fit(" "+safe(s.err.Error()), width))
	case s.busy:
		return faint.paint(fit(" searching …", width))
	}
	return faint.paint(fit(" nothing found", width))
}
