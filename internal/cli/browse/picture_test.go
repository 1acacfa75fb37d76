package browse

import (
	"fmt"
	"html"
	"regexp"
	"strings"
	"testing"

	"github.com/charmbracelet/x/ansi"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// TestPicture: the picture in the documentation is a screen as the browser draws it.
func TestPicture(t *testing.T) {
	f := newFake()
	for _, one := range [][2]string{
		{"/brokers/ids/1", "{}"}, {"/locks/nightly-report/_c_1-lock-0000000001", "web-1"},
		{"/services/payments/config.yaml", "database:\n  host: db-1.internal\n  port: 5432\n  pool: 20\nretries: 3\ntimeout: 2s\ncurrencies: [EUR, USD, CHF]\n"},
		{"/services/payments/limits.json", `{"daily":10000}`}, {"/services/search/config.json", "{}"}, {"/services/web/nginx.conf", "x"},
		{"key:/registry/pods/default/web-1", "x"}, {"key:feature/dark-mode", "on"}, {"key:feature/new-checkout", "on"},
	} {
		f.put(one[0], one[1])
	}
	const name = "/services/payments/config.yaml"
	browse(t, Options{Cluster: f, Start: api.Name{Path: name}}, func(u *user) {
		f.put(name, strings.Replace(*f.items[name].Text, "pool: 20", "pool: 40", 1))
		f.put("/services/payments/refunds.yaml", "enabled: true\n")
		f.put("key:feature/gift-cards", "off")
		u.wait(0)
		goldenfile.Compare(t, "../../../docs/browse.svg", picture(u.model.View().Content), "Open the picture, and accept it if it is good.")
	})
}

// The sizes of the picture, in pixels.
const (
	cellWidth  = 8.4
	lineHeight = 18
	margin     = 14
)

// sgr matches an escape code for a style.
var sgr = regexp.MustCompile(`\x1b\[([0-9]*)m`)

// picture draws a screen as SVG.
func picture(screen string) string {
	lines := strings.Split(screen, "\n")
	width, height := 2*margin+cellWidth*float64(ansi.StringWidth(lines[0])), 2*margin+lineHeight*len(lines)
	var out strings.Builder
	fmt.Fprintf(&out, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %d" font-family="ui-monospace, Menlo, Consolas, 'DejaVu Sans Mono', monospace" font-size="14">`+"\n", width, height)
	fmt.Fprintf(&out, `<rect width="%.0f" height="%d" rx="8" fill="#1d2026"/>`+"\n", width, height)
	for y, line := range lines {
		x, look := 0, plain
		for line != "" {
			text, next, rest := line, look, ""
			if at := sgr.FindStringSubmatchIndex(line); at != nil {
				text, next, rest = line[:at[0]], style(line[at[2]:at[3]]), line[at[1]:]
			}
			x = drawText(&out, text, x, y, look)
			look, line = next, rest
		}
	}
	out.WriteString("</svg>\n")
	return out.String()
}

// drawText draws a text in one style, and returns the column after it. Each word has its place, so that the columns
// stay whatever font the reader has.
func drawText(out *strings.Builder, text string, x, y int, look style) int {
	fill := map[style]string{faint: "#858b96", red: "#f07178", green: "#a5d46a", yellow: "#f2c55c"}[look]
	if fill == "" {
		fill = "#dfe2e7"
	}
	if look == reversed {
		fmt.Fprintf(out, `<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="#c9d1dc"/>`+"\n", margin+cellWidth*float64(x), margin+lineHeight*y, cellWidth*float64(ansi.StringWidth(text)), lineHeight)
		fill = "#1d2026"
	}
	weight := ""
	if look == bold {
		weight = ` font-weight="bold"`
	}
	for word := range strings.SplitAfterSeq(text, " ") {
		width := ansi.StringWidth(word)
		if shown := strings.TrimSpace(word); shown == "│" { // In most fonts, it does not reach the next line.
			fmt.Fprintf(out, `<rect x="%.1f" y="%d" width="1" height="%d" fill="%s"/>`+"\n", margin+cellWidth*(float64(x)+0.5), margin+lineHeight*y, lineHeight, fill)
		} else if shown != "" {
			fmt.Fprintf(out, `<text x="%.1f" y="%d" fill="%s"%s textLength="%.1f">%s</text>`+"\n",
				margin+cellWidth*float64(x), margin+lineHeight*y+13, fill, weight, cellWidth*float64(ansi.StringWidth(shown)), html.EscapeString(shown))
		}
		x += width
	}
	return x
}
