package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/fair"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Transport carries frames and snapshots to other members. Its methods do not block.
type Transport interface {
	// SetPeers sets the other members and their addresses. Links to and from all others end.
	SetPeers(peers map[uint64][]string)
	// Frames of Send may overtake those of SendBulk.
	Send(to uint64, frame []byte)
	SendBulk(to uint64, frame []byte)
	SendSnapshot(to uint64, header []byte, body io.ReadCloser)
}

// Options are what a Replica needs.
type Options struct {
	// ID is this member. Incarnation is higher than in all its earlier runs. Command numbers begin with it.
	ID, Incarnation uint64
	Disk            *Disk
	Clock           clock.Clock
	Logger          *slog.Logger
	// ClockOffset is added to Clock where it stamps entries, and decides the end of TTL nodes. It is nil except in
	// tests.
	ClockOffset *clock.Offset
	// TickMS is the heartbeat interval. A follower starts an election when it has heard of no leader for ElectionTicks
	// and a random part.
	TickMS        int64
	ElectionTicks int
	// SnapshotBytes is how many bytes of log there are between two snapshots at least.
	SnapshotBytes uint64
	// CheckMemory and MemoryBytes are for archive.Options.
	CheckMemory func(more int64) error
	MemoryBytes int64
	// ArchiveAge is how long old log is kept to look into the past; 0 keeps none. ArchiveBytes is how much space it may
	// take with its snapshots; 0 is a tenth of free space.
	ArchiveAge   time.Duration
	ArchiveBytes int64
	// DiskReserve is a number of bytes. With less free space, this member calls its disk low; 0 never.
	DiskReserve int64
	// ReapInterval is the time between two searches for containers and TTL nodes that are to be deleted
	// (--reap-interval).
	ReapInterval time.Duration
	// ActsAsLease, if not nil, selects the TTL nodes that get their whole TTL again from a new leader.
	ActsAsLease func(*state.Item) bool
	// BudgetBytes limits the pending commands of Propose and TrySubmit.
	BudgetBytes int64
	// MaxCommandBytes limits the size of one command. MaxCopiedBytes does so for the changes of a server that is
	// followed, if it is larger.
	MaxCommandBytes, MaxCopiedBytes int
	// Bootstrap is what this member proposes if it is the first leader of a new cluster.
	Bootstrap command.Bootstrap
	// CompareInterval is the time between two comparisons of this member's state with that of others. 0 means 300
	// ticks.
	CompareInterval time.Duration
	// GivenUp is called when the state of this member is wrong. If the member has been repaired too often, it returns
	// the reason why it is not repaired again. Otherwise it returns "". nil means that it is always repaired.
	GivenUp func() string
	// LacksOtherFiles is a part of CheckFiles. It replaces the other files that a start needs, and reports whether one
	// is still missing. It may be nil.
	LacksOtherFiles func() bool
	// Rescue stores the backup that write makes, if the member ends and cannot write a snapshot. index is the last
	// entry in it. Rescue returns the path of the file. It may be nil.
	Rescue func(index uint64, write func(io.Writer) error) (string, error)
	// IsTemporary says that a deleted data directory is no fault. A test may delete it before it stops its member.
	IsTemporary bool
	// OnSubmit is called with each command. It returns the function that gets the outcome in place of done. It must not
	// keep the command. nil means done itself.
	OnSubmit func(c command.Caller, cmd command.Command, done func(state.Result, error)) func(state.Result, error)
	// Admit is called for each command that is submitted at this member, by clients or by the member itself. It refuses
	// a command by an error, which has an Outcome. bytes is the size of the command. If Admit is nil, all commands are
	// admitted.
	Admit func(from command.Protocol, cmd command.Command, bytes int) error
	// SlowApply is how long an entry may take to apply before there is a log line about it.
	SlowApply time.Duration
	// Sizes limit what the node collects, sends and keeps.
	Sizes consensus.Limits
	// Metrics may be nil.
	Metrics *telemetry.Metrics
}

