package etcdfollow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/connectivity"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/rounds"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Forwarder sends what clients write here to the etcd that the cluster follows, and their reads wait for what the
// etcd has. So clients can move to this cluster before it takes over.
type Forwarder struct {
	Status follow.ForwardStatus

	o Options
	// connects has the requests that wait for a connection. They share one, because each login costs the etcd a
	// password hash and an entry of its Raft log.
	connects *rounds.Rounds[chan<- error]
	// slow gets a value when a renewal has waited for patienceMin.
	slow chan struct{}
	// wrongFlag limits the warning about a flag that names another etcd.
	wrongFlag telemetry.LineLimit

	mu sync.Mutex
	// source is the present connection; nil if there is none.
	source *etcdSource
	// revision is that of the copy here. moved is closed when it changes.
	revision int64
	moved    chan struct{}
}

// NewForwarder returns a Forwarder.
func NewForwarder(o Options) *Forwarder {
	return &Forwarder{o: o, connects: rounds.New[chan<- error](nil), slow: make(chan struct{}, 1), moved: make(chan struct{})}
}

// connectTimeout is enough for a login and a first request.
const connectTimeout = 2 * etcdclient.RequestTimeout

// Run makes connections, and notes the revision of the copy, until ctx ends.
func (f *Forwarder) Run(ctx context.Context) error {
	defer f.disconnect()
	var connecting sync.WaitGroup
	defer connecting.Wait()
	connecting.Go(func() { tell(f.connects.Run(ctx, connectTimeout, f.maybeConnect, tell), command.Stopped) })
	connecting.Go(func() { f.runProbes(ctx) })
	connecting.Go(func() { f.runFailovers(ctx) })
	changed := make(chan struct{}, 1)
	defer f.o.Member.Follow(func() { wait.Signal(changed) })()
	for {
		f.note()
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

func tell(waiting []chan<- error, err error) {
	for _, done := range waiting {
		done <- err
	}
}

// note wakes the requests that wait for a revision.
func (f *Forwarder) note() {
	var now int64
	f.o.Member.Read(func(v state.View) { now = v.Revision() })
	f.mu.Lock()
	defer f.mu.Unlock()
	if now != f.revision {
		f.revision = now
		close(f.moved)
		f.moved = make(chan struct{})
	}
}

// waitFor waits until the copy here has a revision.
func (f *Forwarder) waitFor(ctx context.Context, revision int64) error {
	for {
		f.mu.Lock()
		now, moved := f.revision, f.moved
		f.mu.Unlock()
		if now >= revision {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return command.TimedOut
		}
	}
}

// outcomeError is an outcome with a text of its own, because that of the outcome would blame this cluster.
type outcomeError struct {
	text    string
	outcome error
}

// Error implements error.
func (e outcomeError) Error() string { return e.text }

// Unwrap returns the outcome.
func (e outcomeError) Unwrap() error { return e.outcome }

var (
	errNoCopy         = outcomeError{"okapi has not begun to copy the followed etcd (see okapi follow status)", command.NotDone}
	errNoConnection   = outcomeError{"this member cannot connect to the followed etcd (see okapi follow status)", command.NoLeader}
	errUsersNotCopied = outcomeError{"the followed etcd has authentication on, and okapi lacks its users (see okapi follow status)", command.NoLeader}
)

// connect returns a connection to the etcd.
func (f *Forwarder) connect(ctx context.Context) (*etcdSource, error) {
	if err := f.awaitAccepted(ctx); err != nil {
		return nil, err
	}
	for {
		if source := f.connection(); source != nil {
			return source, nil
		}
		done := make(chan error, 1)
		if !f.connects.Join(done) {
			return nil, command.NoLeader
		}
		select {
		case err := <-done:
			if err != nil {
				return nil, errNoConnection
			}
		case <-ctx.Done():
			return nil, errNoConnection
		}
	}
}

// connection returns the present connection if it is open and has the right user and addresses, and else nil.
func (f *Forwarder) connection() *etcdSource {
	user, now := f.user(), f.o.followed()
	named := f.o.servers(now).URLs
	f.mu.Lock()
	defer f.mu.Unlock()
	switch s := f.source; {
	case s == nil:
	case s.GetState() != connectivity.Ready, // A request would fail with an unknown outcome.
		s.servers.User != user, !slices.Equal(s.servers.URLs, named) && !slices.Equal(s.servers.URLs, now.Servers):
		f.retireLocked()
	}
	return f.source
}

// user returns who logs in at the etcd. While clients need no login here, nobody does. So the etcd refuses them from
// the moment of its auth enable.
func (f *Forwarder) user() string {
	if usersOf(f.o.Member).Enabled {
		return f.o.Source.User
	}
	return ""
}

// maybeConnect makes a connection, unless there is one.
func (f *Forwarder) maybeConnect(ctx context.Context) error {
	if f.connection() != nil {
		return nil
	}
	source, err := f.connectFollowed(ctx)
	if f.Status.Note(f.o.Log, err); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.source = source
	return nil
}

// awaitUsers waits while the users here may not be those of the etcd. Renewals do not wait: locks would be lost.
func (f *Forwarder) awaitUsers(ctx context.Context) error {
	for r := f.o.Records.Load(); r.UsersDiffer && r.Rejected == "" && f.o.followed().IsCopy(); r = f.o.Records.Load() {
		if !wait.Sleep(ctx, follow.CutoverPoll) {
			return command.NoLeader
		}
	}
	return nil
}

// awaitAccepted waits while the keys of a restored etcd are compared, or another cluster has stopped its writes. It
// returns an error if the etcd is rejected.
func (f *Forwarder) awaitAccepted(ctx context.Context) error {
	for r := f.o.Records.Load(); r.Restored || r.ReplacedByOther || r.Rejected != ""; r = f.o.Records.Load() {
		if r.Rejected != "" {
			return outcomeError{admin.ErrEtcdRejected.Error() + ": " + r.Rejected, errors.Join(command.NoLeader, admin.ErrEtcdRejected)}
		}
		if !wait.Sleep(ctx, follow.CutoverPoll) {
			return command.NoLeader
		}
	}
	return nil
}

// disconnect ends the connection.
func (f *Forwarder) disconnect() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.source != nil {
		f.source.close()
	}
	f.source = nil
}

// failed notes that a request had no answer. The next one makes another connection.
func (f *Forwarder) failed(ctx context.Context, source *etcdSource) {
	f.mu.Lock()
	defer f.mu.Unlock()
	isImpatient := errors.Is(ctx.Err(), context.Canceled) && !source.wasSilent.Load()
	if f.source == source && !isImpatient {
		f.retireLocked()
	}
}

// retireLocked drops the connection. Clients still wait for answers on it, so it closes when their time is over.
func (f *Forwarder) retireLocked() {
	time.AfterFunc(etcdclient.RequestTimeout, f.source.close)
	f.source = nil
}

// Propose sends a command, and returns when its outcome is known and shown here.
func (f *Forwarder) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	return f.forward(ctx, &caller, c, c)
}

