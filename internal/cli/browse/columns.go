package browse

import (
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// columnGap is the number of blanks between two columns.
const columnGap = 2

// columnWidths returns the widths of columns. A column without any text has none. If there is not enough room, the
// widest columns are cut.
func columnWidths(titles []string, rows []tableRow, width int) []int {
	widths := make([]int, len(titles))
	sum := -columnGap
	for i, title := range titles {
		for _, r := range rows {
			widths[i] = max(widths[i], ansi.StringWidth(r.cells[i]))
		}
		if widths[i] > 0 {
			widths[i] = max(widths[i], ansi.StringWidth(title))
			sum += widths[i] + columnGap
		}
	}
	for ; sum > width; sum-- {
		widths[slices.Index(widths, slices.Max(widths))]--
	}
	return widths
}

// inColumns puts cells in columns.
func inColumns(cells []string, widths []int) string {
	line := ""
	for i, cell := range cells {
		if widths[i] > 0 {
			line += fitMiddle(cell, widths[i]) + strings.Repeat(" ", columnGap)
		}
	}
	return strings.TrimRight(line, " ")
}
