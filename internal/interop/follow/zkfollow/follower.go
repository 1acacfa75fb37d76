// Package zkfollow follows a ZooKeeper: see package follow.
//
// A Follower works on the member that leads. It connects to the ZooKeeper's leader as one more observer, or reads the
// files of a standalone server, and proposes each transaction as a command.Replay. A Forwarder works on each member.
package zkfollow

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// Options say what to follow.
type Options struct {
	// Servers are the addresses where the ZooKeeper's servers connect with each other, as the operator has named them.
	Servers []string
	// Folder is for what the ZooKeeper has sent and is not applied yet.
	Folder  string
	Free    follow.FreeBytes
	Member  follow.Member
	Records *follow.Records
	Log     *slog.Logger
	// Etcd has the records about an etcd. If the cluster follows one, its keys are copied first: the revisions of this
	// cluster must not be above those of the etcd, and each part of a tree that is copied would use one.
	Etcd *follow.Records
	// Dial opens a connection to a server.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// LookUp returns the addresses of a host.
	LookUp func(ctx context.Context, host string) ([]string, error)
	// GiveBack returns the steps of an undo in a term: see learners.Server.
	GiveBack func(ctx context.Context, term uint64, named, followed []string, voters []int64) ([]func() error, error)
	// Connected returns the sessions that have an open connection to this member. If it is nil, all count.
	Connected func() map[int64]bool
	// Disconnect ends the connection of a session at this member, if it has one. It may be nil.
	Disconnect func(session int64)
	// TimesLeft returns in how many milliseconds each of these sessions expires; -1 if it has ended.
	TimesLeft func(ctx context.Context, sessions []int64) ([]int64, error)
	// HasObservers reports whether a ZooKeeper server follows this member. It may be nil.
	HasObservers func() bool
	// RequestBytesMax is the largest request that is forwarded, if that is more than ZooKeeper's default.
	RequestBytesMax int
	// StartTLS begins TLS on such a connection, as the servers do it among themselves; nil if they use clear text.
	StartTLS func(ctx context.Context, conn net.Conn, address string) (net.Conn, error)
	// Login begins a SASL login, and returns what answers the tokens of the server; nil if the servers need none.
	Login func() (answer func(token []byte) ([]byte, error), err error)
}

// openMax is how long TLS and the login may take.
const openMax = 10 * time.Second

// open connects to a server as another server does.
func (o *Options) open(ctx context.Context, address string) (conn net.Conn, err error) {
	raw, err := o.Dial(ctx, address)
	if err != nil || o.StartTLS == nil && o.Login == nil {
		return raw, err
	}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })() // The step that is under way returns the error.
	conn, err = raw, raw.SetDeadline(time.Now().Add(openMax))
	if err == nil && o.StartTLS != nil {
		conn, err = o.StartTLS(ctx, raw, address)
	}
	if err == nil && o.Login != nil {
		err = logIn(conn, o.Login)
	}
	if err == nil {
		err = raw.SetDeadline(time.Time{})
	}
	if err != nil {
		_ = raw.Close() // It is of no use.
		return nil, err
	}
	return conn, nil
}

func logIn(conn net.Conn, begin func() (func([]byte) ([]byte, error), error)) error {
	answer, err := begin()
	if err != nil {
		return err
	}
	return quorum.LogIn(conn, answer)
}

// Follower follows a ZooKeeper while its member leads.
type Follower struct {
	// Cutover takes over from the ZooKeeper, and gives the znodes back.
	Cutover *follow.Cutover

	o     Options
	names hostNames
	// copyAgain says that the copy differs from the ZooKeeper, so that the next connection begins with a snapshot. That
	// was last found at copiedAgain.
	copyAgain   bool
	copiedAgain time.Time
	// needsSnapshotAt is the zxid of the copy at the last errNeedsSnapshot.
	needsSnapshotAt int64

	// snapshots is for copies, and replacedSnapshots for the looks at a replaced ZooKeeper.
	snapshots, replacedSnapshots follow.SnapshotPause
	// comparisons belongs to the verifier that runs.
	comparisons comparisonLimit
	// counting is held while a Census runs.
	counting sync.Mutex
	// storing is held while Record.Unlogged changes.
	storing sync.Mutex
	// busy is held while a connection or finish runs.
	busy chan struct{}
	// acceptsDiffering says that a snapshot did not match its checksum.
	acceptsDiffering bool
	// checkedAt is when checkReplaced last looked, and watchedAt when watchServer did.
	checkedAt, watchedAt time.Time
	// notLeaderPause is the extra time before the next check: see findReplaced.
	notLeaderPause time.Duration
	// checkedIn is the last term in which this member, as the leader, has checked the ZooKeeper.
	checkedIn atomic.Uint64
	// isRejected says that there was a verdict at the last call of checkReplaced.
	isRejected bool
	// loggedAt is the time of a replaced server's newest log when it had nothing new.
	loggedAt time.Time
	observed observation
	// closedAt is when its leader last closed the connection. observesOn says that okapi did, and connects at once.
	closedAt   time.Time
	observesOn bool
	// epoch is that of the last leader that okapi has connected to.
	epoch atomic.Int64
	// proposed is reader.pinged of the last stream that has ended.
	proposed atomic.Int64
	// verifier is that of the last writer, or nil.
	verifier atomic.Pointer[verifier]
	// reused are addresses of that ZooKeeper where something else answers now, such as okapi.
	reused []string

	mu     sync.Mutex
	status Status
	// live is the connection to the ZooKeeper's leader, if requests may be sent there.
	live *liveConnection
	// sawEnd says that the ZooKeeper's leader has closed the last connection, at endedAt, that everything it had sent
	// is applied, and that no server has listened since. okapi has last checked that at stillEndedAt.
	sawEnd                bool
	endedAt, stillEndedAt time.Time
	// files are what okapi reads if the ZooKeeper is a single server; nil for others. logDir is where they were.
	files    *fileSource
	logDir   string
	reported serverReport
}

