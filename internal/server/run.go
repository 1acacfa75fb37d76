package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/host"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Serve is Run for a process that runs nothing else, so that it may tune the memory of the process.
func Serve(ctx context.Context, cfg config.Config, log *slog.Logger, out io.Writer) error {
	return ServeShifted(ctx, nil, cfg, log, out)
}

// ServeShifted is Serve for tests. It adds an offset to the time of entries and backups.
func ServeShifted(ctx context.Context, offset *clock.Offset, cfg config.Config, log *slog.Logger, out io.Writer) error {
	folder := config.DataFolder(&cfg)
	host.TuneMemory(log, filepath.Join(folder, snapshotFolder), filepath.Join(folder, logFolder))
	return run(ctx, cfg, log, out, environment{clockOffset: offset})
}

// Run runs one member until ctx ends or the member cannot continue. It finds every reason not to start before it
// changes the data directory. It implements cli.ServeFunc.
//
// Run also starts the member again when that is needed: for example, after the member has replaced a wrong state by
// that of another member.
func Run(ctx context.Context, cfg config.Config, log *slog.Logger, out io.Writer) error {
	return RunOn(ctx, Network{}, cfg, log, out)
}

// RunOn is Run on a given network.
func RunOn(ctx context.Context, network Network, cfg config.Config, log *slog.Logger, out io.Writer) error {
	return run(ctx, cfg, log, out, environment{network: network})
}

// environment is what a member runs in. The zero value is a process of its own, with real sockets.
type environment struct {
	// embedded is nil unless the member runs inside another program.
	embedded *Embedded
	network  Network
	// clockOffset is nil except in tests.
	clockOffset *clock.Offset
}

// run is Run in an environment.
func run(ctx context.Context, cfg config.Config, log *slog.Logger, out io.Writer, env environment) error {
	if reserve, fits := fitReserve(&cfg); !fits {
		log.Warn("the disk is too small for --disk-reserve: okapi keeps less space free", "disk_reserve", cfg.DiskReserveBytes, "kept_free", reserve, "data_dir", cfg.DataDir)
		cfg.DiskReserveBytes = reserve
	}
	names := dnsWait{log: log, lookUp: net.LookupHost}
	if err := names.awaitOwn(ctx, &cfg); err != nil {
		return err
	}
	var earlier earlierRuns
	for {
		m := &member{
			cfg: cfg, log: log, out: out, clock: clock.Real{}, clockOffset: env.clockOffset, embedded: env.embedded, network: env.network, started: time.Now(),
			directory: cluster.Directory{FS: env.embedded.fileSystem(), Path: config.DataFolder(&cfg)},
			reloads:   earlier.reloads, refused: earlier.refused, seemsUnused: earlier.seemsUnused, claimants: earlier.claimants,
		}
		err := m.runOnce(ctx)
		next, again := nextStart(err)
		if !again { // If ctx has ended, the next start says so before its first step.
			return explainOwner(err, &cfg, os.Geteuid())
		}
		earlier.add(err)
		if next != "" {
			log.Warn(next, "reason", err, "data_dir", cfg.DataDir, "times", earlier.times)
		}
	}
}

// restarts has the errors after which Run starts the member again. next is the line in the log that says what the next
// start does. It is "" if the log has that already, or if the next start decides it.
var restarts = [...]struct {
	reason error
	next   string
}{
	{errRefused, "the cluster refuses this member with its old data: it joins again as a new member"},
	{errDataAppeared, "the data directory has other data than at the start: this member starts again with them"},
	{errCannotServe, "this member founds its cluster again with the other members: it has no data, and the cluster has never served"},
	{errSeemsUnused, ""}, // The next start reads the data, and ends with errIsUnused if no client has written any.
	{errIsUnused, "this member leaves its empty cluster, to be in one with the others: no client has ever written to it"},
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
	times       int             // how often it has started again
	reloads     reloads         // the times of the starts after replica.ErrReload
	refused     *rejoinReason   // the error of the last run; nil if it was another one
	seemsUnused bool            // whether the last run ended with errSeemsUnused
	claimants   []config.Member // of the last retirement
}

