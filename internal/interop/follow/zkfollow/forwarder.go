package zkfollow

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// Forwarder sends what the clients of this member write to the ZooKeeper that the cluster follows. Each of its own
// observers does that for its clients. The answer comes with the transactions, and the client gets it when they are
// applied here.
//
// There is a connection only while this member has clients with sessions. While the cluster replaces a ZooKeeper that
// runs, their requests wait. Then the cluster itself does them, and the clients stay connected.
type Forwarder struct {
	Status follow.ForwardStatus

	o  Options
	id int64
	// wanted gets a value when a connection is needed.
	wanted chan struct{}

	// used says that there has been a connection.
	used atomic.Bool
	// editSessions has the ids of the sessions of Edit, which have no client connection.
	editSessions sync.Map

	mu   sync.Mutex
	link *link
	// waiting are the requests that wait, in order. Without a connection, they open or attach sessions. takesOver says
	// that all requests wait, because the cluster replaces the ZooKeeper.
	waiting   []*request
	takesOver bool
	// kept are the sessions whose clients have stayed connected while the cluster replaced the ZooKeeper.
	kept map[int64]numbering
	// cutOff says that the last connection could not be made.
	cutOff bool
	// endedAt is when the last connection has ended.
	endedAt time.Time
}

// request is a command that is sent to the ZooKeeper.
type request struct {
	caller  command.Caller
	command command.Command
	done    func(state.Result, error)
	// refused is the answer to a command that the ZooKeeper does not know.
	refused state.Code
}

// NewForwarder returns a Forwarder. number is that of this member in its cluster: each has a connection of its own.
func NewForwarder(o Options, number uint64) *Forwarder {
	return &Forwarder{
		o:      o,
		id:     observerID - 1 - int64(number%forwarderNumbers),
		wanted: make(chan struct{}, 1),
		cutOff: foldersOf(o.Servers) != nil || o.Records.Own.ReadOnly,
	}
}

const (
	// cutOffInterval is the time between two attempts to connect while clients can only read.
	cutOffInterval = time.Second
	// electionGrace is how long clients are turned away after a connection has ended, as during an election of any
	// ZooKeeper. After that, new ones can read.
	electionGrace = 10 * time.Second
	// waitingMax limits the requests that wait for a connection.
	waitingMax = 10_000
)

// Available reports whether clients may write here. If not, they can only read.
func (f *Forwarder) Available() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.cutOff
}

// MustSubmit reports whether the commands of clients have to come to Submit even if the cluster follows no ZooKeeper.
func (f *Forwarder) MustSubmit() bool { return f.used.Load() }

// Submit sends a command of a client, and calls done when its outcome is known and shown here. It returns an error if
// the command was not sent. The order of the commands of one session stays.
func (f *Forwarder) Submit(caller command.Caller, c command.Command, done func(state.Result, error)) error {
	r := &request{caller: caller, command: c, done: done}
	if attach, is := c.(*command.AttachSession); is && f.isWrong(attach) {
		done(state.Result{Code: state.SessionExpired}, nil)
		return nil
	}
	f.mu.Lock()
	l, takesOver := f.link, f.takesOver
	if l == nil && !takesOver && !f.o.following().IsCopy() {
		f.mu.Unlock()
		return f.submitHere(r)
	}
	if l != nil && !takesOver {
		f.mu.Unlock()
		return l.send(r)
	}
	defer f.mu.Unlock()
	if kind := c.Kind(); !takesOver && kind != command.KindOpenSession && kind != command.KindAttachSession || len(f.waiting) >= waitingMax {
		return command.NotDone // The session belonged to an earlier connection.
	}
	f.waiting = append(f.waiting, r)
	wait.Signal(f.wanted)
	return nil
}

// submitHere submits a command to the cluster itself, which has replaced the ZooKeeper. The cluster numbers the
// commands of each session from 1 on.
func (f *Forwarder) submitHere(r *request) error {
	caller := r.caller
	f.mu.Lock()
	n, is := f.kept[caller.Session]
	f.mu.Unlock()
	if is && n.generation == caller.Generation {
		caller.Sequence -= n.last
	}
	return f.o.Member.Submit(caller, r.command, r.done)
}

// isWrong reports whether a client does not know the password of its session. It must not take the session from the
// server that has it.
func (f *Forwarder) isWrong(c *command.AttachSession) (wrong bool) {
	f.o.Member.Read(func(v state.View) {
		s, known := v.Session(c.ID)
		wrong = known && s.Password != c.Password
	})
	return wrong
}

