package telemetry

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
)

// TestInWords: flags are replaced in messages, texts and errors. The fields that all lines have stay the same.
func TestInWords(t *testing.T) {
	var out bytes.Buffer
	plain := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}))
	log := RenameFlags(plain, strings.NewReplacer("--name", "myid").Replace).With("member", "n1").WithGroup("g")
	log.Warn("see --name", "text", "--name is wrong", "error", errors.New("read --name"), "number", 7, "none", error(nil))
	if got, want := out.String(), `level=WARN msg="see myid" member=n1 g.text="myid is wrong" g.error="read myid" g.number=7 g.none=<nil>`+"\n"; got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}
