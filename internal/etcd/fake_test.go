package etcd

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// fakeReplica is a cluster of one without a log: a real state machine behind a mutex. A test can script results that
// replace those of the state machine.
type fakeReplica struct {
	stepsAside bool // Readers release the lock between steps, as in the real store.
	// readers counts the reads that have a view, steps how often they released the lock, and yields their turns.
	readers, steps, yields atomic.Int64

	mu         sync.Mutex
	machine    *state.Machine
	out        state.Output
	index      uint64
	status     Status
	result     *state.Result   // scripted result of Propose
	proposeErr error           // scripted error of Propose
	readErr    error           // scripted error of ReadIndex
	hold       chan struct{}   // Propose and ReadIndex wait until it is closed or their context ends
	holding    chan struct{}   // gets a value for each that waits, if it has capacity
	life       context.Context // of the member; ends what TrySubmit has started
	die        context.CancelFunc

	leaseErr  error                        // scripted error of KeepAlive and Remaining
	left      map[int64]int64              // ms, by lease; leases that are missing here have their whole TTL
	lag       func()                       // run once by KeepAlive, after it has read the state
	keptAlive [][]int64                    // calls of KeepAlive
	hidden    map[int64]command.LeaseGrant // leases that the leader knows, and this member only after a read index
	moveErr   error                        // scripted error of MoveLeader
	verdict   command.Verdict              // the leader's verdict on membership changes; Proceed unless it is set
	connected map[uint64]time.Duration     // scripted result of Connected

	backup       []byte // content of the file that Backup makes
	backupErr    error  // scripted error of Backup
	backupClosed bool

	feeds []*fakeFeed

	proposed   []command.Command
	readIndex  int
	localReads int
	freed      int // calls of FreeMemory
}

func newFakeReplica() *fakeReplica {
	f := &fakeReplica{
		machine: state.NewCluster(1, threeMembers()),
		status:  Status{ClusterID: 7, MemberID: 3, LeaderID: 3, Term: 5},
		holding: make(chan struct{}, 64),
	}
	f.life, f.die = context.WithCancel(context.Background())
	f.apply(&command.Bootstrap{Settings: command.Settings{TreePrefix: "/zk", TreeHistory: 600_000}})
	return f
}

// apply runs one command. The caller holds mu or is alone.
func (f *fakeReplica) apply(cmd command.Command) state.Result {
	return f.applyAs(command.Caller{Protocol: command.Etcd}, cmd)
}

func (f *fakeReplica) applyAs(caller command.Caller, cmd command.Command) state.Result {
	f.index++
	f.machine.Apply(&state.Entry{Index: f.index, Term: f.status.Term, Batch: command.Batch{
		Time:      1_700_000_000_000 + int64(f.index),
		Proposals: []command.Proposal{{Caller: caller, Command: cmd}},
	}}, &f.out, nil)
	f.reclaim()
	for _, feed := range f.feeds {
		feed.wake()
	}
	return f.out.Results[0]
}

// raise and clear turn alarms on and off. The caller holds mu.
func (f *fakeReplica) raise(member uint64, typ command.AlarmType) {
	f.apply(&command.Alarm{Action: command.AlarmActivate, Member: member, Alarm: typ})
}

func (f *fakeReplica) clear() {
	for _, a := range f.machine.View().Alarms() {
		f.apply(&command.Alarm{Action: command.AlarmDeactivate, Member: a.Member, Alarm: a.Type})
	}
}

// reclaim frees all history that no pin keeps.
func (f *fakeReplica) reclaim() {
	oldest := f.machine.View().Seq()
	for _, feed := range f.feeds {
		oldest = min(oldest, feed.kept)
	}
	for f.machine.Reclaim(1<<20, oldest) {
	}
}

// fakeFeed is a subscription. The fake's mutex guards it.
type fakeFeed struct {
	f    *fakeReplica
	wake func()
	kept uint64
}

func (f *fakeReplica) Subscribe(wake func()) Feed {
	f.mu.Lock()
	defer f.mu.Unlock()
	feed := &fakeFeed{f, wake, f.machine.View().Seq()}
	f.feeds = append(f.feeds, feed)
	return feed
}

func (d *fakeFeed) Move(seq uint64) {
	d.f.mu.Lock()
	defer d.f.mu.Unlock()
	d.kept = max(d.kept, seq)
}

func (d *fakeFeed) Cancel() {
	d.f.mu.Lock()
	defer d.f.mu.Unlock()
	d.f.feeds = slices.DeleteFunc(d.f.feeds, func(o *fakeFeed) bool { return o == d })
}

// reinstall replaces the state machine by a new one from its snapshot.
func (f *fakeReplica) reinstall(t testing.TB) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	var records recordSink
	if err := f.machine.Export(f.machine.View(), &records); err != nil {
		t.Fatal(err)
	}
	m, err := state.Load(&records, 2)
	if err != nil {
		t.Fatal(err)
	}
	f.machine = m
	for _, feed := range f.feeds {
		feed.wake()
	}
}