// forward sends c, which stands for the request of a client. The etcd sees only okapi's user, and permissions can
// change while a request waits. So they are checked last.
func (f *Forwarder) forward(ctx context.Context, caller *command.Caller, request, c command.Command) (r state.Result, err error) {
	if err := f.syncLeases(ctx, caller, c); err != nil {
		return r, err
	}
	var source *etcdSource
	var undos uint64
	copied := f.o.followed().Revision
	for pause := follow.CutoverPoll; ; {
		// A member that lags may have missed a cutover. The etcd takes writes again during a rollback.
		if f.o.Member.OwnReadIndex(ctx) != nil {
			return r, command.NoLeader
		}
		undos = f.o.Records.Load().Cutover.Undos
		if source, err = f.connectWithUsers(ctx); err != nil {
			return r, err
		}
		if err := f.checkAnonymous(ctx, source); err != nil {
			return r, err
		}
		f.o.Member.Read(func(v state.View) { r = state.Result{Code: v.Authorize(caller, request)} })
		if r.Code != state.OK {
			return r, nil
		}
		if r, err = source.do(ctx, c); !errors.Is(err, errWritesStopped) {
			break
		}
		if !f.o.Records.Load().Cutover.Running { // Another cluster may have stopped the etcd, which logs each try.
			pause = min(2*pause, follow.RetryInterval)
		}
		if !wait.Sleep(ctx, pause) {
			return r, command.NotDone
		}
	}
	if err == nil && r.Code == state.OK && r.Revision < copied {
		err = fmt.Errorf("%w: %w", command.Unknown, errOtherEtcd)
	}
	if err != nil {
		if !errors.Is(err, command.TooLarge) { // That is an answer.
			f.failed(ctx, source)
		}
		return r, err
	}
	if r.Code == state.OK {
		err = follow.InTurn(
			func() error { return f.confirmWrite(ctx, source, c, &r) },
			func() error { return f.checkBeforeCutover(r.Revision, undos) },
		)
	}
	if err == nil && r.Code == state.OK {
		if granted, is := r.Body.(*state.LeaseResult); is {
			c = &command.LeaseGrant{ID: granted.ID, TTL: granted.TTL} // The etcd may have raised the TTL.
		}
		f.noteLease(c)
	}
	return r, err
}

