package cli

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
)

// TestLogSaysWhyTheMemberEnded: the reason is in the log, wherever that is, and not only on standard error.
func TestLogSaysWhyTheMemberEnded(t *testing.T) {
	fail := func(context.Context, config.Config, *slog.Logger, io.Writer) error {
		return errors.New("sync log: no space")
	}
	name := filepath.Join(t.TempDir(), "okapi.log")
	status, _, errs := call(fail, "serve", "--log-outputs", name)
	if text, err := os.ReadFile(name); err != nil || status != 1 || !strings.Contains(string(text), "sync log: no space") || errs != "okapi: sync log: no space\n" {
		t.Errorf("status %d, errs %q, the log has %q (%v)", status, errs, text, err)
	}
	if _, out, errs := call(fail, "serve", "--log-outputs", "stdout"); strings.Count(out, "sync log: no space") != 1 || errs != "okapi: sync log: no space\n" {
		t.Errorf("the log on standard output has %q, errs %q", out, errs)
	}
	_, _, errs = call(fail, "serve", "--log-format", "json")
	if !strings.Contains(errs, `"level":"error"`) || strings.Count(errs, "sync log: no space") != 2 {
		t.Errorf("a log in JSON is %q", errs)
	}
}

// TestMemberOutlivesTheReaderOfItsLog: the program that reads the log may end first, such as a pager, or a service that
// restarts.
func TestMemberOutlivesTheReaderOfItsLog(t *testing.T) {
	const inside = "OKAPI_TEST_LOG_READER"
	if done := os.Getenv(inside); done != "" {
		status := Main([]string{"serve"}, os.Stdout, os.Stderr, Program{Serve: func(_ context.Context, _ config.Config, log *slog.Logger, out io.Writer) error {
			log.Info("nobody reads this")
			_, _ = io.WriteString(out, "nor this\n") // Nobody reads this.
			return os.WriteFile(done, nil, 0o600)
		}})
		os.Exit(status)
	}
	done := filepath.Join(t.TempDir(), "done")
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	_ = read.Close() // nothing was read
	defer write.Close()
	cmd := exec.Command(os.Args[0], "-test.run=^TestMemberOutlivesTheReaderOfItsLog$")
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), inside+"="+done), write, write
	ended := cmd.Run()
	if _, err := os.Stat(done); err != nil || ended != nil {
		t.Errorf("the member ended with %v (%v)", ended, err)
	}
}

// TestLogHasNotes: the log of a member begins with the notes about its settings, each with its level.
func TestLogHasNotes(t *testing.T) {
	t.Setenv("HOME", "") // Then ~ stays.
	serve := func(context.Context, config.Config, *slog.Logger, io.Writer) error { return nil }
	for line, want := range map[string]string{
		"serve --wal-dir=~/x": `level=warn msg="a setting may not do what you want" setting=--wal-dir reason="~/x: ~ is not replaced`,
		"etcd --log-format=text --max-wals=7 --max-snapshots=7": `level=info msg="a setting has no effect" setting=--max-snapshots`,
	} {
		if status, _, errs := call(serve, strings.Fields(line)...); status != 0 || strings.Count(errs, "\n") != 1 || !strings.Contains(errs, want) {
			t.Errorf("okapi %s: status %d, the log has %q, want %q", line, status, errs, want)
		}
	}
}