// Status says how far a Follower is.
type Status struct {
	// Server is the server that sends the transactions; empty while there is no connection.
	Server      string
	ConnectedAt time.Time
	// Sent is the zxid up to which that server has sent everything, and At is when it said so. A single server may
	// have reported a higher one than its files have.
	Sent int64
	At   time.Time
	// Problem is why there is no connection.
	Problem string
	// Unreached is where the clients of a single server should connect, but no such server has answered yet. A cutover
	// then cannot tell whether it has stopped.
	Unreached string
	// NotServing says that this server waits for a leader.
	NotServing bool
	// ReplacedRuns says that the cluster has replaced the ZooKeeper, and that a server there leads and may have
	// clients. Unstopped says that it has none.
	ReplacedRuns, Unstopped bool
}

// New returns a Follower.
func New(o Options) *Follower {
	f := &Follower{o: o, busy: make(chan struct{}, 1), names: hostNames{dial: o.Dial, lookUp: o.LookUp, known: map[string][]string{}}}
	f.o.Dial, f.Cutover = f.names.connect, follow.NewCutover(o.Records, follow.Steps{Finish: f.finish, Undo: f.undo, Settle: f.settle, Phase: f.phase}, o.Log)
	return f
}

// Status returns how far the Follower is.
func (f *Follower) Status() Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	status := f.status
	if status.Server != "" {
		status.Sent = max(status.Sent, f.reported.zxid)
	}
	if f.reported.lacksCopy() && status.Server != "" { // The connection is about to end.
		status.Problem = errServerBehind.Error()
	}
	return status
}

func (f *Follower) setStatus(change func(*Status)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.status)
}

const (
	// silenceMax is how long the ZooKeeper's leader may send nothing: see quorum.Observe. It pings twice in each tick.
	silenceMax = 20 * time.Second
	// copyAgainInterval is the shortest time between two snapshots because of differences.
	copyAgainInterval = time.Hour
	// fastRetryInterval is the time between two attempts when the next one is likely to succeed soon.
	fastRetryInterval = 100 * time.Millisecond
	// electionMax is how long okapi retries fast after the ZooKeeper's leader has closed its connection. So okapi
	// notices a leader that leads only for a moment.
	electionMax = 30 * time.Second
)

var (
	errOtherHistory = errors.New("the ZooKeeper does not have the last transactions that okapi has: " +
		"it was restored from a backup, or it is another one. " + follow.AdviceRejected)
	errKeysFirst  = errors.New("the keys of the etcd are copied first")
	errUnreadable = errors.New("okapi cannot read what the ZooKeeper sends")
	errDiffers    = errors.New("the znodes here are not those of the ZooKeeper")
)

// Run follows until ctx ends.
func (f *Follower) Run(ctx context.Context) error {
	var cutover sync.WaitGroup
	defer cutover.Wait()
	cutover.Go(func() { f.Cutover.Run(ctx) })
	for ctx.Err() == nil {
		err := follow.InTurn(
			func() error { return f.o.Etcd.Publish(ctx) },
			func() error { return f.o.Records.Publish(ctx) },
			func() error { return f.runConnection(ctx) },
		)
		if isVerdict(err) {
			f.o.Records.Reject(ctx, err)
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, errStopped) {
			f.report(err)
		}
		wait.Sleep(ctx, f.pauseAfter(err)+f.snapshots.Left())
	}
	return nil
}

