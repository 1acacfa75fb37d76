package bench

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

var (
	waitsSize = flag.Int("waits.n", 1_000_000, "how large the large requests of TestNobodyWaits are; less is quicker")
	waitsOnly = flag.String("waits.only", "", "run only the rows of TestNobodyWaits whose names contain this")
)

const (
	// waitLimit is how long a put may wait during a large request.
	waitLimit = 50 * time.Millisecond
	// waitTries is how often a row that misses the limit is measured.
	waitTries = 3
	// waitCrowd is how many clients watch one key or znode, or end at once.
	waitCrowd = 10_000
	// waitStreamMax is the greatest number of watches on one etcd stream; see --max-watches-per-stream.
	waitStreamMax = 100_000
	pageKeys      = 500
)

// waitRow is one kind of large request. run makes it, and prepare creates the data for it, unless that exists.
type waitRow struct {
	name         string
	prepare, run func(*crowd)
}

func waitRows() []waitRow {
	return []waitRow{
		{"nothing", nil, func(*crowd) { time.Sleep(2 * time.Second) }},
		{"ZooKeeper client sets N watches again", (*crowd).connect, (*crowd).setWatches},
		{"ZooKeeper client with N watches disconnects", (*crowd).watchNodes, (*crowd).disconnect},
		{"10,000 sessions watch a znode that changes", (*crowd).gather, (*crowd).changeNode},
		{"10,000 sessions close", (*crowd).gather, (*crowd).closeSessions},
		{"10,000 streams watch a key that changes", (*crowd).watchKey, (*crowd).changeKey},
		{"etcd stream with 100,000 watches ends", (*crowd).watchKeys, (*crowd).endStream},
		{"range of N keys, sorted", (*crowd).fill, (*crowd).rangeSorted},
		{"range of N keys, plain", (*crowd).fill, (*crowd).rangePlain},
		{"one page of 500 of N keys", (*crowd).fill, (*crowd).page},
		{"delete range of N keys", (*crowd).fill, (*crowd).deleteAll},
		{"delete range of N keys that have a lease", (*crowd).fillLease, (*crowd).deleteLeased},
		{"delete range of N keys that are watched", (*crowd).fill, (*crowd).deleteWatched},
		{"revoked lease with N keys", (*crowd).fillLease, (*crowd).revoke},
		{"oldest revision of a key with N versions", (*crowd).rewrite, (*crowd).oldest},
	}
}

// clusterRows are the requests that all members apply. They are measured with three members.
func clusterRows() []waitRow {
	return []waitRow{
		{"three members: delete range of N keys", (*crowd).fill, (*crowd).deleteAll},
		{"three members: revoked lease with N keys", (*crowd).fillLease, (*crowd).revoke},
		{"three members: expired lease with N keys", (*crowd).fillLease, (*crowd).expire},
	}
}

// TestNobodyWaits makes large requests to one member while another client puts one key after the other, and prints the
// longest of these puts for each. In a cluster, the puts go to another member.
//
// On a shared machine, a put may wait for the processor or the disk, whatever the member does. So the limit applies to
// the processor time that the member used while the put waited, or to the real time if that is less. On a machine of
// its own, the put would not have waited longer.
func TestNobodyWaits(t *testing.T) {
	wanted(t)
	if to := os.Getenv(putsTo); to != "" {
		putUntilTold(t, to)
		return
	}
	binary := build(t)
	fmt.Printf("The longest put beside large requests, N = %d\n"+waitLine, *waitsSize, "", "wait", "by clock", "worst try", "request", "its CPU", "others")
	// Requests are given up after the election timeout, and large ones take long on a busy machine.
	measureWaits(t, waitRows(), binary, 1, "--election-timeout", "50000")
	measureWaits(t, clusterRows(), binary, 3, "--election-timeout", "5000")
}

const waitLine = "%-50s %10s %10s %10s %10s %10s %8s\n"

