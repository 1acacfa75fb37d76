package etcd

import (
	"context"
	"errors"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/etcd/recipepb"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// contest is a server with two clients, and the leases 10 to 12.
type contest struct {
	*running
	lock     recipepb.LockClient
	election recipepb.ElectionClient
}

func serveContest(t *testing.T) *contest {
	t.Helper()
	q := &contest{running: serve(t, nil)}
	q.lock, q.election = recipepb.NewLockClient(q.conn), recipepb.NewElectionClient(q.conn)
	for id := range int64(3) {
		q.grant(t, 10+id, 60)
	}
	return q
}

// await waits until a key is written, or deleted if filter leaves only deletions.
func (q *contest) await(t *testing.T, key string, filter pb.WatchCreateRequest_FilterType) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stream, err := pb.NewWatchClient(q.conn).Watch(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: []byte(key), StartRevision: 1, Filters: []pb.WatchCreateRequest_FilterType{filter},
	}}}); err != nil {
		t.Fatal(err)
	}
	for {
		r, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		if len(r.Events) > 0 {
			return
		}
	}
}

// lockLater requests the lock m, and returns when the request is in the queue.
func (q *contest) lockLater(ctx context.Context, t *testing.T, lease int64, key string) <-chan error {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		_, err := q.lock.Lock(ctx, &recipepb.LockRequest{Name: []byte("m"), Lease: lease})
		done <- err
	}()
	q.await(t, key, pb.WatchCreateRequest_NODELETE)
	return done
}

// mustLock gets the lock m for lease 10.
func (q *contest) mustLock(t *testing.T) {
	t.Helper()
	got, err := q.lock.Lock(t.Context(), &recipepb.LockRequest{Name: []byte("m"), Lease: 10})
	same(t, "lock", got, &recipepb.LockResponse{Header: at(2), Key: []byte("m/a")}, err)
}

func (q *contest) mustUnlock(t *testing.T, key string) {
	t.Helper()
	if _, err := q.lock.Unlock(t.Context(), &recipepb.UnlockRequest{Key: []byte(key)}); err != nil {
		t.Fatal(err)
	}
}

// A lock goes to its waiting clients in order of arrival, and skips those that have gone.
func TestLockInTurn(t *testing.T) {
	q := serveContest(t)
	q.mustLock(t)
	gone, leave := context.WithCancel(t.Context())
	second := q.lockLater(gone, t, 11, "m/b")
	third := q.lockLater(t.Context(), t, 12, "m/c")
	leave()
	<-second
	q.await(t, "m/b", pb.WatchCreateRequest_NOPUT)
	select {
	case err := <-third:
		t.Fatalf("the third has the lock of the first: %v", err)
	default:
	}
	q.mustUnlock(t, "m/a")
	if err := <-third; err != nil {
		t.Error(err)
	}
}

// A client whose key is lost while it waits gets neither lock nor leadership.
func TestLostPlace(t *testing.T) {
	q := serveContest(t)
	q.mustLock(t)
	lock := q.lockLater(t.Context(), t, 11, "m/b")
	office := make(chan error, 1)
	go func() {
		_, err := q.election.Campaign(t.Context(), &recipepb.CampaignRequest{Name: []byte("m"), Lease: 12})
		office <- err
	}()
	q.await(t, "m/c", pb.WatchCreateRequest_NODELETE)
	for _, lease := range []int64{11, 12} {
		if _, err := q.lease.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: lease}); err != nil {
			t.Fatal(err)
		}
	}
	q.mustUnlock(t, "m/a")
	sameStatus(t, "lock", <-lock, codes.Unknown, "mutex: session is expired")
	sameStatus(t, "campaign", <-office, codes.Unknown, "election: not leader")
}

