package server

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// slowLog is a disk that writes the log at 50 MB a second.
type slowLog struct{ vfs.FS }

type slowSegment struct{ vfs.File }

func (d slowLog) Create(name string) (vfs.File, error) { return slowIfLog(name, d.FS.Create) }
func (d slowLog) Open(name string) (vfs.File, error)   { return slowIfLog(name, d.FS.Open) }

func slowIfLog(name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	f, err := open(name)
	if err == nil && strings.Contains(name, "/wal/") {
		f = slowSegment{f}
	}
	return f, err
}

func (f slowSegment) WriteAt(b []byte, offset int64) (int, error) {
	time.Sleep(time.Duration(len(b)) * time.Second / 50e6)
	return f.File.WriteAt(b, offset)
}

// openSession connects a ZooKeeper client. The function ends a frame, and sends it.
func openSession(t *testing.T, address string) (net.Conn, func([]byte)) {
	conn, err := dial(t, address)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	send := func(frame []byte) {
		_, err := conn.Write(jute.EndFrame(frame, 0))
		must(t, err)
	}
	send((&jute.ConnectRequest{TimeoutMS: 30_000}).Append(jute.BeginFrame(nil)))
	receive(t, conn)
	return conn, send
}

// writeAtOnce connects a client. The result makes n writes of a size at once, and waits for them.
func writeAtOnce(t *testing.T, protocol, address string) func(n, size int) {
	if protocol == "etcd" {
		conn := dialEtcd(t, address)
		t.Cleanup(func() { conn.Close() })
		return func(n, size int) {
			var calls sync.WaitGroup
			for range n {
				calls.Go(func() {
					_, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: make([]byte, size)})
					must(t, err)
				})
			}
			calls.Wait()
		}
	}
	conn, send := openSession(t, address)
	return func(n, size int) {
		for range n {
			header := (&jute.RequestHeader{Xid: 1, Op: jute.OpSetData}).Append(jute.BeginFrame(nil))
			send((&jute.SetDataRequest{Path: "/", Data: make([]byte, size), Version: -1}).Append(header))
		}
		for range n {
			receive(t, conn) // A write out of order would end the connection.
		}
	}
}

// startWithSlowLog returns the addresses of a member, by protocol.
func startWithSlowLog(t *testing.T) map[string]string {
	at := map[string]string{"etcd": freeAddress(t), "ZooKeeper": freeAddress(t)}
	cfg := load(t, "data-dir="+t.TempDir(), "listen-client-urls=http://"+at["etcd"], "listen-zookeeper="+at["ZooKeeper"],
		"listen-peer-urls=http://"+freeAddress(t))
	started, err := boot.Start(t.Context(), optionsFor(slowLog{vfs.OS()}, cfg, networkOf(t)))
	must(t, err)
	m, ended := buildFrom(t, started), make(chan error)
	go func() { ended <- started.End(m.run(t.Context())) }()
	t.Cleanup(func() { must(t, <-ended) })
	awaitNewestLevel(t, at["etcd"])
	return at
}

func TestQuietWriterBesideLoud(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T) {
		at := startWithSlowLog(t)
		for protocol, address := range at {
			quiet, louds := writeAtOnce(t, protocol, address), make([]func(int, int), 6)
			for i := range louds {
				louds[i] = writeAtOnce(t, protocol, address)
			}
			var flood sync.WaitGroup
			for _, loud := range louds {
				flood.Go(func() { loud(35, 100_000) })
			}
			time.Sleep(100 * time.Millisecond)
			began := time.Now()
			quiet(1, 10)
			took := time.Since(began)
			if flood.Wait(); 5*took >= time.Since(began) {
				t.Errorf("%s: the quiet write took %v, and the rest of the flood %v; want less than a fifth", protocol, took, time.Since(began))
			}
		}
		checkAbandonedWrite(t, at["etcd"])
	})
}

// checkAbandonedWrite checks that a write which timed out before its turn does not overwrite a later one.
func checkAbandonedWrite(t *testing.T, address string) {
	first, second, key := dialEtcd(t, address), dialEtcd(t, address), []byte("mine")
	defer first.Close()
	defer second.Close()
	var flood sync.WaitGroup
	for range 4 {
		loud := writeAtOnce(t, "etcd", address)
		flood.Go(func() { loud(25, 100_000) })
	}
	time.Sleep(10 * time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := pb.NewKVClient(first).Put(ctx, &pb.PutRequest{Key: key, Value: make([]byte, 900_000)}); err == nil {
		t.Error("the large write did not time out")
	}
	_, err := pb.NewKVClient(second).Put(t.Context(), &pb.PutRequest{Key: key, Value: []byte("new")})
	must(t, err)
	flood.Wait()
	got, err := pb.NewKVClient(second).Range(t.Context(), &pb.RangeRequest{Key: key})
	if must(t, err); string(got.Kvs[0].Value) != "new" {
		t.Error("the abandoned write has overwritten the later one")
	}
}

func TestQuietWriterBesideSmallButCostlyWrites(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T) {
		at := startWithSlowLog(t)
		puts := func(prefix string, n int) *pb.TxnRequest {
			txn := new(pb.TxnRequest)
			for i := range n {
				txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: fmt.Append(nil, prefix, i)}}})
			}
			return txn
		}
		filler := txnClient(t, at["etcd"])
		for i := range 100 {
			filler(puts(fmt.Sprint("k", i, "/"), 100))
		}
		for range 50 {
			header := (&jute.RequestHeader{Xid: 1, Op: jute.OpAddWatch}).Append(jute.BeginFrame(nil))
			conn, send := openSession(t, at["ZooKeeper"])
			send((&jute.WatchRequest{Path: "/", Kind: 1}).Append(header)) // persistent and recursive
			receive(t, conn)
		}
		scan := puts("s", 1)
		scan.Compare = []*pb.Compare{{Key: []byte("k"), RangeEnd: []byte("l"), TargetUnion: &pb.Compare_Version{Version: 1}}}
		for name, costly := range map[string]*pb.TxnRequest{"scans": scan, "notifications": puts("/zk/n", 100)} {
			loud, quiet, ahead := txnClient(t, at["etcd"]), txnClient(t, at["etcd"]), int64(0)
			for range map[string]int{"scans": 1, "notifications": 2}[name] { // Notifications are known only afterwards.
				before := quiet(puts("q", 1))
				var flood sync.WaitGroup
				for range 60 {
					flood.Go(func() { loud(costly) })
				}
				time.Sleep(time.Microsecond)
				ahead = quiet(puts("q", 1)) - before - 1
				flood.Wait()
			}
			if ahead == 0 || ahead > 30 {
				t.Errorf("%s: the quiet write came after %d of 60, want a few", name, ahead)
			}
		}
	})
}

// txnClient connects a client. The result makes a txn, and returns its revision.
func txnClient(t *testing.T, address string) func(*pb.TxnRequest) int64 {
	conn := dialEtcd(t, address)
	t.Cleanup(func() { conn.Close() })
	return func(txn *pb.TxnRequest) int64 {
		r, err := pb.NewKVClient(conn).Txn(t.Context(), txn)
		must(t, err)
		return r.Header.Revision
	}
}