// measureWaits measures the wanted rows with a cluster of their own.
func measureWaits(t *testing.T, rows []waitRow, binary string, size int, flags ...string) {
	rows = slices.DeleteFunc(rows, func(row waitRow) bool { return !strings.Contains(row.name, *waitsOnly) })
	if len(rows) == 0 {
		return
	}
	members := startCluster(t, binary, size, slices.Concat(flags, manyConnections, []string{
		"--max-txn-ops", fmt.Sprint(waitTxnPuts), "--max-watches-per-stream", fmt.Sprint(waitStreamMax), "--quota-backend-bytes", "0",
	})...)
	x := &crowd{t: t, n: *waitsSize, member: members[0], members: members}
	conn := x.dial()
	x.kv, x.lease = etcdserverpb.NewKVClient(conn), etcdserverpb.NewLeaseClient(conn)
	for _, row := range rows {
		least := x.beside(row)
		worst := least.longest
		// Other programs can make a put slower, and nothing can make it faster.
		for try := 1; try < waitTries && least.longest > waitLimit; try++ {
			again := x.beside(row)
			if worst = max(worst, again.longest); again.longest < least.longest {
				least = again
			}
		}
		fmt.Printf(waitLine, row.name, ms(least.longest), ms(least.byClock), ms(worst), ms(least.elapsed), ms(least.servers), fmt.Sprintf("%.0f %%", 100*least.others))
		if least.longest > waitLimit {
			t.Errorf("a put waits %v beside: %s; the limit is %v", least.longest, row.name, waitLimit)
		}
	}
	for _, m := range members {
		m.stop()
	}
}

func ms(d time.Duration) string { return fmt.Sprintf("%.1f ms", float64(d)/1e6) }

// crowd is a member with the clients that make the large requests.
type crowd struct {
	t       *testing.T
	n       int
	member  *member   // gets the large requests
	members []*member // the last one gets the puts
	kv      etcdserverpb.KVClient
	lease   etcdserverpb.LeaseClient

	watcher  *session           // has N watches
	sessions []*session         // watch one node
	streams  []watchCall        // watch one key
	end      context.CancelFunc // of the stream with many watches
	filled   bool               // whether the N keys exist
	first    int64              // revision of the first of N versions
}

// wait has the longest waits of puts during a large request, and the duration of that request.
type wait struct {
	longest, byClock time.Duration
	outcome
}

// beside makes a large request while a client puts.
func (x *crowd) beside(row waitRow) (w wait) {
	x.t.Helper()
	if row.prepare != nil {
		row.prepare(x)
	}
	other := x.startPutter()
	var took time.Duration
	w.outcome = spend(x.members, func() {
		start := time.Now()
		row.run(x)
		took = time.Since(start)
		time.Sleep(100 * time.Millisecond) // work after the answer counts too
	})
	w.elapsed = took
	w.longest, w.byClock = other.stop()
	return w
}

// putter is a client that puts one key after the other, in its own process. In the process that makes the large
// requests, it would wait for the goroutines that read the answers.
type putter struct {
	t      testing.TB
	cmd    *exec.Cmd
	input  io.Closer
	output *bufio.Reader
}

// putsTo is the environment variable with the member's address and process id for a putter.
const putsTo = "OKAPI_BENCH_PUTS_TO"

// startPutter starts a putter, and waits until it has begun.
func (x *crowd) startPutter() *putter {
	x.t.Helper()
	p := &putter{t: x.t, cmd: exec.Command(os.Args[0], "-test.run", "^TestNobodyWaits$")}
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // it must not outlive the test
	to := x.members[len(x.members)-1]
	p.cmd.Env, p.cmd.Stderr = append(os.Environ(), fmt.Sprintf("%s=%s %d", putsTo, to.client, to.cmd.Process.Pid)), os.Stderr
	input, err := p.cmd.StdinPipe()
	x.must(err)
	output, err := p.cmd.StdoutPipe()
	x.must(err)
	p.input, p.output = input, bufio.NewReader(output)
	x.must(p.cmd.Start())
	if line, err := p.output.ReadString('\n'); err != nil {
		x.t.Fatalf("a client that puts did not begin: %q, %v", line, err)
	}
	return p
}

// stop ends a putter, and returns the longest waits of its puts.
func (p *putter) stop() (longest, byClock time.Duration) {
	p.t.Helper()
	_ = p.input.Close() // It ends now, or has failed, which shows below.
	line, err := p.output.ReadString('\n')
	if err == nil {
		_, err = fmt.Sscan(line, &longest, &byClock)
	}
	if err != nil {
		p.t.Fatalf("a client was hurt: %q, %v", line, err)
	}
	_, _ = io.Copy(io.Discard, p.output)
	_ = p.cmd.Wait()
	return longest, byClock
}

