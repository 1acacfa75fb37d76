package config

import (
	"log/slog"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// TestLog: the options of the log have the settings for it.
func TestLog(t *testing.T) {
	cfg := Default()
	cfg.LogOutputs = []string{"a", "b"}
	if diff := cmp.Diff(telemetry.LogOptions{Level: slog.LevelInfo, Outputs: []string{"a", "b"}}, cfg.Log()); diff != "" {
		t.Errorf("by default (-want +got):\n%s", diff)
	}
	cfg.LogLevel, cfg.LogFormat, cfg.LogRotates, cfg.LogRotation = "warn", "json", true, `{"maxsize": 5, "maxbackups": 3}`
	rotation, err := telemetry.ParseRotation(cfg.LogRotation)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(telemetry.LogOptions{Level: slog.LevelWarn, JSON: true, Outputs: []string{"a", "b"}, Rotation: &rotation}, cfg.Log()); diff != "" {
		t.Errorf("with all settings (-want +got):\n%s", diff)
	}
}
