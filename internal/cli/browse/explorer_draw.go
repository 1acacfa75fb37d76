package browse

import "strings"

// treeWidthMax is the width of the tree on a wide terminal. On others it has two fifths.
const treeWidthMax = 60

// draw implements view.
func (e *explorer) draw(width, height int) []string {
	e.lines = height
	e.tree.move(e.tree.cursor, height)
	left := min(width*2/5, treeWidthMax)
	right := width - left - 3
	lines := make([]string, height)
	for i, detail := range e.detail.draw(right, height) {
		line := ""
		if e.search.open {
			line = e.search.drawRow(i, left, height)
		} else {
			line = e.tree.drawRow(e.tree.top+i, left, !e.detail.focused)
		}
		lines[i] = line + faint.paint(" │ ") + detail
	}
	return lines
}

// drawRow draws a line of the tree. focused says that the keys are for the tree.
func (t *tree) drawRow(i, width int, focused bool) string {
	if i >= len(t.rows) {
		return fit("", width)
	}
	r := t.rows[i]
	text, look, mark := "", plain, noMark
	switch r.rowKind {
	case itemRow:
		arrow := "  "
		if r.canOpen() {
			if arrow = "▸ "; r.open {
				arrow = "▾ "
			}
		}
		text, mark = arrow+r.label(), r.mark
	case gapRow:
		text, look = "  …", faint
	case emptyRow:
		text, look = "  nothing here", faint
	case errorRow:
		text, look = "  "+safe(r.err.Error()), red
	}
	indent := strings.Repeat("  ", r.depth)
	line := fit(indent+fitMiddle(text, width-1-len(indent)), width-1)
	switch {
	case i == t.cursor && focused:
		return reversed.paint(fit(string(mark), 1) + line)
	case i == t.cursor:
		look = bold
	case mark != noMark:
		look = mark.style()
	}
	return look.paint(fit(string(mark), 1) + line)
}