// putUntilTold runs in the process of a putter. It prints a line when it has begun, puts until its input ends, and then
// prints the longest waits in ns.
func putUntilTold(t *testing.T, to string) {
	var address string
	var pid int
	if _, err := fmt.Sscan(to, &address, &pid); err != nil {
		t.Fatal(err)
	}
	told := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(told)
	}()
	c, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var longest, byClock time.Duration
	for i := 0; ; i++ {
		start, used := time.Now(), timeOf(pid)
		if err := putOther(etcdserverpb.NewKVClient(c)); err != nil {
			t.Fatal(err)
		}
		took, spent := time.Since(start), timeOf(pid)-used
		switch {
		case i == warmPuts:
			fmt.Println("begun")
		case i > warmPuts:
			longest, byClock = max(longest, min(took, spent)), max(byClock, took)
		}
		select {
		case <-told:
			fmt.Println(int64(longest), int64(byClock))
			return
		default:
		}
	}
}

// putOther puts a key. If the member gives the put up, it tries again, because its client is still waiting.
func putOther(kv etcdserverpb.KVClient) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for {
		_, err := kv.Put(ctx, &etcdserverpb.PutRequest{Key: []byte("other"), Value: make([]byte, valueBytes)}, grpc.WaitForReady(true))
		if err == nil || ctx.Err() != nil {
			return err
		}
		fmt.Fprintln(os.Stderr, "a put failed:", err)
	}
}

// timeOf returns the processor time of a process.
func timeOf(pid int) time.Duration {
	var ts syscall.Timespec
	clock := ^pid<<3 | 2 // clock_getcpuclockid(3)
	if _, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, uintptr(clock), uintptr(unsafe.Pointer(&ts)), 0); errno != 0 {
		panic(errno)
	}
	return time.Duration(ts.Nano())
}

// warmPuts do not count, because the connection is opened meanwhile.
const warmPuts = 10

func (x *crowd) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *crowd) dial() *grpc.ClientConn {
	c, err := grpc.NewClient("passthrough:///"+x.member.client, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithInitialWindowSize(1<<24), grpc.WithInitialConnWindowSize(1<<24), grpc.WithReadBufferSize(1<<20))
	x.must(err)
	x.t.Cleanup(func() { c.Close() })
	return c
}

// connect opens the session for N watches. If there is one with watches, it is closed.
func (x *crowd) connect() {
	if x.watcher != nil {
		x.disconnect()
	}
	x.watcher = openSessions(x.t, x.member, 1, 40*time.Second)[0]
}

func (x *crowd) watchNodes() {
	if x.watcher == nil {
		x.connect()
		x.setWatches()
	}
}

// watchedNode returns the path of a znode that does not exist, so that a watch on it stays.
func watchedNode(i int) string { return fmt.Sprintf("/watched/%07d", i) }

// setWatches sets N watches, as a client does after it has connected again, with requests of the greatest permitted
// size.
func (x *crowd) setWatches() {
	const most = 40_000 // paths in one request
	for from := 0; from < x.n; from += most {
		m := jute.SetWatches{RelativeZxid: 1 << 62}
		for i := from; i < min(from+most, x.n); i++ {
			m.Exist = append(m.Exist, watchedNode(i))
		}
		_, err := x.watcher.call(jute.OpSetWatches, many(m.Append(nil, jute.OpSetWatches)))
		x.must(err)
	}
}

// disconnect closes the connection with the N watches, and waits until they are gone.
func (x *crowd) disconnect() {
	x.must(x.watcher.socket.Close())
	for x.member.figure("watch_count") > int64(len(x.sessions)) {
		time.Sleep(pollInterval)
	}
	x.watcher = nil
}

const crowdNode = "/"

// gather opens the sessions that watch one node.
func (x *crowd) gather() {
	if x.sessions != nil {
		return
	}
	x.sessions = openSessions(x.t, x.member, min(waitCrowd, x.n), 5*time.Minute)
	each(x.t, len(x.sessions), func(i int) error {
		_, err := x.sessions[i].call(jute.OpAddWatch, &jute.WatchRequest{Path: crowdNode}) // a persistent one
		return err
	})
}

// changeNode changes the znode that all sessions watch, and waits until each has the event.
func (x *crowd) changeNode() {
	changer := openSessions(x.t, x.member, 1, patience)[0]
	_, err := changer.call(jute.OpSetData, &jute.SetDataRequest{Path: crowdNode, Version: -1})
	x.must(err)
	each(x.t, len(x.sessions), func(i int) error {
		_, err := readReply(x.sessions[i].socket, nil)
		return err
	})
	x.must(changer.end())
}