// add adds a run that has ended with one of the restarts.
func (p *earlierRuns) add(err error) {
	p.times++
	p.refused, _ = errors.AsType[*rejoinReason](err)
	p.seemsUnused = errors.Is(err, errSeemsUnused)
	if r, retires := errors.AsType[*retirement](err); retires {
		p.claimants = r.claimants
	}
	if errors.Is(err, replica.ErrReload) {
		p.reloads = append(p.reloads, time.Now())
		debug.FreeOSMemory() // frees the wrong state before the right one is read
	}
}

// runOnce runs a member from one start to its end.
func (m *member) runOnce(ctx context.Context) (err error) {
	defer m.close()
	defer func() {
		if errors.Is(err, errIsUnused) || errors.Is(err, errCannotServe) { // Nothing uses the files any more.
			err = cmp.Or(m.directory.Discard(nil), err)
		}
	}()
	started := logSlowStart(m.log, m.directory.Path)
	err = start(ctx, m.directory.Path, m.prepareDirectory, m.completeList, m.tryPorts, func() error { return m.findIdentity(ctx) }, m.makeBudget, m.listen,
		m.makeDirectory, m.guardDirectory, m.openDisk, m.guardFolders, m.count, m.build)
	started()
	if err != nil {
		return err
	}
	m.embedded.noteListening(m)
	m.log.Info("this member starts", "name", m.cfg.Name, "version", Build().Version, slog.GroupAttrs("settings", m.cfg.Given()...))
	return m.run(ctx)
}

// slowStart is how long a start may take before the log says that it goes on.
const slowStart = 10 * time.Second

// logSlowStart logs once that the start takes long. Call started as soon as it has ended.
func logSlowStart(log *slog.Logger, dir string) (started func()) {
	timer := time.AfterFunc(slowStart, func() {
		log.Info("this member is still starting: it has much data to read, its disk is slow, or it waits for other members", "data_dir", dir, "waited", slowStart)
	})
	return func() { timer.Stop() }
}

// start runs the steps of a start, until one fails or ctx ends.
func start(ctx context.Context, dir string, steps ...func() error) error {
	for _, step := range steps {
		if err := ctx.Err(); err != nil {
			return err
		}
		switch err := step(); {
		case vfs.IsNoSpace(err):
			return fmt.Errorf("the disk under %s is full, so this member does not start: free some space and start it again; nothing is lost: %w", dir, err)
		case err != nil:
			return err
		}
	}
	return nil
}

// run starts everything in order, serves clients until stopRequest is done or a part fails, and then stops.
func (m *member) run(stopRequest context.Context) error {
	ctx, stop := context.WithCancel(context.WithoutCancel(stopRequest))
	defer stop()
	defer context.AfterFunc(ctx, func() { m.log.Info("this member was told to stop: it answers the current requests first") })()
	core, stopCore := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stopCore(nil)
	defer m.runAudit()()
	parts := newGroup(stopCore)
	parts.run(func() error { return m.transport.Run(core) })
	parts.run(func() error { return m.replica.Run(core, namedTransport{m.transport, &m.cfg}) })
	parts.run(func() error { return m.runGuard(core) })
	parts.run(func() error { return m.runNames(core) })
	parts.run(func() error { return m.runRole(core) })
	parts.run(func() error { return m.runPods(core) })
	parts.run(func() error { return m.runDelayedStop(core, stopRequest, stop) })
	parts.run(func() error { return m.runFoundingCheck(core) })
	parts.run(func() error { return m.surveyor.run(core) })
	parts.run(func() error { return m.runLevel(core) })
	parts.run(func() error { return m.surveyor.whenCleared(core, m.follower.Run) })
	parts.run(func() error { return m.forwarder.Run(core) })
	parts.run(func() error { return m.runLearners(core) })
	parts.run(func() error { return m.surveyor.whenCleared(core, m.etcdFollower.Run) })
	parts.run(func() error { return m.etcdForwarder.Run(core) })
	parts.run(func() error { return m.runPlan(core) })
	parts.run(func() error { return m.runAddresses(core) })
	parts.run(func() error { return m.runCompactor(core) })
	if m.embedded == nil && m.network.isReal() { // Otherwise the memory of the process belongs to another program.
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
