package terminal

import (
	"bytes"
	"io"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// Table writes rows in columns. At a terminal, it shortens cells so that each line fits. Elsewhere, nothing is cut.
type Table struct {
	out   io.Writer
	width int // of the terminal, or 0
	heads []string
	// headed says that the heads still have to be written.
	headed bool
	rows   [][]string
}

// NewTable returns a table with the heads of its columns. out gets the table, and may be a buffer of stream, which says
// how wide it may be.
func NewTable(out io.Writer, stream any, heads ...string) *Table {
	return &Table{out: out, width: Width(stream), heads: heads, headed: true}
}

// NewPlainTable returns a table that does not show the heads of its columns. They only say which column may be cut.
func NewPlainTable(out io.Writer, stream any, heads ...string) *Table {
	return &Table{out: out, width: Width(stream), heads: heads}
}

// Row adds a row. Each cell must be a text in one line.
func (t *Table) Row(cells ...string) {
	if t.width > 0 { // The width of a cell is that of what the terminal will show.
		cells = slices.Clone(cells)
		for i, cell := range cells {
			cells[i] = Safe(cell)
		}
	}
	t.rows = append(t.rows, cells)
}

// columnGap is the number of blanks between two columns.
const columnGap = 2

// Flush writes the rows that were added since the last Flush. The widths of the columns are those of these rows.
func (t *Table) Flush() error {
	widths := t.widths()
	var out bytes.Buffer
	if t.headed {
		heads := slices.Clone(t.heads)
		for i := range heads {
			heads[i] = ansi.Truncate(heads[i], widths[i], "…")
		}
		t.write(&out, heads, widths)
	}
	for _, row := range t.rows {
		t.write(&out, row, widths)
	}
	t.headed, t.rows = false, nil
	_, err := t.out.Write(out.Bytes())
	return err
}

// write writes a line.
func (t *Table) write(out *bytes.Buffer, row []string, widths []int) {
	left := t.width
	for i, cell := range row {
		if i == len(row)-1 {
			if t.width > 0 {
				cell = FitMiddle(cell, left)
			}
			out.WriteString(cell + "\n")
			return
		}
		if t.width > 0 {
			cell = FitMiddle(cell, widths[i])
		}
		out.WriteString(cell + strings.Repeat(" ", widths[i]+columnGap-ansi.StringWidth(cell)))
		left -= widths[i] + columnGap
	}
}

// cutFirst has the columns that may be cut, those first that say least.
var cutFirst = []string{
	"CLIENTS' NAME", "IDENTITY", "VALUE", "PEER URLS", "ROLES", "BY", "CLIENT URLS", "ENDPOINTS",
	"CLIENT", "WHO", "USER", "KIND", "KEYS", "WHAT", "LOCK", "ZNODE OR KEY", "NAME",
}

// widths returns the widths of the columns. If a line would be too long for the terminal, long cells are cut first,
// then heads, then short cells.
func (t *Table) widths() []int {
	cells, widths := make([]int, len(t.heads)), make([]int, len(t.heads))
	for _, row := range t.rows {
		for i, cell := range row {
			if i < len(row)-1 || len(row) == len(t.heads) { // The last cell of a short row has the rest of the line.
				cells[i] = max(cells[i], ansi.StringWidth(cell))
			}
		}
	}
	over := columnGap*(len(widths)-1) - t.width
	for i, head := range t.heads {
		if widths[i] = cells[i]; t.headed {
			widths[i] = max(widths[i], ansi.StringWidth(head))
		}
		over += widths[i]
	}
	cut := func(i, least int) {
		by := min(over, widths[i]-least)
		if t.width > 0 && by > 0 {
			widths[i] -= by
			over -= by
		}
	}
	cutCells := func(least int) {
		for _, head := range cutFirst {
			if i := slices.Index(t.heads, head); i >= 0 {
				cut(i, least)
			}
		}
	}
	cutCells(16)
	for i := range slices.Backward(widths) {
		cut(i, max(cells[i], 5))
	}
	cutCells(6)
	for t.width > 0 && over > 0 && slices.Max(widths) > 1 { // The window is very narrow.
		widest := slices.Index(widths, slices.Max(widths))
		cut(widest, widths[widest]-1)
	}
	return widths
}

// FitMiddle returns a text that has at most this width. If it is longer, it is cut in the middle, because the beginning
// and the end of a name say most.
func FitMiddle(text string, width int) string {
	switch {
	case ansi.StringWidth(text) <= width:
		return text
	case width < 5:
		return ansi.Truncate(text, width, "…")
	}
	head := ansi.Truncate(text, (width-1)/2, "")
	room := width - 1 - ansi.StringWidth(head)
	tail := ansi.TruncateLeft(text, ansi.StringWidth(text)-room, "")
	if ansi.StringWidth(tail) > room { // A wide character stands where the text is cut.
		tail = ansi.TruncateLeft(text, ansi.StringWidth(text)-room+1, "")
	}
	return head + "…" + tail
}
