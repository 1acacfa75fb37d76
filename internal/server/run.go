package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/host"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/server/recorder"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Serve is Run for a process that runs nothing else, so that it may tune the memory of the process.
func Serve(ctx context.Context, cfg config.Config, log *slog.Logger, out io.Writer) error {
	return ServeShifted(ctx, nil, cfg, log, out)
}

// ServeShifted is Serve for tests. It adds an offset to the time of entries and backups.
func ServeShifted(ctx context.Context, offset *clock.Offset, cfg config.Config, log *slog.Logger, out io.Writer) error {
	folder := config.DataFolder(&cfg)
	host.TuneMemory(log, filepath.Join(folder, cluster.SnapshotFolder), filepath.Join(folder, cluster.LogFolder))
	return run(ctx, cfg, log, out, environment{clockOffset: offset})
}

// Run runs one member until ctx ends or the member cannot continue. It finds every reason not to start before it
// changes the data directory. It implements cli.ServeFunc.
//
// Run also starts the member again when that is needed: for example, after the member has replaced a wrong state by
// that of another member.
func Run(ctx context.Context, cfg config.Config, log *slog.Logger, out io.Writer) error {
	return RunOn(ctx, listen.Network{}, cfg, log, out)
}

// RunOn is Run on a given network.
func RunOn(ctx context.Context, network listen.Network, cfg config.Config, log *slog.Logger, out io.Writer) error {
	return run(ctx, cfg, log, out, environment{network: network})
}

// environment is what a member runs in. The zero value is a process of its own, with real sockets.
type environment struct {
	// embedded is nil unless the member runs inside another program.
	embedded *Embedded
	network  listen.Network
	// clockOffset is nil except in tests.
	clockOffset *clock.Offset
}

// run is Run in an environment.
func run(ctx context.Context, cfg config.Config, log *slog.Logger, out io.Writer, env environment) error {
	if reserve, fits := boot.FitReserve(&cfg); !fits {
		log.Warn("the disk is too small for --disk-reserve: okapi keeps less space free",
			"disk_reserve", cfg.DiskReserveBytes, "kept_free", reserve, "data_dir", cfg.DataDir, "wal_dir", cfg.WALDir)
		cfg.DiskReserveBytes = reserve
	}
	if err := join.AwaitOwnNames(ctx, &cfg, log); err != nil {
		return err
	}
	disk := vfs.NewShrinker(max(2*cfg.DiskReserveBytes, spareBytesMin)) // Below that, the member soon needs the room.
	defer wait.RunUntilStop(context.WithoutCancel(ctx), disk.Run)()     // The member removes files while it stops.
	var earlier earlierRuns
	for {
		m := &member{out: out, clockOffset: env.clockOffset, embedded: env.embedded, started: time.Now(), reloads: earlier.reloads}
		err := m.runOnce(ctx, boot.Options{
			Config:   cfg,
			Log:      log,
			Clock:    clock.Real{},
			Network:  env.network,
			FS:       env.embedded.fileSystem(disk),
			InMemory: env.embedded.inMemory(),
			OnJoin:   env.embedded.noteJoining,
			Earlier:  earlier.ends,
		})
		next, again := nextStart(err)
		if !again { // If ctx has ended, the next start says so before its first step.
			return boot.ExplainOwner(err, &cfg, os.Geteuid())
		}
		earlier.add(err)
		if next != "" {
			log.Warn(next, "reason", err, "data_dir", cfg.DataDir, "times", earlier.times)
		}
	}
}

// spareBytesMin is the least free space at which deleted files wait. --disk-reserve can be 0.
const spareBytesMin = 512 << 20

// restarts has the errors after which Run starts the member again. next is the line in the log that says what the next
// start does. It is "" if the log has that already, or if the next start decides it.
var restarts = [...]struct {
	reason error
	next   string
}{
	{boot.ErrRefused, "the cluster refuses this member with its old data: it joins again as a new member"},
	{join.ErrDataAppeared, "the data directory has other data than at the start: this member starts again with them"},
	{boot.ErrCannotServe, "this member bootstraps its cluster again with the other members: it has no data, and the cluster has never served"},
	{boot.ErrSeemsUnused, ""}, // The next start reads the data, and ends with ErrIsUnused if no client has written any.
	{boot.ErrIsUnused, "this member leaves its empty cluster, to be in one with the others: no client has ever written to it"},
	{replica.ErrReload, "this member restarts with the data of another member"}, // It had a wrong state.
}

// nextStart reports whether the member starts again after this error, and returns the line for the log.
func nextStart(err error) (next string, again bool) {
	for _, r := range restarts {
		if errors.Is(err, r.reason) {
			return r.next, true
		}
	}
	return "", false
}

// earlierRuns is what a member keeps from its earlier runs in this process.
type earlierRuns struct {
	times   int     // how often it has started again
	reloads reloads // the times of the starts after replica.ErrReload
	ends    boot.Earlier
}

// add adds a run that has ended with one of the restarts.
func (p *earlierRuns) add(err error) {
	p.times++
	p.ends.Add(err)
	if errors.Is(err, replica.ErrReload) {
		p.reloads = append(p.reloads, time.Now())
		debug.FreeOSMemory() // frees the wrong state before the right one is read
	}
}

// runOnce runs a member from one start to its end.
func (m *member) runOnce(ctx context.Context, o boot.Options) (err error) {
	if m.Member, err = boot.Start(ctx, o); err != nil {
		return err
	}
	defer func() { err = m.End(err) }()
	if err := m.build(); err != nil {
		return err
	}
	m.embedded.noteListening(m)
	m.Log.Info(recorder.Starts, "name", m.Config.Name, "version", version.Build().Version, slog.GroupAttrs("settings", m.Config.Given()...))
	return m.run(ctx)
}

// run starts everything in order, serves clients until stopRequest is done or a part fails, and then stops.
func (m *member) run(stopRequest context.Context) error {
	ctx, stop := context.WithCancel(context.WithoutCancel(stopRequest))
	defer stop()
	defer context.AfterFunc(ctx, func() { m.Log.Info(recorder.Stops) })()
	core, stopCore := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stopCore(nil)
	defer m.runAudit()()
	defer m.peers.Close()
	parts := newGroup(stopCore)
	for _, loop := range m.upkeep.Loops() {
		parts.run(func() error { return loop(core) })
	}
	parts.run(func() error { return m.upkeep.RunDelayedStop(core, stopRequest, stop) })
	parts.run(func() error { return m.upkeep.WhenCleared(core, m.follower.Run) })
	parts.run(func() error { return m.upkeep.WhenCleared(core, m.recorder.Run) })
	parts.run(func() error { return m.forwarder.Run(core) })
	parts.run(func() error { return m.runLearners(core) })
	parts.run(func() error { return m.upkeep.WhenCleared(core, m.etcdFollower.Run) })
	parts.run(func() error { return m.etcdForwarder.Run(core) })
	if m.embedded == nil && m.Network.IsReal() { // Otherwise the memory of the process belongs to another program.
		parts.run(func() error {
			return host.RunTrimmer(core, func() uint64 { return m.replica.Status().Applied })
		})
	}
	stopBackups := m.runBackups(core)
	clients, stopClients := context.WithCancel(ctx)
	defer stopClients()
	parts.run(func() error { return m.runStateGuard(core, stopClients) })
	clientErr := m.serveClients(clients, core)
	if m.outvoted() {
		clientErr = errors.Join(clientErr, m.serveProbes(ctx, core))
	}
	stopBackups()
	return m.stop(core, parts, stopRequest.Err() != nil, clientErr)
}
