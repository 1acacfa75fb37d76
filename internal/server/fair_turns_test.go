package server

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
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
	conn, err := dial(t, address)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	send := func(frame []byte) {
		_, err := conn.Write(jute.EndFrame(frame, 0))
		must(t, err)
	}
	send((&jute.ConnectRequest{TimeoutMS: 30_000}).Append(jute.BeginFrame(nil)))
	receive(t, conn)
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

func TestQuietWriterBesideLoud(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		at := map[string]string{"etcd": freeAddress(t), "ZooKeeper": freeAddress(t)}
		cfg := load(t, "data-dir="+t.TempDir(), "listen-client-urls=http://"+at["etcd"], "listen-zookeeper="+at["ZooKeeper"],
			"listen-peer-urls=http://"+freeAddress(t))
		started, err := boot.Start(t.Context(), optionsFor(slowLog{vfs.OS()}, cfg, networkOf(t)))
		must(t, err)
		ctx, stop := context.WithCancel(t.Context())
		m, ended := buildFrom(t, started), make(chan error)
		go func() { ended <- started.End(m.run(ctx)) }()
		t.Cleanup(func() { must(t, <-ended) })
		defer stop()
		awaitNewestLevel(t, at["etcd"])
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
