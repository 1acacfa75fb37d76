package differential

import (
	"fmt"
	"math"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// callTimeout is the time limit for a call, and for everything else that a healthy server does at once. It is shorter
// while a script is shrunk.
var callTimeout = waittest.Deadline

// answer is the answer of a server to one request.
type answer struct {
	// messages are its replies, several for a stream.
	messages []proto.Message
	// code and text are its status; codes.OK and "" after a success.
	code codes.Code
	text string
}

// answered returns the answer for the result of a unary call.
func answered[M proto.Message](reply M, err error) answer {
	if err != nil {
		return failed(err)
	}
	return answer{messages: []proto.Message{reply}}
}

func failed(err error) answer {
	s := status.Convert(err)
	return answer{code: s.Code(), text: s.Message()}
}

// side is one of the two servers, with the connection to it.
type side struct {
	name   string
	member *harness.Member
	// restore makes the stopped member start from a backup.
	restore func(t testing.TB, m *harness.Member, file string, flags []string)

	conn  *grpc.ClientConn
	kv    pb.KVClient
	lease pb.LeaseClient
	watch pb.WatchClient
	// streams are the open watch streams by slot, or nil.
	streams [streamSlots]*stream
}

// dial connects to the server, which must be running.
func (s *side) dial(t testing.TB) {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+s.member.Client,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32), grpc.MaxCallSendMsgSize(math.MaxInt32)))
	if err != nil {
		t.Fatalf("dial %s: %v", s.name, err)
	}
	s.conn = conn
	s.kv, s.lease, s.watch = pb.NewKVClient(conn), pb.NewLeaseClient(conn), pb.NewWatchClient(conn)
}

// hangUp closes the connection and drops its streams.
func (s *side) hangUp() {
	for slot, stream := range s.streams {
		if stream != nil {
			stream.close()
			s.streams[slot] = nil
		}
	}
	_ = s.conn.Close()
}

// newEtcd makes a side with the real etcd, and does not start it.
func newEtcd(t testing.TB, name string) *side {
	return &side{name: name, member: harness.NewEtcd(t, tools), restore: restoreEtcd}
}

// newOkapi makes a side with okapi, and does not start it. In every second script the tree of znodes is separate from
// the keys.
func newOkapi(t testing.TB, seed uint64) *side {
	flags := []string{"--log-level", "info"}
	if seed%2 == 0 {
		flags = append(flags, "--tree-prefix", "")
	}
	return &side{name: "okapi", member: harness.NewCluster(t, tools, 1, flags...).Members[0], restore: restoreOkapi}
}

// start starts the server and connects to it.
func (s *side) start(t testing.TB) {
	t.Helper()
	s.member.Start()
	s.member.WaitReady()
	s.dial(t)
}

// stop kills the server.
func (s *side) stop() {
	if s.conn != nil {
		s.hangUp()
		s.conn = nil
	}
	s.member.Kill()
}

// String names the side.
func (s *side) String() string { return fmt.Sprintf("%s at %s", s.name, s.member.Client) }
