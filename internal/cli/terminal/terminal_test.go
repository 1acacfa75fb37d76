package terminal

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/charmbracelet/x/ansi"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// TestNothingControlsTheTerminal: whatever is written, and in whatever pieces, only okapi's own codes reach the
// terminal.
func TestNothingControlsTheTerminal(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		var screen bytes.Buffer
		w := NewFixed(&screen, 80)
		parts := rapid.SliceOf(rapid.SampledFrom([]string{"\x1b[31m", "\x1b", "\r", "\n", "\r\n", "\t", "\x00", "\xff", "\xe2\x82", "€", "日本", "\u202e", "plain", "\x9b2J", Code(w, "\x1b[K")})).Draw(t, "parts")
		text, want := strings.Join(parts, ""), 0
		for _, part := range parts {
			if part == Code(w, "\x1b[K") {
				want++
			}
		}
		for rest := text; rest != ""; {
			n := rapid.IntRange(1, len(rest)).Draw(t, "piece")
			if _, err := io.WriteString(w, rest[:n]); err != nil {
				t.Fatal(err)
			}
			rest = rest[n:]
		}
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		shown := screen.String()
		if got := strings.Count(shown, "\x1b[K"); got != want {
			t.Fatalf("%d codes of okapi have arrived, want %d: %q", got, want, shown)
		}
		if plain := strings.NewReplacer("\x1b[K", "", "\n", "", "\t", "").Replace(shown); Safe(plain) != plain {
			t.Fatalf("%q has become %q", text, shown)
		}
		if strings.Contains(text, "€") && !strings.Contains(shown, "€") {
			t.Fatalf("%q has lost a character: %q", text, shown)
		}
	})
}

// TestShownText: what the user reads instead.
func TestShownText(t *testing.T) {
	var screen bytes.Buffer
	w := NewFixed(&screen, 80)
	if _, err := io.WriteString(w, "a\x1b[2Jb\x00\xff\tc\u00a0日本\r\nd\re\n"); err != nil {
		t.Fatal(err)
	}
	if got, want := screen.String(), "a\\x1b[2Jb\\x00\\xff\tc\u00a0日本\nd\\re\n"; got != want {
		t.Errorf("the terminal has %q, want %q", got, want)
	}
}

// TestTableFits: a table of any kind fits any window, and loses nothing if it is no terminal.
func TestTableFits(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		heads := rapid.SliceOfNDistinct(rapid.SampledFrom(append([]string{"SIZE", "TIME", "STATE", "ID"}, cutFirst...)), 1, 8, rapid.ID).Draw(t, "heads")
		width := rapid.IntRange(len(heads)*3, 200).Draw(t, "width")
		cell := rapid.Custom(func(t *rapid.T) string {
			return strings.Repeat(rapid.SampledFrom([]string{"a", "日", "12 "}).Draw(t, "text"), rapid.IntRange(0, 60).Draw(t, "length"))
		})
		var narrow, file bytes.Buffer
		at, piped := NewTable(&narrow, NewFixed(nil, width), heads...), NewTable(&file, nil, heads...)
		var cells []string
		for range rapid.IntRange(0, 5).Draw(t, "rows") {
			row := rapid.SliceOfN(cell, 1, len(heads)).Draw(t, "row")
			at.Row(row...)
			piped.Row(row...)
			cells = append(cells, row...)
		}
		if at.Flush() != nil || piped.Flush() != nil {
			t.Fatal("a buffer has refused a table")
		}
		for _, one := range cells {
			if !strings.Contains(file.String(), one) {
				t.Fatalf("the file lacks %q:\n%s", one, &file)
			}
		}
		for line := range strings.Lines(narrow.String()) {
			if got := ansi.StringWidth(strings.TrimSuffix(line, "\n")); got > width {
				t.Fatalf("a line has %d columns, and the window %d:\n%s", got, width, &narrow)
			}
		}
	})
}

// TestTableCutsWhatSaysLeast: the ids and numbers of a table stay whole. Long names lose their middle, and heads their
// end.
func TestTableCutsWhatSaysLeast(t *testing.T) {
	for width, want := range map[int]string{
		69: "SESSION            CLIENT          EPHEMERALS  IDENTITY\n0x1a29ed276180001  10.0.0.7:51234  2           digest:the…ip:10.0.0.7\n",
		55: "SESSION            CLIENT          EPHE…  IDENTITY\n0x1a29ed276180001  10.0.0.7:51234  2      digest….0.0.7\n",
		45: "SESSION            CLIENT       EPHE…  IDENT…\n0x1a29ed276180001  10.0.…51234  2      di…0.7\n",
	} {
		var screen bytes.Buffer
		table := NewTable(&screen, NewFixed(nil, width), "SESSION", "CLIENT", "EPHEMERALS", "IDENTITY")
		table.Row("0x1a29ed276180001", "10.0.0.7:51234", "2", "digest:the-payment-service ip:10.0.0.7")
		if err := table.Flush(); err != nil {
			t.Fatal(err)
		}
		if got := screen.String(); got != want {
			t.Errorf("%d columns:\n%s\nwant\n%s", width, got, want)
		}
	}
}
