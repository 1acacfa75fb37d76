package browse

import (
	"context"
	"slices"
	"time"

	tea "charm.land/bubbletea/v2"
)

// table is a view with a list that is read again and again while it is on the screen.
type table struct {
	*browser
	title   string
	columns []string
	load    func(ctx context.Context) ([]tableRow, error)
	empty   string // what the view says if there are no rows

	rows   []tableRow
	loaded bool
	err    error
	cursor int
	top    int
	height int // of the last drawing
}

// tableRow is a row. open is what Enter does.
type tableRow struct {
	cells []string
	style style
	open  func() tea.Cmd
	// more are further keys.
	more []key
}

// refreshTime is how often a table is read again.
const refreshTime = 2 * time.Second

// openTable shows a table.
func (b *browser) openTable(t *table) tea.Cmd {
	t.browser = b
	return tea.Batch(b.open(t), t.read(0))
}

// read reads the rows after a delay, and again as long as the view is open.
func (t *table) read(delay time.Duration) tea.Cmd {
	return requestAfter(t.ctx, delay, t.load, func(rows []tableRow, err error) tea.Cmd {
		if !slices.Contains(t.views, view(t)) {
			return nil
		}
		if t.loaded, t.err = true, err; err == nil {
			for _, r := range rows {
				for i, cell := range r.cells {
					r.cells[i] = safe(cell)
				}
			}
			t.rows = rows
			t.cursor = max(0, min(t.cursor, len(rows)-1))
		}
		return t.read(refreshTime)
	})
}

// keys implements view.
func (t *table) keys() []key {
	var keys []key
	if t.cursor < len(t.rows) {
		r := t.rows[t.cursor]
		keys = append([]key{{"enter l right", "open", "open the selected row", r.open}}, r.more...)
	}
	return append(keys, scrollKeys(t.height, func(by int) tea.Cmd {
		t.cursor = max(0, min(t.cursor+by, len(t.rows)-1))
		return nil
	})...)
}

// draw implements view.
func (t *table) draw(width, height int) []string {
	t.height = height - 3
	t.top = max(min(t.top, t.cursor), t.cursor-t.height+1, 0)
	title := bold.paint(t.title)
	if len(t.rows) > 0 {
		title += faint.paint(" " + grouped(len(t.rows)))
	}
	widths := columnWidths(t.columns, t.rows, width-1)
	lines := []string{fit(" "+title, width), fit("", width), faint.paint(fit(" "+inColumns(t.columns, widths), width))}
	switch {
	case t.err != nil:
		for _, line := range inWords(safe(t.err.Error()), width-2) {
			lines = append(lines, red.paint(fit(" "+line, width)))
		}
	case t.loaded && len(t.rows) == 0:
		lines[2] = fit(" "+t.empty, width)
	}
	for i := t.top; i < len(t.rows) && len(lines) < height; i++ {
		line, look := fit(" "+inColumns(t.rows[i].cells, widths), width), t.rows[i].style
		if i == t.cursor {
			look = reversed
		}
		lines = append(lines, look.paint(line))
	}
	for len(lines) < height {
		lines = append(lines, fit("", width))
	}
	return lines[:height]
}