// recordSink collects the records of a snapshot.
type recordSink struct {
	kinds []uint8
	data  [][]byte
}

func (s *recordSink) Record(kind uint8, data []byte) error {
	s.kinds, s.data = append(s.kinds, kind), append(s.data, bytes.Clone(data))
	return nil
}

func (s *recordSink) Next() (kind uint8, data []byte, err error) {
	if len(s.kinds) == 0 {
		return 0, nil, io.EOF
	}
	kind, data = s.kinds[0], s.data[0]
	s.kinds, s.data = s.kinds[1:], s.data[1:]
	return kind, data, nil
}

// apply runs one command on the fake itself.
func (r *running) apply(t testing.TB, cmd command.Command) state.Result {
	t.Helper()
	r.replica.mu.Lock()
	defer r.replica.mu.Unlock()
	res := r.replica.apply(cmd)
	if res.Code != state.OK {
		t.Fatalf("%T: %v %s", cmd, res.Code, res.Detail)
	}
	return res
}

func (f *fakeReplica) waitHeld(ctx context.Context) error {
	f.mu.Lock()
	hold := f.hold
	f.mu.Unlock()
	if hold == nil {
		return nil
	}
	f.holding <- struct{}{}
	select {
	case <-hold:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *fakeReplica) TrySubmit(c command.Caller, cmd command.Command, _ command.Call, done func(state.Result, error)) error {
	go func() { done(f.Propose(f.life, c, cmd)) }()
	return nil
}

func (f *fakeReplica) Propose(ctx context.Context, c command.Caller, cmd command.Command) (state.Result, error) {
	if ctx.Err() != nil {
		// like the real replica, which proposes nothing for a caller that has gone
		return state.Result{}, command.Overloaded
	}
	if err := f.waitHeld(ctx); err != nil {
		return state.Result{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.proposed = append(f.proposed, cmd)
	if f.proposeErr != nil {
		return state.Result{}, f.proposeErr
	}
	if f.result != nil {
		return *f.result, nil
	}
	return f.applyAs(c, cmd), nil
}

// Users implements auth.Replica.
func (f *fakeReplica) Users() *state.Auth {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.machine.View().Auth()
}

// deskAt returns an authenticator with a fast password hash.
func deskAt(r auth.Replica) *auth.Authenticator {
	return auth.NewAuthenticator(auth.Options{Replica: r, Clock: clock.Real{}, TokenTTL: time.Minute, BcryptCost: 4})
}

func (f *fakeReplica) ReadIndex(ctx context.Context) error {
	if err := f.waitHeld(ctx); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readIndex++
	for id := range f.hidden {
		grant := f.hidden[id]
		f.apply(&grant)
	}
	clear(f.hidden)
	return f.readErr
}

func (f *fakeReplica) Read(fn func(state.View)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.localReads++
	f.readers.Add(1)
	defer f.readers.Add(-1)
	v := f.machine.View()
	if f.stepsAside {
		v.Yield, v.Aside = func() { f.yields.Add(1) }, func(work func()) {
			f.steps.Add(1)
			f.mu.Unlock()
			defer f.mu.Lock()
			work()
		}
	}
	fn(v)
}

// KeepAlive implements Leases.
func (f *fakeReplica) KeepAlive(ctx context.Context, who command.Caller, ids []int64) ([]bool, error) {
	if err := f.waitHeld(ctx); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.machine.View().MayRenewLeases(&who, ids...) != state.OK {
		return nil, command.Denied
	}
	f.keptAlive = append(f.keptAlive, slices.Clone(ids))
	if f.leaseErr != nil {
		return nil, f.leaseErr
	}
	kept := make([]bool, len(ids))
	for i, id := range ids {
		_, hidden := f.hidden[id]
		_, known := f.machine.View().Lease(id)
		kept[i] = known || hidden
	}
	if f.lag != nil {
		f.lag()
		f.lag = nil
	}
	return kept, nil
}

// Remaining implements Leases.
func (f *fakeReplica) Remaining(ctx context.Context, id int64) (int64, bool, error) {
	if err := f.waitHeld(ctx); err != nil {
		return 0, false, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.leaseErr != nil {
		return 0, false, f.leaseErr
	}
	lease, known := f.machine.View().Lease(id)
	_, hidden := f.hidden[id]
	ms, scripted := f.left[id]
	if !scripted {
		ms = lease.TTLMS
	}
	if f.lag != nil {
		f.lag()
		f.lag = nil
	}
	return ms, known || hidden, nil
}

// TimesLeft implements Leases.
func (f *fakeReplica) TimesLeft(ctx context.Context, ids []int64) ([]int64, error) {
	all := make([]int64, len(ids))
	for i, id := range ids {
		ms, known, err := f.Remaining(ctx, id)
		if err != nil {
			return nil, err
		}
		if all[i] = ms; !known {
			all[i] = -1
		}
	}
	return all, nil
}

func (f *fakeReplica) Status() Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status
}

// ReadHistory implements Maintenance. The fake never reclaims history while it runs.
func (f *fakeReplica) ReadHistory(fn func(state.View)) { f.Read(fn) }

func (f *fakeReplica) Hash() (uint32, int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.machine.Hash()
}

func (f *fakeReplica) MoveLeader(ctx context.Context, to uint64) error {
	if err := f.waitHeld(ctx); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.moveErr == nil {
		f.status.LeaderID = to
	}
	return f.moveErr
}

// Connected implements Members.
func (f *fakeReplica) Connected() map[uint64]time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.connected
}

// ChangeMembers implements Members. The first new member gets the id 11.
func (f *fakeReplica) ChangeMembers(ctx context.Context, c command.Caller, changes []command.MemberChange) (state.Result, error) {
	f.mu.Lock()
	cmd := &command.ChangeMembers{Changes: changes, Verdict: max(f.verdict, command.Proceed)}
	for i := range changes {
		if changes[i].Action == command.AddMember {
			changes[i].ID = 10 + f.index
		}
	}
	f.mu.Unlock()
	return f.Propose(ctx, c, cmd)
}

// fakeBackup is a file with the given bytes.
type fakeBackup struct {
	*bytes.Reader
	closed *bool
}

func (b fakeBackup) Close() error {
	*b.closed = true
	return nil
}

// Backup implements Maintenance. The test sets the file or the error.
func (f *fakeReplica) Backup(context.Context) (Backup, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.backupClosed = false
	return fakeBackup{bytes.NewReader(f.backup), &f.backupClosed}, f.backupErr
}

func (f *fakeReplica) FreeMemory() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.freed++
}

// threeMembers are the members of the cluster in tests. Member 3 gets the requests.
func threeMembers() []state.Member {
	return []state.Member{
		{ID: 3, Name: "n3", PeerURLs: []string{"http://p3:2380"}},
		{ID: 4, Name: "n4", PeerURLs: []string{"http://p4:2380", "http://q4:2380"}},
		{ID: 5, Name: "n5", PeerURLs: []string{"http://p5:2380"}, Role: command.Learner},
	}
}

// set changes the script while the server runs.
func (f *fakeReplica) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// counts returns the numbers of proposals and read indexes so far.
func (f *fakeReplica) counts() (proposals, readIndexes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.proposed), f.readIndex
}