// Replica runs one member. The loop steps the Node, the writer makes entries durable, and the applier changes the
// state, each in its own goroutine. All methods are safe for concurrent use.
//
// Nothing happens before Run. Run returns nil when its context is cancelled; any other error says why the member had to
// stop. By then every submitted command has an outcome. After ErrReload, start the member again on the same directory.
//
// For a linearizable read, call ReadIndex and then Store().Read.
type Replica struct {
	// Leases asks the leader about sessions and leases.
	Leases *Leases
	// Outvoted is closed when the state of this member has turned out to be wrong. It must not answer clients then.
	Outvoted <-chan struct{}

	opts      Options
	node      *consensus.Node // owned by runLoop
	persister *Persister
	applier   *apply.Applier // owned by runApplier
	store     *apply.Store
	waiters   *apply.Waiters
	applyWait *applyWait
	budget    *fair.Semaphore
	transport Transport

	inbox *mailbox[consensus.Input]
	// proposals are separate from other inputs. So they go to the node together, and form batches.
	proposals  *mailbox[consensus.EncodedCommand]
	appends    *mailbox[writerJob]
	applies    *mailbox[applierJob]
	snapshots  *snapshotter
	eraser     *eraser
	deletions  *deletions
	archive    *archive.Archive
	indexDue   chan struct{} // buffered: see maybeIndex
	diskSpace  *diskMonitor
	stateGuard *stateGuard

	// checking is held during CheckFiles. It has not found the newest snapshot, or a file of Options.LacksOtherFiles.
	checking                  sync.Mutex
	lacksSnapshot, lacksOther atomic.Bool
	// hasLastCopy says that KeepLastCopy was called.
	hasLastCopy atomic.Bool

	touched touches
	// writerJobs is the loop's memory for what it hands to the writer.
	writerJobs []writerJob

	started time.Time
	// leaderless is how long this member has known no leader. It belongs to the loop.
	leaderless stopwatch
	// leaderSinceMS is the wallMS of the last change of the leader.
	leaderSinceMS atomic.Int64
	status        atomic.Pointer[consensus.Status]
	ready         chan struct{} // closed when an entry of the current term is applied and the cluster has its settings
	isReady       sync.Once
	serving       chan struct{} // closed when clients may be let in
	// Names has the names of the members.
	Names Names
	// leaderChanged wakes runClusterEvents.
	leaderChanged chan struct{}
	stopped       chan struct{} // closed when this member answers no caller any more
	isHalted      sync.Once
	// expelled takes the first reason why other members refuse this one for good.
	expelled chan error
}

// New makes a Replica from what is on its disk. Nothing happens before Run.
func New(o Options) (*Replica, error) {
	if o.Metrics == nil {
		o.Metrics = telemetry.NewMetrics(telemetry.Labels{MemberID: o.ID})
	}
	if o.GivenUp == nil {
		o.GivenUp = func() string { return "" }
	}
	r := &Replica{
		opts:      o,
		store:     o.Disk.NewStore(),
		waiters:   apply.NewWaiters(consensus.FirstCommand(o.Incarnation)),
		applyWait: newApplyWait(o.Disk.Boot.SnapshotIndex),
		budget:    fair.NewSemaphore(o.BudgetBytes),
		persister: NewPersister(o.Disk.Log, o.Disk.Hard),
		inbox:     newMailbox[consensus.Input](),
		proposals: newMailbox[consensus.EncodedCommand](),
		appends:   newMailbox[writerJob](),
		applies:   newMailbox[applierJob](),

		started:       o.Clock.Now(),
		touched:       touches{ids: make(map[int64]struct{})},
		ready:         make(chan struct{}),
		serving:       make(chan struct{}),
		leaderChanged: make(chan struct{}, 1),
		stopped:       make(chan struct{}),
		expelled:      make(chan error, 1),
	}
	r.snapshots, r.Leases, r.diskSpace = newSnapshotter(r), newLeases(r), newDiskMonitor(r)
	r.stateGuard, r.eraser, r.deletions = newStateGuard(r), newEraser(r), newDeletions(r)
	if err := r.openArchive(); err != nil {
		return nil, err
	}
	r.Outvoted, r.Names = r.stateGuard.wrong, Names{r.store, o.Bootstrap.Founders}
	o.Disk.Machine.UndoDefects(func(d state.Defect) { reportDefect(o.Logger, o.Metrics, d) })
	r.applier = apply.NewApplier(o.ID, o.Disk.Feature, r.store, r.waiters)
	r.applier.Measure(o.Clock, o.Metrics, o.Logger, o.SlowApply)
	member, err := consensus.NewNode(consensus.Options{
		ID: o.ID, Incarnation: o.Incarnation, Boot: o.Disk.Boot, Log: watchedLog{o.Disk.Log, r},
		TickMS: o.TickMS, ElectionTicks: o.ElectionTicks, Limits: o.Sizes, CompareTicks: int(o.CompareInterval.Milliseconds() / max(1, o.TickMS)),
		Bootstrap: o.Bootstrap, Waiters: r.waiters, HoldExpiry: r.deletions.holdExpiry, Logger: raftLogger{o.Logger},
	})
	if err != nil {
		return nil, adviseStop(o.Disk.logDir(), err)
	}
	r.node = member
	r.publishStatus()
	return r, nil
}