// closeSessions closes all sessions at once.
func (x *crowd) closeSessions() {
	each(x.t, len(x.sessions), func(i int) error { return x.sessions[i].end() })
	x.sessions = nil
}

const crowdKey = "crowd"

// watchKey opens the streams that watch one key. For the member, each is another client.
func (x *crowd) watchKey() {
	if x.streams != nil {
		return
	}
	const conns = 20
	watches := make([]etcdserverpb.WatchClient, conns)
	for i := range watches {
		watches[i] = etcdserverpb.NewWatchClient(x.dial())
	}
	x.streams = make([]watchCall, min(waitCrowd, x.n))
	each(x.t, len(x.streams), func(i int) (err error) {
		if x.streams[i], err = watches[i%conns].Watch(context.Background()); err != nil {
			return err
		}
		return createWatches(x.streams[i], 1, func(int) string { return crowdKey })
	})
}

// watchCall is a stream of watches.
type watchCall = grpc.BidiStreamingClient[etcdserverpb.WatchRequest, etcdserverpb.WatchResponse]

// createWatches makes n watches, each on a key.
func createWatches(stream watchCall, n int, key func(i int) string) error {
	sent := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < n && err == nil; i++ {
			r := &etcdserverpb.WatchCreateRequest{Key: []byte(key(i))}
			err = stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: r}})
		}
		sent <- err
	}()
	for range n {
		if r, err := stream.Recv(); err != nil || !r.Created || r.Canceled {
			return fmt.Errorf("watch was not created: %v, %w", r, err)
		}
	}
	return <-sent
}

// changeKey changes the key that all streams watch, and waits until each has the event.
func (x *crowd) changeKey() {
	_, err := x.kv.Put(context.Background(), &etcdserverpb.PutRequest{Key: []byte(crowdKey)})
	x.must(err)
	each(x.t, len(x.streams), func(i int) error { return readEvents(x.streams[i], 1) })
}

// watchKeys makes the stream with many watches.
func (x *crowd) watchKeys() {
	ctx, cancel := context.WithCancel(context.Background())
	x.t.Cleanup(cancel)
	stream, err := etcdserverpb.NewWatchClient(x.dial()).Watch(ctx)
	x.must(err)
	x.must(createWatches(stream, min(waitStreamMax, x.n), func(i int) string { return "watched/" + key(i) }))
	x.end = cancel
}

// endStream ends that stream.
func (x *crowd) endStream() {
	x.end()
	time.Sleep(500 * time.Millisecond) // the client does not learn when the member has finished
}

// waitTxnPuts is the number of puts in a txn.
const waitTxnPuts = 1000

// putAll puts N keys.
func (x *crowd) putAll(lease int64) {
	txns := (x.n + waitTxnPuts - 1) / waitTxnPuts
	grpcLoad{t: x.t, members: []*member{x.member}, conns: 4, callers: 8, total: txns}.run(func(kv etcdserverpb.KVClient, i int) error {
		txn := &etcdserverpb.TxnRequest{}
		for j := i * waitTxnPuts; j < min((i+1)*waitTxnPuts, x.n); j++ {
			put := putRequest(j)
			put.Lease = lease
			txn.Success = append(txn.Success, &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}})
		}
		_, err := kv.Txn(context.Background(), txn)
		return err
	})
}

func (x *crowd) fill() {
	if !x.filled {
		x.putAll(0)
		x.filled = true
	}
}

// allKeys is the range of the N keys.
func allKeys() *etcdserverpb.RangeRequest {
	return &etcdserverpb.RangeRequest{Key: []byte("key-"), RangeEnd: []byte("key.")}
}

// answerBytes receives answers without decoding them, because that would take longer than making them.
type answerBytes struct{ bytes int }

// Marshal implements encoding.Codec.
func (*answerBytes) Marshal(m any) ([]byte, error) { return proto.Marshal(m.(proto.Message)) }

// Unmarshal implements encoding.Codec.
func (a *answerBytes) Unmarshal(b []byte, _ any) error { a.bytes += len(b); return nil }

// Name implements encoding.Codec.
func (*answerBytes) Name() string { return "proto" }

// readAll makes a request whose answer has all N keys.
func (x *crowd) readAll(r *etcdserverpb.RangeRequest) {
	var answer answerBytes
	_, err := x.kv.Range(context.Background(), r, grpc.ForceCodec(&answer), grpc.MaxCallRecvMsgSize(math.MaxInt32))
	x.must(err)
	if answer.bytes < x.n*valueBytes {
		x.t.Fatalf("%d keys have only %d bytes", x.n, answer.bytes)
	}
}