// running is a server on a listener in memory.
type running struct {
	replica  *fakeReplica
	listener *bufconn.Listener
	stop     context.CancelFunc
	ended    chan error
	conn     *grpc.ClientConn
	kv       pb.KVClient
	lease    pb.LeaseClient
	server   *Server
	end      func() // stops the server and waits for its end; runs at the end of the test too
}

// serve runs a server until the test ends. change may modify its options.
func serve(t testing.TB, change func(*Options)) *running {
	t.Helper()
	r := &running{replica: newFakeReplica(), listener: bufconn.Listen(1 << 16), ended: make(chan error, 1)}
	o := Options{Listeners: []net.Listener{r.listener}, Replica: r.replica, Authenticator: deskAt(r.replica), Leases: r.replica, Maintenance: r.replica, Members: r.replica}
	if change != nil {
		change(&o)
	}
	server := New(o)
	r.server = server
	ctx, cancel := context.WithCancel(context.Background())
	r.stop = cancel
	go func() { r.ended <- server.Run(ctx) }()
	conn := r.dial(t)
	r.conn, r.kv, r.lease = conn, pb.NewKVClient(conn), pb.NewLeaseClient(conn)
	r.end = sync.OnceFunc(func() {
		conn.Close()
		cancel()
		select {
		case err := <-r.ended:
			if err != nil {
				t.Errorf("Run: %v", err)
			}
		case <-time.After(waittest.Deadline):
			t.Error("Run did not end")
		}
		r.replica.die()
	})
	t.Cleanup(r.end)
	return r
}

// dial makes a new connection.
func (r *running) dial(t testing.TB, options ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///okapi", append([]grpc.DialOption{
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return r.listener.DialContext(ctx) }),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30), grpc.MaxCallSendMsgSize(1<<30)),
	}, options...)...)
	if err != nil {
		t.Fatalf("make client: %v", err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// web returns an HTTP client that keeps no connections open.
func (r *running) web() *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return r.listener.DialContext(ctx) },
	}}
}

// restart starts the state machine again with other settings. The caller holds mu.
func (f *fakeReplica) restart(s *command.Settings) {
	f.machine, f.index = state.NewCluster(1, threeMembers()), 0
	f.apply(&command.Bootstrap{Settings: *s})
}

// squeeze replaces each run of blanks by one.
func squeeze(text string) string { return strings.Join(strings.Fields(text), " ") }

func (f *fakeReplica) OwnReadIndex(ctx context.Context) error { return f.ReadIndex(ctx) }