// Run runs the member until ctx is cancelled, and then returns nil. Any other error says why the member had to stop.
func (r *Replica) Run(ctx context.Context, transport Transport) error {
	r.transport = transport
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	writer := (&lastCopy{r: r}).runWriter
	for _, run := range []func(context.Context) error{
		r.runLoop, writer, r.runApplier, r.snapshots.run, r.diskSpace.run, r.runServing, r.runClusterEvents, r.stateGuard.run, (&reaper{r}).run,
		r.deletions.runHeld, r.deletions.runPreparer, r.runIndexer,
	} {
		wg.Go(func() {
			if err := run(ctx); err != nil {
				cancel(err)
			}
		})
	}
	select {
	case <-ctx.Done():
	case reason := <-r.expelled:
		cancel(reason)
	}
	r.isHalted.Do(func() { close(r.stopped) })
	wg.Wait()
	cause := context.Cause(ctx)
	if errors.Is(cause, ErrRemoved) {
		r.applier.AnswerMemberChange()
	}
	r.halt()
	if errors.Is(cause, ErrReload) {
		r.stateGuard.forgetWrong()
	}
	if errors.Is(cause, context.Canceled) {
		return r.closeLog()
	}
	if r.MayBeLastCopy() && !errors.Is(cause, ErrNotNeeded) && !errors.Is(cause, ErrReload) {
		return errors.Join(cause, r.closeLog())
	}
	return errors.Join(cause, r.opts.Disk.Log.Close())
}

// halt answers all callers, now and later. A command that has gone to the log may still be done.
func (r *Replica) halt() {
	r.isHalted.Do(func() { close(r.stopped) })
	r.applyWait.close(command.Stopped)
	r.waiters.Fail(r.waiters.All(), command.Unknown)
}

// Serving returns a channel that is closed when this member may answer clients. By then it has applied an entry of the
// current term and everything that was acknowledged before, and the cluster has its settings.
func (r *Replica) Serving() <-chan struct{} { return r.serving }

// Status describes the member.
func (r *Replica) Status() consensus.Status {
	s := *r.status.Load()
	s.DiskFree = r.diskSpace.free.Load()
	return s
}

// Store returns the state of this member. It may lag behind that of others.
func (r *Replica) Store() *apply.Store { return r.store }

// Touch notes that the client of a session with that timeout is active here. heard belongs to its connection. It
// returns false if this member may not confirm the session now; see consensus.Status.SessionIsLive.
func (r *Replica) Touch(session, timeoutMS int64, heard *consensus.RecentTouches) bool {
	now := r.touched.add(session, r.monotonicMS)
	status := r.Status()
	return status.SessionIsLive(heard, now, timeoutMS)
}

// TransferLeadership transfers leadership to the voter with that id, if this member leads. 0 means the voter that has
// most of the log. Status shows the effect. If the other member cannot be reached, or does not catch up within an
// election timeout, this one stays leader.
func (r *Replica) TransferLeadership(to uint64) { r.inbox.put(consensus.Transfer{To: to}) }