// checkAnonymous returns an error if the etcd may run the write of an anonymous client as the user of okapi's
// certificate. An answer holds for checksInterval. Each member asks, because the leader may not reach the etcd.
func (f *Forwarder) checkAnonymous(ctx context.Context, source *etcdSource) error {
	if !source.servers.hasCertificate() || usersOf(f.o.Member).Enabled {
		return nil
	}
	now := time.Now()
	if last := source.authOffAt.Load(); last != nil && now.Sub(*last) < checksInterval {
		return nil
	}
	switch rpctypes.ErrorDesc(source.Conn.Request(ctx, source.logInWithoutName)) {
	case rpctypes.ErrorDesc(rpctypes.ErrGRPCAuthNotEnabled):
		source.authOffAt.Store(&now)
		return nil
	case rpctypes.ErrorDesc(rpctypes.ErrGRPCAuthFailed):
		return errUsersNotCopied
	}
	f.failed(ctx, source)
	return errNoConnection
}

// checkBeforeCutover returns an error unless a revision that is here is the etcd's. After a cutover, the cluster uses
// the same numbers for its own writes, and a delayed request can still reach the etcd. undos is Attempt.Undos from
// before the request.
func (f *Forwarder) checkBeforeCutover(revision int64, undos uint64) (err error) {
	f.o.Member.Read(func(v state.View) {
		r, _ := f.o.Records.In(v)
		if now := v.FollowedEtcd(); r.Cutover.Undos != undos || !now.IsCopy() && revision > now.Revision {
			err = fmt.Errorf("%w: the request may have reached the etcd after the cutover", command.Unknown)
		}
	})
	return err
}

// connectWithUsers is connectToWrite, and returns at a moment when the users here are those of the etcd.
func (f *Forwarder) connectWithUsers(ctx context.Context) (*etcdSource, error) {
	for {
		if err := f.awaitUsers(ctx); err != nil {
			return nil, err
		}
		if source, err := f.connectToWrite(ctx); err != nil || !f.o.Records.Load().UsersDiffer {
			return source, err
		}
	}
}

