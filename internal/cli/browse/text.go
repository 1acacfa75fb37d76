package browse

import (
	"strconv"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/okapi-kv/okapi/internal/cli/terminal"
)

// style is how a text looks: the parameters of the escape code for it (SGR). The colours are the sixteen that each
// terminal has in its own theme.
type style string

const (
	plain    style = ""
	bold     style = "1"
	faint    style = "90"
	red      style = "31"
	green    style = "32"
	yellow   style = "33"
	reversed style = "7"
)

// paint returns a text in this style. The text must be safe.
func (s style) paint(text string) string {
	if s == plain || text == "" {
		return text
	}
	return "\x1b[" + string(s) + "m" + text + "\x1b[m"
}

// tab takes the place of a tab, whose width depends on the column.
const tab = "    "

// safe returns a text that cannot control the terminal.
func safe(text string) string { return terminal.Safe(text) }

// fit returns a text with exactly this width: it is cut at its end, or filled with blanks.
func fit(text string, width int) string {
	if width <= 0 {
		return ""
	}
	text = ansi.Truncate(text, width, "…")
	return text + strings.Repeat(" ", max(0, width-ansi.StringWidth(text)))
}

// fitEnd is fit for names, whose end says most: it cuts them at their beginning.
func fitEnd(text string, width int) string {
	over := ansi.StringWidth(text) - width
	if over <= 0 || width < 2 {
		return fit(text, width)
	}
	end := ansi.TruncateLeft(text, over+1, "")
	if ansi.StringWidth(end) >= width { // A wide character stands where the text is cut.
		end = ansi.TruncateLeft(text, over+2, "")
	}
	return fit("…"+end, width)
}

// fitMiddle is fit for names whose beginning and end both say something: it cuts them in between.
func fitMiddle(text string, width int) string { return fit(terminal.FitMiddle(text, width), width) }

// count writes a number with its thing, such as "1 byte" or "12,345 bytes".
func count(n int, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return grouped(n) + " " + thing
}

// grouped writes a number with a comma before each group of three digits.
func grouped(n int) string {
	text := strconv.Itoa(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// times writes how often something was done.
func times(n int64) string {
	switch {
	case n <= 0:
		return "never"
	case n == 1:
		return "once"
	}
	return grouped(int(n)) + " times"
}

// moment formats a time as it is where the user is. It leaves out the date of today, and for other days the seconds.
func moment(at, now time.Time) string {
	at, now = at.Local(), now.Local()
	switch {
	case at.IsZero():
		return ""
	case at.Format(time.DateOnly) == now.Format(time.DateOnly):
		return at.Format(time.TimeOnly)
	case at.Year() == now.Year():
		return at.Format("Jan _2 15:04")
	}
	return at.Format("Jan _2 2006")
}