// Receive takes a frame from another member. It implements the transport's handler.
func (r *Replica) Receive(from uint64, frame []byte) {
	if p, ok := consensus.DecodePrepare(frame); ok {
		r.deletions.receive(prepareFrame{from, p})
		return
	}
	r.inbox.put(consensus.Frame{From: from, Data: frame})
}

// Unreachable notes that a frame was dropped.
func (r *Replica) Unreachable(to uint64) { r.inbox.put(consensus.Unreachable{To: to}) }

// PeerExited notes that the process of another member has ended.
func (r *Replica) PeerExited(peer uint64) { r.inbox.put(consensus.PeerExited{ID: peer}) }

// CommittedElsewhere notes how far another member has committed the log. For some seconds, this member then helps to
// elect no leader with a shorter log.
func (r *Replica) CommittedElsewhere(index uint64) {
	r.inbox.put(consensus.CommittedElsewhere{Index: index})
}

// Refused stops the member, because another one refuses it for good.
func (r *Replica) Refused(reason error) {
	for told, meant := range map[error]error{
		transport.ErrRemoved: ErrRemoved, transport.ErrOldDirectory: ErrDirectoryRefused, transport.ErrFeature: apply.ErrTooOld, transport.ErrCopied: ErrCopied,
	} {
		if errors.Is(reason, told) { // at most one matches
			reason = fmt.Errorf("%w (%w)", meant, reason)
			break
		}
	}
	select {
	case r.expelled <- reason:
	default: // it is on its way
	}
}

// SnapshotSent notes the end of a snapshot stream.
func (r *Replica) SnapshotSent(to uint64, ok bool) {
	r.opts.Metrics.SnapshotSent(to, ok)
	r.inbox.put(consensus.SnapshotSent{To: to, OK: ok})
}

// wallMS is the time for entries, in milliseconds since the Unix epoch.
func (r *Replica) wallMS() int64 { return r.opts.Clock.Now().Add(r.opts.ClockOffset.Get()).UnixMilli() }

// monotonicMS is the time since the start; it never jumps.
func (r *Replica) monotonicMS() int64 { return r.opts.Clock.Now().Sub(r.started).Milliseconds() }

// ReceiveSnapshot stores a snapshot that another member streams. It implements the transport's handler.
func (r *Replica) ReceiveSnapshot(from uint64, header []byte, body io.Reader) error {
	err := r.snapshots.receive(from, header, body)
	r.opts.Metrics.SnapshotReceived(from, err == nil)
	return err
}

// publishStatus makes the Node's status visible, and reports what has changed.
func (r *Replica) publishStatus() {
	s, was := r.node.Status(), r.status.Load()
	if s.Leader != 0 && (was == nil || was.Leader != s.Leader) {
		r.leaderSinceMS.Store(r.wallMS())
		r.opts.Metrics.LeaderChanges.Inc()
		r.opts.Metrics.Elections.Add(r.leaderless.end(r.opts.Clock.Now()))
		select {
		case r.leaderChanged <- struct{}{}:
		default: // runClusterEvents has yet to look at the last change
		}
	}
	if s.Leader == 0 {
		r.leaderless.begin(r.opts.Clock.Now())
	}
	if was != nil && was.DiskFull != s.DiskFull {
		r.diskSpace.fullChanged(&s)
	}
	if was != nil && was.DiskHangs != s.DiskHangs {
		r.diskSpace.hangsChanged(was, &s)
	}
	if was != nil && was.Compared.Number != s.Compared.Number {
		r.stateGuard.compared(&was.Compared, &s.Compared)
	}
	r.opts.Metrics.ProposalsPending.Set(float64(r.waiters.Count()))
	r.status.Store(&s)
	if s.Serving && r.node.Bootstrapped() {
		r.isReady.Do(func() { close(r.ready) })
	}
}

// Members returns the members as the state has them. In Status, a member may have only an id, a role and peer URLs.
func (r *Replica) Members() (members state.Membership) {
	r.Store().Read(func(v state.View) { members = v.Members() })
	return members
}
