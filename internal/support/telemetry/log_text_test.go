package telemetry

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestLine(t *testing.T) {
	long := strings.Repeat("ä", 50_000)
	for _, c := range []struct{ text, want string }{
		{"/plain path", "/plain path"},
		{"/späť/路径", "/späť/路径"},
		{"", ""},
		{"/a\n/forged", `"/a\n/forged"`},
		{"\x1b[2J", `"\x1b[2J"`},
		{"a\u202eb", `"a\u202eb"`}, // A terminal shows the rest backwards.
		{"\xff", `"\xff"`},
		{long, long[:320] + "…" + long[:128]},
		{"a" + long, "a" + long[:318] + "…" + long[:128]},
		{long + "a", long[:320] + "…" + long[:126] + "a"},
		{long[:450] + ".", long[:450] + "."},
	} {
		if got := Line(c.text); got != c.want {
			t.Errorf("%.20q of %d bytes becomes %q, want %q", c.text, len(c.text), got, c.want)
		}
	}
}

// TestLongAttributes: a record of the log stays one readable line, whatever users send.
func TestLongAttributes(t *testing.T) {
	var out bytes.Buffer
	long := strings.Repeat("x", 100_000)
	newLogger(&out, slog.LevelInfo, false).Info("m", "text", long+"\nforged", "error", errors.New(long))
	if got := out.String(); len(got) > 1100 || strings.Count(got, "\n") != 1 || strings.Count(got, "…") != 2 {
		t.Errorf("the log has %d bytes: %.800s", len(got), got)
	}
}

// TestWord: a shell passes on exactly the text that was quoted.
func TestWord(t *testing.T) {
	for text, want := range map[string]string{
		"n1": "n1", "http://a:1,http://b:1": "http://a:1,http://b:1", "": "''", "n 1": "'n 1'", "it's": `'it'\''s'`, "http://[::1]:1": "'http://[::1]:1'", "$a": "'$a'",
	} {
		if got := ShellWord(text); got != want {
			t.Errorf("%q is %s, want %s", text, got, want)
		}
	}
}
