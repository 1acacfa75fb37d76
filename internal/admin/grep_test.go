package admin

import (
	"context"
	"strings"
	"testing"
)

func TestMatches(t *testing.T) {
	pattern, _ := newMatcher(t.Context(), `^ *b|ü$`)
	m, list := matches(pattern, []byte("a b\n  b\r\nü\n\nb"))
	if m.Lines = list(); m.Count != 3 || m.Lines[0].Number != 2 || m.Lines[0].Text != "  b" || m.Lines[2].Number != 5 {
		t.Errorf("it found %+v", m)
	}
	if m, _ := matches(pattern, []byte("b\x00")); !m.Binary || m.Count != 1 || m.Lines != nil {
		t.Errorf("in a binary value it found %+v", m)
	}
	long := strings.Repeat("ü", turnSteps) + "here" + strings.Repeat("ü", lineBytes)
	pattern, _ = newMatcher(t.Context(), "here")
	_, list = matches(pattern, []byte(long))
	text := list()[0].Text
	if want := "…" + strings.Repeat("ü", 50) + "here" + strings.Repeat("ü", 50) + "…"; text != want {
		t.Errorf("of a long line it shows %s", text)
	}
}

// TestPatternsAreBounded: a pattern cannot keep the member busy for hours.
func TestPatternsAreBounded(t *testing.T) {
	for pattern, want := range map[string]bool{
		`(?i)colou?r *= *"[^"]{1,80}"`: true, `\d{1,3}(\.\d{1,3}){3}`: true, strings.Repeat("x{0,1000}", 5): false, strings.Repeat("x", patternBytesMax+1): false, "(": false,
	} {
		if _, err := newMatcher(t.Context(), pattern); (err == nil) != want {
			t.Errorf("%.50s: %v, want it to be taken: %v", pattern, err, want)
		}
	}
}

// TestAround: of a long line, only whole characters around the match are shown.
func TestAround(t *testing.T) {
	line, euros := strings.Repeat("0123456789", 300), strings.Repeat("€", 400)
	for _, c := range []struct {
		line     string
		from, to int
		want     string
	}{
		{line[:lineBytes], 500, 501, line[:lineBytes]},
		{line, 0, 4, line[:104] + "…"}, {line, 100, 104, line[:204] + "…"}, {line, 101, 104, "…" + line[1:204] + "…"},
		{line, 2800, 2899, "…" + line[2700:2999] + "…"}, {line, 2800, 2900, "…" + line[2700:]}, {line, 2990, 3000, "…" + line[2890:]},
		{line, 200, 2900, "…" + line[100:1200] + "…"}, // The match is long too.
		{euros[:600] + "x" + euros[:600], 600, 601, "…" + euros[:102] + "x" + euros[:102] + "…"},
	} {
		if got := around([]byte(c.line), c.from, c.to); got != c.want {
			t.Errorf("around %d to %d of %d bytes: %q, want %q", c.from, c.to, len(c.line), got, c.want)
		}
	}
}

func TestGrepEndsWithItsCaller(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	pattern, _ := newMatcher(ctx, "[xy]")
	cancel()
	for _, piece := range []string{"a", "a\n", "\x00"} {
		if m, _ := matches(pattern, []byte(strings.Repeat(piece, turnSteps)+"x")); m.Count > 0 {
			t.Errorf("it has searched to the end of a value of %q", piece)
		}
	}
}
