package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/server/upkeep"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/boottest"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// takenMark is the file that records a takeover of an etcd's data.
const takenMark = "member/snap/okapi.taken"

// assembled returns a member that does not run: see boottest.Founded.
func assembled(t testing.TB, cfg config.Config, more func(ids []uint64) []command.Command) *member {
	t.Helper()
	return buildFrom(t, boottest.Founded(t, cfg, upkeep.FoundingSettings, more))
}

// built returns a member that has started from the real disk, and does not run.
func built(t *testing.T, cfg config.Config, n listen.Network) *member {
	t.Helper()
	m, err := boot.Start(t.Context(), optionsFor(vfs.OS(), cfg, n))
	must(t, err)
	t.Cleanup(func() { _ = m.End(nil) })
	return buildFrom(t, m)
}

func buildFrom(t testing.TB, from *boot.Member) *member {
	t.Helper()
	m := &member{Member: from, out: io.Discard, started: time.Unix(1_600_000_000, 0)}
	if err := m.build(); err != nil {
		t.Fatal(err)
	}
	return m
}

func optionsFor(fsys vfs.FS, cfg config.Config, n listen.Network) boot.Options {
	return boot.Options{Config: cfg, Log: slog.New(slog.DiscardHandler), Clock: clock.Real{}, Network: n, FS: fsys}
}

// prepareOn begins a start, and interrupts it when the data directory is prepared.
func prepareOn(t *testing.T, fsys vfs.FS, cfg config.Config, n listen.Network) error {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := optionsFor(fsys, cfg, n)
	o.OnJoin = cancel
	if _, err := boot.Start(ctx, o); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// stateIn returns the state in a data directory.
func stateIn(dir string) (*state.Machine, error) {
	m, _, err := boot.ReadBackup(config.Backup{Path: dir})
	return m, err
}

func fileExists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// running returns a member that founds a cluster, and runs until the test ends. It could serve clients, but has no
// ports.
func running(t *testing.T, flags ...string) *member {
	t.Helper()
	cfg := load(t, append(flags, "data-dir="+filepath.Join(t.TempDir(), "none"), "name=n1", "listen-peer-urls=http://127.0.0.1:3")...)
	m := buildFrom(t, boottest.Start(t, cfg, clock.Real{}))
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- m.run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("told to stop, it ended with %v", err)
		}
	})
	waittest.Until(t, "the member publishes itself", func() bool {
		if len(ended) > 0 {
			t.Fatal("it ended instead of serving")
		}
		return m.upkeep.Self().Name != ""
	})
	await(t, m.replica.Serving())
	return m
}

var (
	load      = servertest.Load
	must      = servertest.Must
	writeFile = servertest.WriteFile
	writeIn   = servertest.WriteIn
	entries   = servertest.Entries
)