// Touch records that the client of a session is alive. It returns false if the session does not belong to this member
// any more. Then the client must attach it again.
func (f *Forwarder) Touch(session int64, timeoutMS int32) bool {
	f.mu.Lock()
	l := f.link
	f.mu.Unlock()
	return l != nil && l.touch(session, timeoutMS)
}

// Sync returns when this member shows everything that the ZooKeeper had committed before the call. Without a
// connection it fails, unless the cluster has replaced the ZooKeeper.
func (f *Forwarder) Sync(ctx context.Context) error {
	f.mu.Lock()
	l := f.link
	f.mu.Unlock()
	if l == nil && f.o.following().IsCopy() {
		return command.NotDone
	}
	if l == nil {
		return nil
	}
	done := make(chan error, 1)
	if err := l.sync(func(_ state.Result, err error) { done <- err }); err != nil {
		return err
	}
	select {
	case err := <-done:
		if !f.o.following().IsCopy() {
			return nil
		}
		return err
	case <-ctx.Done():
		return command.TimedOut
	}
}

// Run makes connections when they are needed, until ctx ends.
func (f *Forwarder) Run(ctx context.Context) error {
	for {
		var again <-chan time.Time
		if !f.Available() {
			again = time.After(cutOffInterval)
		}
		select {
		case <-ctx.Done():
			f.takeWaiting(nil, command.Stopped)
			return nil
		case <-f.wanted:
		case <-again:
		}
		if !f.o.following().IsCopy() {
			f.keepClients(f.kept)
			continue
		}
		l, err := f.connect(ctx)
		if err != nil {
			if f.takeWaiting(nil, command.NoLeader); !f.Available() && !errors.Is(err, command.Denied) {
				f.Status.Note(f.o.Log, err)
			}
			continue
		}
		f.Status.Note(f.o.Log, nil)
		f.takeWaiting(l, nil)
		err = l.run(ctx, func() { f.observeTakeover(ctx, l) })
		kept := l.end()
		if !f.o.following().IsCopy() {
			f.keepClients(kept)
			continue
		}
		f.disconnect(kept)
		if !errors.Is(err, errIdle) && ctx.Err() == nil {
			f.o.Log.Info("the clients of this member connect again, because the ZooKeeper that the cluster follows has closed its connection", "reason", err)
		}
	}
}

// observeTakeover lets requests wait while the cluster replaces the ZooKeeper, and ends the connection when it has.
func (f *Forwarder) observeTakeover(ctx context.Context, l *link) {
	now := f.o.following()
	f.mu.Lock()
	before := f.takesOver
	f.takesOver = before || now.TakesOver || !now.IsCopy()
	f.mu.Unlock()
	switch {
	case !now.IsCopy() && f.o.Member.Published().Zxid > now.ReplacedAt:
		_ = l.source.Close() // Clients have all that came from there.
	case now.TakesOver:
		f.reportHeld(ctx, l.withoutPending(f.ownSessions(l)))
	case !now.IsCopy():
	case before:
		f.release(l.send)
	case f.refusal() != nil:
		_ = l.source.Close() // Its clients connect again, and can only read.
	case f.o.Records.Load().Census != nil:
		f.reportSessions(ctx, f.ownSessions(l))
	}
}

// reportHeld tells the leader whose requests this member holds back. If that fails, so does the cutover.
func (f *Forwarder) reportHeld(ctx context.Context, sessions []int64) {
	_ = f.o.Records.Set(ctx, func(r *follow.Record) {
		if r.Cutover.Running {
			r.Cutover.Held = union(r.Cutover.Held, sessions)
		}
	})
}

// keepClients lets the cluster itself do what clients want. kept are the sessions whose requests all have an outcome.
func (f *Forwarder) keepClients(kept map[int64]numbering) {
	f.mu.Lock()
	f.link, f.kept, f.cutOff = nil, kept, f.o.Records.Own.ReadOnly
	f.mu.Unlock()
	f.release(f.submitHere)
}

// disconnect notes that the connection has ended. Requests that wait belong to its sessions. Their clients must attach
// them again, as at any observer. After a cutover, that shows that they have moved.
func (f *Forwarder) disconnect(sessions map[int64]numbering) {
	f.mu.Lock()
	f.link, f.endedAt = nil, time.Now()
	waits := f.takesOver
	f.mu.Unlock()
	if waits {
		f.release(func(*request) error { return command.NotDone })
	}
	if f.o.Disconnect != nil {
		for id := range sessions { // in any order
			f.o.Disconnect(id)
		}
	}
}

