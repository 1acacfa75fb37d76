package telemetry

import (
	"bytes"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestLoggerWritesOneLineInUTC(t *testing.T) {
	var out bytes.Buffer
	log := newLogger(&out, slog.LevelInfo, false)
	log.Debug("not this one")
	log.Warn("disk is slow", "ms", 12, slog.Group("disk", "level", "HIGH"))
	want := regexp.MustCompile(`^ts=\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z level=warn msg="disk is slow" ms=12 disk\.level=HIGH\n$`)
	if !want.MatchString(out.String()) {
		t.Errorf("logged %q, want a match of %v", out.String(), want)
	}
}

// TestLinesOfJSON: programs that read etcd's log need these keys.
func TestLinesOfJSON(t *testing.T) {
	var out bytes.Buffer
	newLogger(&out, slog.LevelInfo, true).Info("ready to serve client requests", "took", 1500*time.Microsecond)
	want := regexp.MustCompile(`^{"ts":"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z","level":"info","caller":"telemetry/log_test.go:\d+","msg":"ready to serve client requests","took":"1.5ms"}\n$`)
	if !want.MatchString(out.String()) {
		t.Errorf("logged %q, want a match of %v", out.String(), want)
	}
}

// TestAttributesDoNotHideTheLine: an attribute must not have the name of a field that each line has. Programs that read
// JSON would use the last of the two.
func TestAttributesDoNotHideTheLine(t *testing.T) {
	for _, asJSON := range []bool{false, true} {
		var out bytes.Buffer
		newLogger(&out, slog.LevelInfo, asJSON).Info("raised", "level", 5, "ts", "then", "caller", "me", "time", 1)
		for _, own := range []string{"level", "ts", "caller"} {
			if text := out.String(); !strings.Contains(text, own+"_") || strings.Count(text, own+"=")+strings.Count(text, own+`":`) > 1 {
				t.Errorf("%s stands there twice: %s", own, text)
			}
		}
	}
}

func TestParseLevel(t *testing.T) {
	for _, name := range strings.Split(Levels, ", ") {
		level, err := ParseLevel(name)
		if err != nil || strings.ToLower(level.String()) != name {
			t.Errorf("ParseLevel(%q) = %v, %v", name, level, err)
		}
	}
	for _, name := range []string{"", "INFO", "trace"} {
		if _, err := ParseLevel(name); err == nil {
			t.Errorf("ParseLevel(%q) succeeded", name)
		}
	}
}