// connectToWrite waits while the cluster gives the keys back, and returns a connection to the etcd. The error is
// command.NotDone if the cluster does not follow the etcd yet, or any more.
func (f *Forwarder) connectToWrite(ctx context.Context) (*etcdSource, error) {
	for {
		switch now := f.o.followed(); {
		case now.IsCopy() && f.o.Records.Flags().ReadOnly:
			return nil, follow.ErrTrial
		case now.IsCopy() && !now.IsGivingBack():
			return f.connect(ctx)
		case !now.IsCopy() && len(now.Servers) == 0: // After a cutover, the state still has the servers.
			return nil, errNoCopy
		case !now.IsCopy() || !wait.Sleep(ctx, follow.CutoverPoll):
			return nil, command.NotDone
		}
	}
}

// errUnanswered says that a request was sent in vain. The next connection may lead to another server.
var errUnanswered = errors.New("the etcd has not answered")

// tryTwice runs a request that is safe to repeat, and runs it again after errUnanswered.
func tryTwice(ctx context.Context, request func() error) error {
	err := request()
	if errors.Is(err, errUnanswered) && ctx.Err() == nil {
		err = request()
	}
	if errors.Is(err, errUnanswered) {
		return command.NoLeader
	}
	return err
}

// Sync returns when this member shows everything that the etcd had before the call.
func (f *Forwarder) Sync(ctx context.Context) error {
	return tryTwice(ctx, func() error { return f.syncOnce(ctx) })
}

func (f *Forwarder) syncOnce(ctx context.Context) error {
	if err := f.awaitUsers(ctx); err != nil {
		return err
	}
	source, err := f.connect(ctx)
	if err != nil {
		return err
	}
	var copied int64
	f.o.Member.Read(func(v state.View) {
		if now := v.FollowedEtcd(); now.IsCopy() {
			copied = now.Revision
		}
	})
	revision, err := source.revision(ctx)
	if err != nil || revision < copied { // An etcd that was restored from a backup has other keys.
		f.failed(ctx, source)
		return errUnanswered
	}
	return f.waitFor(ctx, revision)
}

// errWritesStopped says that the etcd takes no writes any more, because the cluster takes over.
var errWritesStopped = errors.New("the etcd takes no writes")

// refusals are the errors of an etcd for which the state machine has a code.
var refusals = map[error]state.Code{
	rpctypes.ErrGRPCKeyNotFound: state.KeyNotFound, rpctypes.ErrGRPCLeaseNotFound: state.LeaseNotFound, rpctypes.ErrGRPCLeaseExist: state.LeaseExists,
	rpctypes.ErrGRPCCompacted: state.Compacted, rpctypes.ErrGRPCFutureRev: state.FutureRevision, rpctypes.ErrGRPCNoSpace: state.NoSpace,
	rpctypes.ErrGRPCPermissionDenied: state.PermissionDenied, rpctypes.ErrGRPCUserEmpty: state.PermissionDenied,
}

// outcomeOf returns the code of a refusal, or an error if there is no answer.
func outcomeOf(err error) (state.Code, error) {
	text := rpctypes.ErrorDesc(err)
	for known, code := range refusals { // in any order: at most one fits
		if rpctypes.ErrorDesc(known) == text {
			return code, nil
		}
	}
	switch text {
	case rpctypes.ErrorDesc(rpctypes.ErrGRPCCorrupt):
		return state.OK, errWritesStopped
	case rpctypes.ErrorDesc(rpctypes.ErrGRPCRequestTooLarge):
		return state.OK, outcomeError{"the request is larger than the followed etcd allows (its --max-request-bytes): split it", command.TooLarge}
	case rpctypes.ErrorDesc(rpctypes.ErrGRPCTooManyOps):
		return state.OK, outcomeError{"the request has more operations than the followed etcd allows (its --max-txn-ops): split it", command.TooLarge}
	}
	if isOldToken(err) {
		return state.OK, command.NotDone // The next connection logs in again.
	}
	return state.OK, fmt.Errorf("%w: %w", command.Unknown, shorten(err))
}
