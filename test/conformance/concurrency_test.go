package conformance

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// queues calls the services Lock and Election with etcd's generated stubs, and records every answer. Revisions are
// recorded relative to the first one.
type queues struct {
	t        *testing.T
	client   *clientv3.Client
	lock     v3lockpb.LockClient
	election v3electionpb.ElectionClient
	ctx      context.Context
	base     int64
	lines    []string
	odd      []string // results of surprises
}

func newQueues(t *testing.T, m *harness.Member) *queues {
	client := etcdClient(t, m)
	ctx, cancel := context.WithTimeout(t.Context(), 2*watchPatience)
	t.Cleanup(cancel)
	began, err := client.Get(ctx, "begin")
	if err != nil {
		t.Fatal(err)
	}
	return &queues{
		t: t, client: client, ctx: ctx, base: began.Header.Revision,
		lock: v3lockpb.NewLockClient(client.ActiveConnection()), election: v3electionpb.NewElectionClient(client.ActiveConnection()),
	}
}

// note records the result of a call: the error, or the header and some details.
func (q *queues) note(call string, h *pb.ResponseHeader, err error, more ...any) {
	line := call + ": "
	if err != nil {
		line += fmt.Sprintf("%v %q", status.Code(err), status.Convert(err).Message())
	} else {
		line += fmt.Sprintf("at +%d", h.GetRevision()-q.base)
		for _, m := range more {
			line += fmt.Sprintf(", %v", m)
		}
	}
	q.lines = append(q.lines, line)
}

// office returns the key of an election's leader as text, with its relative revision.
func (q *queues) office(l *v3electionpb.LeaderKey) string {
	return fmt.Sprintf("%s %s +%d %x", l.GetName(), l.GetKey(), l.GetRev()-q.base, l.GetLease())
}

// kv returns a key-value as text, with relative revisions.
func (q *queues) kv(kv *mvccpb.KeyValue) string {
	return fmt.Sprintf("%s=%s +%d +%d %x", kv.GetKey(), kv.GetValue(), kv.GetCreateRevision()-q.base, kv.GetModRevision()-q.base, kv.GetLease())
}

// grant makes leases with given ids, so that keys have the same names at every server.
func (q *queues) grant(ttl int64, ids ...int64) {
	q.t.Helper()
	for _, id := range ids {
		if _, err := pb.NewLeaseClient(q.client.ActiveConnection()).LeaseGrant(q.ctx, &pb.LeaseGrantRequest{ID: id, TTL: ttl}); err != nil {
			q.t.Fatal(err)
		}
	}
}

// awaitKey waits until a key exists, or no longer exists.
func (q *queues) awaitKey(key string, there bool) {
	q.t.Helper()
	waittest.Eventually(q.t, "wait for "+key, func() string {
		got, err := q.client.Get(q.ctx, key)
		if err != nil || got.Count == 1 != there {
			return fmt.Sprintf("%v, %v", got, err)
		}
		return ""
	})
}

func (q *queues) doLock(name string, lease int64) {
	got, err := q.lock.Lock(q.ctx, &v3lockpb.LockRequest{Name: []byte(name), Lease: lease})
	q.note(fmt.Sprintf("lock %s %x", name, lease), got.GetHeader(), err, string(got.GetKey()))
}

func (q *queues) doUnlock(key string) {
	got, err := q.lock.Unlock(q.ctx, &v3lockpb.UnlockRequest{Key: []byte(key)})
	q.note("unlock "+key, got.GetHeader(), err)
}

// queued is a call that waits for its turn in the queue.
type queued struct {
	cancel context.CancelFunc
	done   chan func()
}

// wait makes a call in the background, and waits for its key in the queue. end records the result.
func (q *queues) wait(key string, call func(ctx context.Context) func()) *queued {
	q.t.Helper()
	ctx, cancel := context.WithCancel(q.ctx)
	w := &queued{cancel, make(chan func(), 1)}
	go func() { w.done <- call(ctx) }()
	q.awaitKey(key, true)
	return w
}

// end waits for the end of a call.
func (w *queued) end() {
	(<-w.done)()
	w.cancel()
}

func (q *queues) waitForLock(name string, lease int64) *queued {
	q.t.Helper()
	return q.wait(fmt.Sprintf("%s/%x", name, lease), func(ctx context.Context) func() {
		got, err := q.lock.Lock(ctx, &v3lockpb.LockRequest{Name: []byte(name), Lease: lease})
		return func() {
			q.note(fmt.Sprintf("lock %s %x after a wait", name, lease), got.GetHeader(), err, string(got.GetKey()))
		}
	})
}