// release sends the requests that have waited. Until it has sent all of them, others have to wait.
func (f *Forwarder) release(send func(*request) error) {
	for {
		f.mu.Lock()
		waiting := f.waiting
		f.waiting, f.takesOver = nil, len(waiting) > 0
		f.mu.Unlock()
		if len(waiting) == 0 {
			return
		}
		for _, r := range waiting {
			if err := send(r); err != nil {
				r.done(state.Result{}, err)
			}
		}
	}
}

const (
	errFiles  follow.ReadOnlyError = "okapi follows the files of a ZooKeeper, so clients can only read here: write to the ZooKeeper itself"
	errCutOff behindError          = "okapi cannot reach a leader of the followed ZooKeeper, so clients can only read here: see okapi follow status"
)

// behindError is a follow.ReadOnlyError whose cause also keeps the copy from catching up.
type behindError string

// Error implements error.
func (e behindError) Error() string { return string(e) }

// Unwrap returns the outcome, and admin.ErrCopyBehind.
func (behindError) Unwrap() []error { return []error{command.Denied, admin.ErrCopyBehind} }

// refusal returns why nothing is sent to the ZooKeeper, or nil.
func (f *Forwarder) refusal() error {
	switch rejected, now := f.o.Records.Load().Rejected, f.o.following(); {
	case rejected != "":
		return behindError(rejected)
	case f.o.Records.Flags().ReadOnly:
		return follow.ErrTrial
	case ReadsFiles(f.o.servers(now)), ReadsFiles(now.Servers):
		return errFiles
	}
	return nil
}

// connect connects to the ZooKeeper's leader. If the flag of this member names another ensemble, it uses the addresses
// of okapi's leader. That ensemble would call all sessions expired.
func (f *Forwarder) connect(ctx context.Context) (*link, error) {
	now := f.o.following()
	if err := f.refusal(); err != nil {
		return nil, err
	}
	followed, copied := candidates(now.Servers, f.o.listed()), f.o.Member.Published().Zxid
	l, err := f.connectTo(ctx, candidates(f.o.servers(now), f.o.listed()))
	if err != nil || slices.Contains(followed, l.server) {
		return l, err
	}
	known, named := f.o.Records.Load().Ensemble, l
	if named.zxid >= copied && (known == "" || known == named.ensemble) {
		return named, nil
	}
	_ = named.source.Close() // Nothing was sent.
	if l, err = f.connectTo(ctx, followed); err == nil && (l.ensemble != named.ensemble || named.zxid < copied) {
		f.o.Log.Warn("--follow-zookeeper may name another ensemble than the cluster follows: check the flag before this member leads",
			"flag", f.o.Servers, "used", now.Servers)
	}
	return l, err
}

// connectTo connects to the leader among some servers. This member gets its data from the cluster, so it asks for no
// old transactions: it claims to have newer ones, and the leader skips them.
func (f *Forwarder) connectTo(ctx context.Context, servers []string) (*link, error) {
	server, source, err := findLeader(ctx, f.o.open, servers, f.id, newestZxid)
	if err != nil {
		return nil, err
	}
	l := newLink(f.o.Member, source)
	l.server, l.bytesMax = server, f.o.RequestBytesMax
	for { // The leader closes the connection if a request comes earlier.
		e, err := source.Next()
		if err == nil {
			err = l.take(&e)
		}
		if err != nil {
			_ = source.Close() // It has failed already.
			return nil, err
		}
		if e.Type == quorum.TypeUpToDate {
			return l, nil
		}
	}
}

// takeWaiting passes the waiting requests to a connection, or answers them if there is none.
func (f *Forwarder) takeWaiting(l *link, err error) {
	f.mu.Lock()
	waiting := f.waiting
	f.waiting, f.link, f.cutOff = nil, l, l == nil && time.Since(f.endedAt) > electionGrace
	f.mu.Unlock()
	f.used.Store(true)
	for _, r := range waiting {
		one := err
		if l != nil {
			one = l.send(r)
		}
		if one != nil {
			r.done(state.Result{}, one)
		}
	}
}

// errIdle ends a connection that no client needs.
var errIdle = errors.New("no client needs the connection")

// idleMax is how long a connection is kept without a session.
const idleMax = time.Minute