// isVerdict reports whether an error rejects the ZooKeeper.
func isVerdict(err error) bool {
	return errors.Is(err, errOtherHistory) || errors.Is(err, follow.ErrForeignChange) || errors.Is(err, follow.ErrMismatch)
}

// pauseAfter returns the time until the next connection.
func (f *Follower) pauseAfter(err error) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case errors.Is(err, errUnreadable), errors.Is(err, follow.ErrSpoolFull), errors.Is(err, errDiffers) && !f.copyAgain:
		return follow.HopelessInterval
	case errors.Is(err, errOtherFolder), errors.Is(err, errServerBehind):
		return reachInterval
	case f.observesOn:
		f.observesOn = false
		return 0
	case errors.Is(err, errNeedsSnapshot), errors.Is(err, errRecopy), f.sawEnd && time.Since(f.endedAt) < electionMax:
		return fastRetryInterval
	}
	return follow.RetryInterval
}

// report logs a problem once.
func (f *Follower) report(err error) {
	f.setStatus(func(s *Status) {
		switch {
		case s.Problem == err.Error():
		case errors.Is(err, errRunsAgain):
			f.o.Log.Error("two versions of the data may come about", "reason", err)
		default:
			f.o.Log.Warn("okapi does not get the transactions of the ZooKeeper that it follows: it tries again", "reason", err)
		}
		*s = Status{Problem: err.Error(), ReplacedRuns: errors.Is(err, errRunsAgain), Sent: s.Sent, At: s.At}
	})
}

// runConnection makes one connection if this member leads, and follows until it ends.
func (f *Follower) runConnection(ctx context.Context) error {
	if !f.o.Member.Leads() {
		f.setEnd(false) // Another member may get more.
		f.verifier.Store(nil)
		f.setStatus(func(s *Status) { *s, f.reported = Status{}, serverReport{} })
		return nil
	}
	select {
	case f.busy <- struct{}{}:
		defer func() { <-f.busy }()
	default:
		return nil
	}
	var now state.Following
	var zxid int64
	var term uint64
	var able, waits bool
	f.o.Member.Read(func(v state.View) {
		now, zxid, term = f.o.Records.Following(v), v.Zxid(), follow.TermOf(v)
		waits = v.FollowedEtcd().Phase == command.Copying || !now.IsCopy() && f.o.Etcd.CanCopyEtcd(v)
		able = v.MayFollow()
	})
	defer func() { f.checkedIn.Store(max(term, f.checkedIn.Load())) }()
	switch {
	case now.Phase == command.GivenBack:
		return nil
	case !able || len(f.o.servers(&now)) == 0:
		f.checkReplaced(ctx, &now)
		return nil
	}
	f.checkedAt, f.observed = time.Time{}, observation{}
	defer func() { f.closedAt = time.Now() }()
	err := f.o.Records.Rejection()
	if waits && len(f.o.Etcd.Flags().Servers) > 0 {
		err = errKeysFirst
	}
	if err != nil {
		f.setEnd(false) // The ZooKeeper can run unseen.
		return err
	}
	err = f.followFrom(follow.InTerm(ctx, term), f.o.servers(&now), f.newWriter(now.Phase, zxid, term))
	if where := foldersOf(f.o.servers(&now)); where != nil && !isVerdict(err) && !errors.Is(err, errStopped) {
		f.watchServer(ctx, where)
	}
	if errors.Is(err, errNeedsSnapshot) {
		f.needsSnapshotAt = f.copiedZxid()
	}
	if errors.Is(err, errDiffers) && time.Since(f.copiedAgain) > copyAgainInterval {
		f.copyAgain, f.copiedAgain = true, time.Now()
	}
	return err
}

// newWriter returns a writer that continues a state with this phase and zxid.
func (f *Follower) newWriter(phase command.FollowPhase, zxid int64, term uint64) *writer {
	w := &writer{f: f, term: term, proposer: follow.NewProposer(f.o.Member)}
	switch {
	case phase == command.Copying:
		w.copied = f.o.Records.Load().SnapshotZxid
	case phase != command.Following:
	case f.copyAgain || zxid == f.needsSnapshotAt || f.o.Records.Load().Mismatch.Recopy:
		w.copied = zxid
	default:
		w.copied, w.last = zxid, zxid
	}
	return w
}