func (x *crowd) rangeSorted() {
	r := allKeys()
	r.SortTarget, r.SortOrder = etcdserverpb.RangeRequest_VALUE, etcdserverpb.RangeRequest_DESCEND
	x.readAll(r)
}

func (x *crowd) rangePlain() { x.readAll(allKeys()) }

// page reads the first page of a listing.
func (x *crowd) page() {
	r := allKeys()
	r.Limit = pageKeys
	answer, err := x.kv.Range(context.Background(), r)
	x.must(err)
	if len(answer.Kvs) != pageKeys || answer.Count != int64(x.n) {
		x.t.Fatalf("a page has %d of %d keys, want %d of %d", len(answer.Kvs), answer.Count, pageKeys, x.n)
	}
}

func (x *crowd) deleteAll() {
	r := allKeys()
	answer, err := x.kv.DeleteRange(context.Background(), &etcdserverpb.DeleteRangeRequest{Key: r.Key, RangeEnd: r.RangeEnd})
	x.must(err)
	if answer.Deleted != int64(x.n) {
		x.t.Fatalf("%d keys were deleted, want %d", answer.Deleted, x.n)
	}
	x.filled = false
}

// deleteWatched deletes the N keys, and waits until a watch has their events.
func (x *crowd) deleteWatched() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var received answerBytes
	stream, err := etcdserverpb.NewWatchClient(x.dial()).Watch(ctx, grpc.ForceCodec(&received), grpc.MaxCallRecvMsgSize(math.MaxInt32))
	x.must(err)
	r := &etcdserverpb.WatchCreateRequest{Key: allKeys().Key, RangeEnd: allKeys().RangeEnd}
	x.must(stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: r}}))
	_, err = stream.Recv()
	x.must(err)
	x.deleteAll()
	_, err = stream.Recv()
	x.must(err)
	if received.bytes < x.n*len(key(0)) {
		x.t.Fatalf("the events of %d keys have only %d bytes", x.n, received.bytes)
	}
}

const (
	waitLease    = 1
	waitLeaseTTL = 8 // seconds; a member may grant more
)

// fillLease puts the N keys with a lease.
func (x *crowd) fillLease() {
	_, err := x.lease.LeaseGrant(context.Background(), &etcdserverpb.LeaseGrantRequest{ID: waitLease, TTL: waitLeaseTTL})
	x.must(err)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	renewals, err := x.lease.LeaseKeepAlive(ctx)
	x.must(err)
	go func() {
		for renewals.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: waitLease}) == nil {
			time.Sleep(time.Second)
		}
	}()
	x.putAll(waitLease)
	x.filled = false // the keys end with the lease
}

// expire waits until the lease has ended.
func (x *crowd) expire() {
	for r := allKeys(); ; time.Sleep(pollInterval) {
		r.CountOnly = true
		answer, err := x.kv.Range(context.Background(), r)
		if x.must(err); answer.Count == 0 {
			return
		}
	}
}

func (x *crowd) revoke() {
	_, err := x.lease.LeaseRevoke(context.Background(), &etcdserverpb.LeaseRevokeRequest{ID: waitLease})
	x.must(err)
}

func (x *crowd) deleteLeased() {
	x.deleteAll()
	x.revoke()
}

const versionedKey = "versions"

// rewrite gives a key N versions, and records the revision of the first one.
func (x *crowd) rewrite() {
	if x.first != 0 {
		return
	}
	put := func(kv etcdserverpb.KVClient) (*etcdserverpb.PutResponse, error) {
		return kv.Put(context.Background(), &etcdserverpb.PutRequest{Key: []byte(versionedKey)})
	}
	first, err := put(x.kv)
	x.must(err)
	x.first = first.Header.Revision
	grpcLoad{t: x.t, members: []*member{x.member}, conns: 20, callers: 1000, total: x.n - 1}.run(func(kv etcdserverpb.KVClient, _ int) error {
		_, err := put(kv)
		return err
	})
}

// oldest reads the first version.
func (x *crowd) oldest() {
	answer, err := x.kv.Range(context.Background(), &etcdserverpb.RangeRequest{Key: []byte(versionedKey), Revision: x.first})
	x.must(err)
	if answer.Count != 1 || answer.Kvs[0].Version != 1 {
		x.t.Fatalf("the first version is %v", answer)
	}
}
