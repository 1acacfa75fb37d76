package server

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestClientsLeaveNothing: clients of both kinds connect, watch and leave, and the member keeps no memory for them. Go
// keeps the descriptors of ended goroutines, half a kilobyte each, so the first clients do not count.
func TestClientsLeaveNothing(t *testing.T) {
	effort.Slow(t)
	const (
		together, first, more = 50, 4, 20 // clients at a time, and rounds of them
		// The limit for each client. The newest entries of the log stay in memory, and a session makes two.
		bytesMax = 512
	)
	address, zooKeeper := freeAddress(t), freeAddress(t)
	flags := []string{
		"data-dir=" + t.TempDir(), "name=n1", "listen-client-urls=http://" + address, "listen-zookeeper=" + zooKeeper, "listen-peer-urls=http://" + freeAddress(t),
		"zookeeper-max-client-cnxns=0",
	}
	runMember(t, address, flags, func(*grpc.ClientConn) {
		for name, visit := range map[string]func(path string) error{
			"ZooKeeper": func(path string) error { return visitZooKeeper(zooKeeper, path) },
			"etcd":      func(path string) error { return visitEtcd(t, address, path) },
		} {
			round := func(n int) {
				var clients sync.WaitGroup
				for i := range together {
					clients.Go(func() {
						if err := visit(fmt.Sprintf("/%d/%d", n, i)); err != nil {
							t.Errorf("%s: %v", name, err)
						}
					})
				}
				clients.Wait()
			}
			for n := range first {
				round(n)
			}
			before := heapBytes()
			for n := range more {
				round(first + n)
			}
			// The member may not have noticed yet that the last clients have left.
			waittest.Eventually(t, "the memory of the clients is free", func() string {
				if kept := (heapBytes() - before) / (together * more); kept > bytesMax {
					return fmt.Sprintf("%d bytes stay of each %s client, more than %d", kept, name, bytesMax)
				}
				return ""
			})
		}
	})
}

// heapBytes returns the size of the heap in use.
func heapBytes() int64 {
	var m runtime.MemStats
	for range 3 { // The second collection frees what is in pools.
		runtime.GC()
	}
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// visitZooKeeper opens a session, sets a watch, and closes the session.
func visitZooKeeper(address, path string) error {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	watch := (&jute.WatchRequest{Path: path}).Append((&jute.RequestHeader{Xid: 1, Op: jute.OpAddWatch}).Append(jute.BeginFrame(nil)))
	for _, frame := range [][]byte{
		(&jute.ConnectRequest{TimeoutMS: 30_000}).Append(jute.BeginFrame(nil)), watch,
		(&jute.RequestHeader{Xid: 2, Op: jute.OpCloseSession}).Append(jute.BeginFrame(nil)),
	} {
		if _, err := conn.Write(jute.EndFrame(frame, 0)); err != nil {
			return err
		}
		var size [4]byte
		if _, err := io.ReadFull(conn, size[:]); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, conn, int64(binary.BigEndian.Uint32(size[:]))); err != nil {
			return err
		}
	}
	return nil
}

// visitEtcd connects and creates a watch.
func visitEtcd(t *testing.T, address, key string) error {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()
	stream, err := pb.NewWatchClient(conn).Watch(t.Context())
	if err != nil {
		return err
	}
	if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}}); err != nil {
		return err
	}
	_, err = stream.Recv()
	return err
}