// locks waits for a lock, gives up a place in the queue, and loses the lock.
func (q *queues) locks() {
	q.grant(600, 0xa, 0xb, 0xc)
	q.doLock("m", 0xa)
	q.doLock("m", 0xa)
	second, third := q.waitForLock("m", 0xb), q.waitForLock("m", 0xc)
	q.doUnlock("m/a")
	second.end()
	q.doUnlock("m/b")
	third.end()

	gone := q.waitForLock("m", 0xa)
	gone.cancel()
	gone.end()
	q.awaitKey("m/a", false)

	q.grant(1, 0xd)
	expired := q.waitForLock("m", 0xd)
	q.awaitKey("m/d", false)
	q.doUnlock("m/c")
	expired.end()

	q.doLock("m", 0x77)
	q.doLock("", 0xa)
	q.doUnlock("/a")
	q.doUnlock("")
	q.doUnlock("nobody's")
	own, err := q.lock.Lock(q.ctx, &v3lockpb.LockRequest{Name: []byte("own")})
	q.note("lock own", own.GetHeader(), err, regexp.MustCompile(`[0-9a-f]{9,16}$`).ReplaceAllString(string(own.GetKey()), "<lease>"))
}

func (q *queues) doCampaign(name string, lease int64, value string) *v3electionpb.LeaderKey {
	got, err := q.election.Campaign(q.ctx, &v3electionpb.CampaignRequest{Name: []byte(name), Lease: lease, Value: []byte(value)})
	q.note(fmt.Sprintf("campaign %s %x %s", name, lease, value), got.GetHeader(), err, q.office(got.GetLeader()))
	return got.GetLeader()
}

func (q *queues) doProclaim(l *v3electionpb.LeaderKey, value string) {
	got, err := q.election.Proclaim(q.ctx, &v3electionpb.ProclaimRequest{Leader: l, Value: []byte(value)})
	q.note("proclaim "+value, got.GetHeader(), err)
}

func (q *queues) doResign(l *v3electionpb.LeaderKey) {
	got, err := q.election.Resign(q.ctx, &v3electionpb.ResignRequest{Leader: l})
	q.note("resign", got.GetHeader(), err)
}

func (q *queues) doLeader(name string) {
	got, err := q.election.Leader(q.ctx, &v3electionpb.LeaderRequest{Name: []byte(name)})
	q.note("leader of "+name, got.GetHeader(), err, q.kv(got.GetKv()))
}

// elections changes the leader of an election while another client observes it.
func (q *queues) elections() {
	q.grant(600, 0x1a, 0x1b)
	q.doLeader("o")
	observing, stop := context.WithCancel(q.ctx)
	defer stop()
	observed, err := q.election.Observe(observing, &v3electionpb.LeaderRequest{Name: []byte("o")})
	if err != nil {
		q.t.Fatal(err)
	}
	see := func() {
		got, err := observed.Recv()
		q.note("observed", got.GetHeader(), err, q.kv(got.GetKv()))
	}
	first := q.doCampaign("o", 0x1a, "one")
	see()
	q.doLeader("o")
	q.doCampaign("o", 0x1a, "one")
	q.doCampaign("o", 0x1a, "two")
	see()
	q.doProclaim(first, "three")
	see()
	var next *v3electionpb.LeaderKey
	second := q.wait("o/1b", func(ctx context.Context) func() {
		got, err := q.election.Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("o"), Lease: 0x1b, Value: []byte("four")})
		return func() {
			next = got.GetLeader()
			q.note("campaign after a wait", got.GetHeader(), err, q.office(next))
		}
	})
	q.doResign(first)
	second.end()
	see()
	q.doProclaim(first, "too late")
	q.doResign(first)
	q.doProclaim(&v3electionpb.LeaderKey{Name: next.Name, Key: next.Key, Rev: next.Rev, Lease: 0x77}, "without a lease")
	q.doProclaim(nil, "nobody")
	q.doResign(nil)
	q.doResign(next)
	q.doLeader("o")
	q.doCampaign("o", 0x77, "without a lease")
	q.doCampaign("", 0x1a, "without a name")
}