// followFrom connects to one of these servers, and lets w propose what comes after its last transaction. It returns why
// the connection has ended.
func (f *Follower) followFrom(ctx context.Context, servers []string, w *writer) error {
	if err := f.o.Free.Require(0); err != nil {
		f.setEnd(false)
		return err
	}
	server, source, err := f.connect(ctx, servers, w.last)
	if err != nil {
		if !isGone(err) || f.hasGoneOn(ctx, w.last) {
			f.setEnd(false)
		}
		f.renewEnd()
		return err
	}
	f.setEnd(false)
	defer source.Close()
	if leader, is := source.(*quorum.Observer); is {
		w.verifier = newVerifier(f, server, leader.Epoch)
		defer close(w.verifier.ended)
	}
	f.verifier.Store(w.verifier)
	if w.waiting, err = follow.NewSpool(f.o.Folder, follow.SpoolBytes, f.o.Free); err != nil {
		return err
	}
	defer w.waiting.Close()
	f.setStatus(func(s *Status) { *s = Status{Server: server, ConnectedAt: time.Now(), Unreached: s.Unreached} })
	f.o.Log.Info("okapi follows a ZooKeeper", "server", server, "zxid", fmt.Sprintf("%#x", w.last))
	w.servers, w.server, w.reader = slices.Clone(servers), server, newReader(source, w.waiting, f.o.Folder)
	err = w.runUntilEnd(ctx)
	f.setLive(nil)
	if w.hasCopied {
		f.snapshots = follow.SnapshotPause{}
	} else if w.reader.gotSnapshot {
		f.snapshots.Extend(follow.SnapshotPauseMax)
	}
	if f.hasReplaced() {
		return nil
	}
	return err
}

// connect connects to the leader of a ZooKeeper, or opens the files of a single server.
func (f *Follower) connect(ctx context.Context, servers []string, zxid int64) (server string, source eventSource, err error) {
	where := foldersOf(servers)
	if where == nil {
		server, leader, err := findLeader(ctx, f.o.open, candidates(servers, f.o.listed()), observerID, zxid)
		if err == nil {
			f.epoch.Store(leader.Epoch)
		}
		return server, leader, err
	}
	files, err := f.openFiles(ctx, where, zxid)
	if err != nil {
		return "", nil, err
	}
	logDir := where.realLogDir()
	f.mu.Lock()
	f.files, f.logDir = files, logDir
	f.mu.Unlock()
	return where.DataDir, files, nil
}

// setEnd records whether okapi has everything that the ZooKeeper had before it ended.
func (f *Follower) setEnd(saw bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sawEnd, f.endedAt, f.stillEndedAt = saw, time.Now(), time.Now()
}

// unwatchedMax is how long the end of an ensemble counts without a new check. Its servers may have run meanwhile.
const unwatchedMax = 10 * time.Second

// renewEnd notes that okapi has just found no leader.
func (f *Follower) renewEnd() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sawEnd, f.stillEndedAt = f.hasWatchedEndLocked(), time.Now()
}

func (f *Follower) hasWatchedEndLocked() bool {
	return f.sawEnd && time.Since(f.stillEndedAt) < unwatchedMax
}

// following returns what the cluster follows.
func (o *Options) following() *state.Following {
	var now state.Following
	o.Member.Read(func(v state.View) { now = o.Records.Following(v) })
	return &now
}

// servers returns where the ZooKeeper is.
func (o *Options) servers(now *state.Following) []string { return o.Records.Servers(now.Servers) }

// listed returns the servers that the leader of the ZooKeeper has named.
func (o *Options) listed() []listedServer {
	r := o.Records.Load()
	return resolveWildcards(parseServers(r.Ensemble), r.Sender)
}

// findLeader connects to the leader of a ZooKeeper. Only the leader accepts connections at these addresses.
func findLeader(
	ctx context.Context, dial func(context.Context, string) (net.Conn, error), servers []string, id, zxid int64,
) (server string, source *quorum.Observer, err error) {
	observe := func(ctx context.Context, server string) (source *quorum.Observer, err error) {
		conn, err := dial(ctx, server)
		if err == nil {
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // Observe returns the error.
			if source, err = quorum.Observe(conn, id, zxid, silenceMax); err == nil {
				return source, nil
			}
			_ = conn.Close() // It has failed already.
		}
		return nil, fmt.Errorf("%s: %w", server, err)
	}
	source, server, errs := follow.Race[*quorum.Observer]{Servers: servers, Connect: observe, Discard: func(o *quorum.Observer) { _ = o.Close() }}.Run(ctx)
	return server, source, errors.Join(errs...)
}

// newestZxid is above that of all transactions. The leader sends no old ones to an observer that claims to have it.
const newestZxid = 1<<62 | 1

// observerID is the number by which the ZooKeeper's leader knows okapi. No server of the ensemble may have it: the
// leader would count a stopped voter with this number as running.
const observerID = quorum.OkapiID

// forwarderNumbers is how many numbers below it Forwarders use: 66 to 125.
const forwarderNumbers = 60