// A wait for a lock or for leadership may be longer than an unused token lives: the waiting client is using it.
func TestWaitOutlastsToken(t *testing.T) {
	now := clock.NewManual(time.Unix(1_700_000_000, 0))
	r := serve(t, func(o *Options) {
		o.Authenticator = auth.NewAuthenticator(auth.Options{Replica: o.Replica.(auth.Replica), Clock: now, TokenTTL: time.Minute, BcryptCost: 4})
	})
	r.apply(t, &command.SetLevel{Level: command.LevelUsers})
	for id := range int64(3) {
		r.grant(t, 10+id, 60)
	}
	g := guard(t, r)
	lock, election := recipepb.NewLockClient(r.conn), recipepb.NewElectionClient(r.conn)
	token := g.as(t, "tom", "t")
	if _, err := lock.Lock(token, &recipepb.LockRequest{Name: []byte("a"), Lease: 10}); err != nil {
		t.Fatal(err)
	}
	limited, cancel := context.WithTimeout(token, waittest.Deadline)
	defer cancel()
	waiting := make(chan error, 2)
	for queued, wait := range []func() error{
		func() error {
			_, err := lock.Lock(limited, &recipepb.LockRequest{Name: []byte("a"), Lease: 11})
			if err == nil {
				_, err = lock.Unlock(g.as(t, "tom", "t"), &recipepb.UnlockRequest{Key: []byte("a/b")})
			}
			return err
		},
		func() error {
			_, err := election.Campaign(limited, &recipepb.CampaignRequest{Name: []byte("a"), Lease: 12})
			return err
		},
	} {
		go func() { waiting <- wait() }()
		for all := int64(0); all < int64(queued)+2; {
			r, err := r.kv.Range(token, &pb.RangeRequest{Key: []byte("a/"), RangeEnd: []byte("a0"), CountOnly: true})
			if err != nil {
				t.Fatal(err)
			}
			all = r.Count
		}
	}
	now.Advance(time.Hour)
	if _, err := lock.Unlock(g.as(t, "tom", "t"), &recipepb.UnlockRequest{Key: []byte("a/a")}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := <-waiting; err != nil {
			t.Fatal(err)
		}
	}
}

// A client that waits on a member that stops is told to use another member.
func TestWaitOnAMemberThatStops(t *testing.T) {
	q := serveContest(t)
	q.mustLock(t)
	waiting := q.lockLater(t.Context(), t, 11, "m/b")
	q.stop()
	sameStatus(t, "lock", <-waiting, codes.Unavailable, "etcdserver: server stopped")
}

// If the leader changes during the read of the queue, the wait for a lock ends and its key is deleted. A candidate's
// key stays.
func TestWaitThroughAChangeOfLeaders(t *testing.T) {
	q := serveContest(t)
	q.mustLock(t)
	q.replica.set(func() { q.replica.readErr = command.NotDone })
	_, err := q.election.Campaign(t.Context(), &recipepb.CampaignRequest{Name: []byte("m"), Lease: 11})
	sameStatus(t, "campaign", err, codes.Unknown, "etcdserver: leader changed")
	_, err = q.lock.Lock(t.Context(), &recipepb.LockRequest{Name: []byte("m"), Lease: 12})
	sameStatus(t, "lock", err, codes.Unknown, "etcdserver: leader changed")
	q.replica.set(func() { q.replica.readErr = nil })
	left, err := q.kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("m/"), RangeEnd: []byte("m0"), KeysOnly: true})
	if err != nil || len(left.Kvs) != 2 || string(left.Kvs[1].Key) != "m/b" {
		t.Errorf("left in the queue: %v, %v", left, err)
	}
}

// TestObserverIsToldOnce checks that an observer of an election gets the leader, and then only what is new.
func TestObserverIsToldOnce(t *testing.T) {
	q := serveContest(t)
	office, err := q.election.Campaign(t.Context(), &recipepb.CampaignRequest{Name: []byte("m"), Lease: 10, Value: []byte("first")})
	if err != nil {
		t.Fatal(err)
	}
	observed, err := q.election.Observe(t.Context(), &recipepb.LeaderRequest{Name: []byte("m")})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"first", "second"} {
		now, err := observed.Recv()
		if err != nil || string(now.GetKv().GetValue()) != want {
			t.Fatalf("the observer is told %q (%v), want %q", now.GetKv().GetValue(), err, want)
		}
		if _, err := q.election.Proclaim(t.Context(), &recipepb.ProclaimRequest{Leader: office.Leader, Value: []byte("second")}); err != nil {
			t.Fatal(err)
		}
	}
}

// Any number of calls on one connection can observe a leader with a large value: while they wait for the next one, they
// keep nothing of the send budget.
func TestManyObserveMuch(t *testing.T) {
	q := serveContest(t)
	if _, err := q.election.Campaign(t.Context(), &recipepb.CampaignRequest{Name: []byte("m"), Lease: 10, Value: make([]byte, 5<<18)}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Deadline)
	defer cancel()
	for i := range 5 {
		observed, err := q.election.Observe(ctx, &recipepb.LeaderRequest{Name: []byte("m")})
		if err == nil {
			_, err = observed.Recv()
		}
		if err != nil {
			t.Fatalf("observer %d: %v", i, err)
		}
	}
}

// An observer whose next events were compacted reads again. One that may not watch gets the reason.
func TestFollowerAnswers(t *testing.T) {
	f := &internalWatch{}
	if err := f.Send(&pb.WatchResponse{Canceled: true, CompactRevision: 7}); !errors.Is(err, errStopWatch) {
		t.Errorf("compacted: %v", err)
	}
	sameStatus(t, "refused", f.Send(&pb.WatchResponse{Canceled: true, CancelReason: reasonTooMany}), codes.FailedPrecondition, reasonTooMany)
}