// guarded makes calls with authentication on. User tom may use the keys that begin with "t".
func (q *queues) guarded() {
	for _, l := range [][]string{{"root", "r"}, {"tom", "t"}} {
		if _, err := q.client.UserAdd(q.ctx, l[0], l[1]); err != nil {
			q.t.Fatal(err)
		}
	}
	_, err := q.client.RoleAdd(q.ctx, "some")
	_, err1 := q.client.RoleGrantPermission(q.ctx, "some", "t", "u", clientv3.PermissionType(clientv3.PermReadWrite))
	_, err2 := q.client.UserGrantRole(q.ctx, "tom", "some")
	_, err3 := q.client.UserGrantRole(q.ctx, "root", "root")
	q.grant(600, 0x2a, 0x2b)
	_, err4 := q.client.AuthEnable(q.ctx)
	token, err5 := pb.NewAuthClient(q.client.ActiveConnection()).Authenticate(q.ctx, &pb.AuthenticateRequest{Name: "tom", Password: "t"})
	if err := errors.Join(err, err1, err2, err3, err4, err5); err != nil {
		q.t.Fatal(err)
	}
	q.doLock("t", 0x2a)
	q.doLeader("t")
	anybody := q.ctx
	q.ctx = metadata.AppendToOutgoingContext(anybody, "token", token.Token)
	defer func() { q.ctx = anybody }()
	q.doLock("t", 0x2a)
	q.doLock("forbidden", 0x2a)
	q.doUnlock("forbidden/2a")
	waiting := q.waitForLock("t", 0x2b)
	q.doUnlock("t/2a")
	waiting.end()
	q.doUnlock("t/2b")
	q.doLeader("forbidden")
	q.doCampaign("forbidden", 0x2a, "")
	q.doResign(q.doCampaign("t", 0x2a, "one"))
	q.surprises()
	q.ctx = metadata.AppendToOutgoingContext(anybody, "token", "forged")
	q.doLock("t", 0x2a)
}

// surprises makes the calls that okapi answers differently, as docs/compat/etcd.md says. Their errors are recorded
// separately.
func (q *queues) surprises() {
	first := q.doCampaign("t", 0x2a, "one")
	lost := q.wait("t/2b", func(ctx context.Context) func() {
		_, err := q.election.Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("t"), Lease: 0x2b})
		return func() { q.odd = append(q.odd, status.Convert(err).Message()) }
	})
	if _, err := q.client.Delete(q.ctx, "t/2b"); err != nil {
		q.t.Fatal(err)
	}
	q.doResign(first)
	lost.end()
	observed, err := q.election.Observe(q.ctx, &v3electionpb.LeaderRequest{Name: []byte("forbidden")})
	if err == nil {
		_, err = observed.Recv()
	}
	q.odd = append(q.odd, status.Convert(err).Message())
}

// TestLockAndElection makes the same calls to etcd and okapi, and compares the answers.
func TestLockAndElection(t *testing.T) {
	harness.RequireEtcd(t, tools)
	var lines, odd [2][]string
	for i, m := range []*harness.Member{startEtcd(t), startOkapi(t)} {
		q := newQueues(t, m)
		q.locks()
		q.elections()
		q.guarded()
		lines[i], odd[i] = q.lines, q.odd
	}
	if diff := cmp.Diff(lines[0], lines[1]); diff != "" {
		t.Errorf("-etcd +okapi:\n%s", diff)
	}
	known := [2][]string{{"", "EOF"}, {"election: not leader", "etcdserver: permission denied"}}
	if diff := cmp.Diff(known, odd); diff != "" {
		t.Errorf("known differences, of etcd and of okapi (-known +now):\n%s", diff)
	}
	t.Logf("%d answers:\n%s", len(lines[0]), strings.Join(lines[0], "\n"))
}

// TestLockThroughANewLeader kills the leader while a client waits for a lock at another member. The client must get the
// lock under the new leader.
func TestLockThroughANewLeader(t *testing.T) {
	cluster := harness.NewCluster(t, tools, 3)
	cluster.Start()
	leader := cluster.Leader()
	q := newQueues(t, cluster.Others(leader)[0])
	q.grant(600, 0xa, 0xb)
	q.doLock("m", 0xa)
	waiting := q.waitForLock("m", 0xb)
	leader.Kill()
	waittest.Eventually(t, "unlock", func() string {
		if _, err := q.lock.Unlock(q.ctx, &v3lockpb.UnlockRequest{Key: []byte("m/a")}); err != nil {
			return err.Error()
		}
		return ""
	})
	waiting.end()
	if got := q.lines[len(q.lines)-1]; !strings.HasSuffix(got, ", m/b") {
		t.Errorf("the lock after the next election: %s", got)
	}
}
