package server

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// receive returns the next frame from a ZooKeeper server.
func receive(t *testing.T, conn net.Conn) *jute.Reader {
	t.Helper()
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		t.Fatal(err)
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(conn, frame); err != nil {
		t.Fatal(err)
	}
	r := &jute.Reader{}
	r.Reset(frame)
	return r
}

// post sends an edit.
func post(t *testing.T, address, edit string) (body string) {
	t.Helper()
	answer, err := httpClient(t).Post("http://"+address+"/okapi/v1/edit", "application/json", strings.NewReader(edit))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

// Clients of both protocols with watches see all changes of an edit, at one revision.
func TestEditIsWatched(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		etcd, zooKeeper := freeAddress(t), freeAddress(t)
		flags := []string{"data-dir=" + t.TempDir(), "listen-client-urls=http://" + etcd, "listen-zookeeper=" + zooKeeper, "listen-peer-urls=http://" + freeAddress(t)}
		runMember(t, etcd, flags, func(client *grpc.ClientConn) {
			conn, err := dial(t, zooKeeper)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(waittest.Deadline))
			exists := (&jute.PathWatchRequest{Path: "/app/a", Watch: true}).Append((&jute.RequestHeader{Xid: 1, Op: jute.OpExists}).Append(jute.BeginFrame(nil)))
			for _, frame := range [][]byte{(&jute.ConnectRequest{TimeoutMS: 30_000}).Append(jute.BeginFrame(nil)), exists} {
				if _, err := conn.Write(jute.EndFrame(frame, 0)); err != nil {
					t.Fatal(err)
				}
				receive(t, conn)
			}
			watch, err := pb.NewWatchClient(client).Watch(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range []*pb.WatchCreateRequest{{Key: []byte("/zk/"), RangeEnd: []byte("/zk0")}, {Key: []byte("k")}} {
				if err := watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}); err != nil {
					t.Fatal(err)
				}
				if _, err := watch.Recv(); err != nil {
					t.Fatal(err)
				}
			}

			edited := post(t, etcd, `{"parents":"persistent","items":[{"name":"/app/a","value":"1"},{"name":"key:k","value":"2"}]}`)
			edited = strings.Split(edited, ",")[0] + "}"
			var event jute.WatcherEvent
			r := receive(t, conn)
			(&jute.ReplyHeader{}).Decode(r)
			if event.Decode(r); event.Path != "/app/a" || event.Type != 1 {
				t.Errorf("the ZooKeeper client is told of %+v", event)
			}
			var seen []string
			for len(seen) < 3 {
				answer, err := watch.Recv()
				if err != nil {
					t.Fatal(err)
				}
				for _, e := range answer.GetEvents() {
					seen = append(seen, fmt.Sprintf(`%s=%s {"revision":%d}`, e.GetKv().GetKey(), e.GetKv().GetValue(), e.GetKv().GetModRevision()))
				}
			}
			slices.Sort(seen)
			if diff := cmp.Diff([]string{"/zk/app/a=1 " + edited, "/zk/app= " + edited, "k=2 " + edited}, seen); diff != "" {
				t.Errorf("the etcd client is told of (-want +got)\n%s", diff)
			}
		})
	})
}
