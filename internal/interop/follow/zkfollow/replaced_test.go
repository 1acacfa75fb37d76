package zkfollow

import (
	"context"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// closingConn leads to a server that takes each request, and closes the connection.
type closingConn struct{ net.Conn }

func (closingConn) Write(b []byte) (int, error) { return len(b), nil }
func (closingConn) Read([]byte) (int, error)    { return 0, io.EOF }

// A server that closes the connection may be a ZooKeeper 3.4 that starts. Only one that keeps doing so is left alone.
func TestReplacedIsCheckedLessOftenWhileItCloses(t *testing.T) {
	dial := func(context.Context, string) (net.Conn, error) {
		conn, _ := net.Pipe()
		return closingConn{conn}, nil
	}
	member := followtest.NewMember()
	f := New(Options{Member: member, Dial: dial, Records: follow.NewRecords(member, command.SourceZooKeeper, 1, follow.Flags{})})
	check := func() time.Duration {
		f.findReplaced(t.Context(), &state.Following{Servers: []string{"127.0.0.1:2888"}})
		return time.Until(f.checkedAt)
	}
	if pause := check(); pause > follow.ReplacedInterval {
		t.Errorf("one closed connection delays the next check by %v", pause)
	}
	for range 20 {
		check()
	}
	if pause := check(); pause < notLeaderPauseMax/2 || pause > notLeaderPauseMax {
		t.Errorf("many closed connections delay it by %v", pause)
	}
}

// A leader answers at the client port. It is the replaced one only if its quorum port is open too.
func TestLeaderAtClientPortMayBeUnrelated(t *testing.T) {
	for isOpen, want := range map[bool]string{true: "127.0.0.1:2181", false: ""} {
		dial := func(_ context.Context, address string) (net.Conn, error) {
			conn, server := net.Pipe()
			switch {
			case address == "127.0.0.1:2181":
				go func() {
					_, _ = server.Read(make([]byte, len("srvr\n")))
					_, _ = io.WriteString(server, "Zookeeper version: 3.9\nZxid: 0x100000000\nMode: leader\n")
					_ = server.Close()
				}()
				return conn, nil
			case isOpen:
				return closingConn{conn}, nil
			}
			return nil, syscall.ECONNREFUSED
		}
		member := followtest.NewMember()
		f := New(Options{Member: member, Dial: dial, Records: follow.NewRecords(member, command.SourceZooKeeper, 1, follow.Flags{})})
		if err := f.o.Records.Set(t.Context(), func(r *follow.Record) { r.Ensemble = "server.1=127.0.0.1:2888:3888:participant" }); err != nil {
			t.Fatal(err)
		}
		if got, _ := f.findReplaced(t.Context(), &state.Following{Servers: []string{"127.0.0.1:2888"}}); got != want {
			t.Errorf("the quorum port is open: %t, and okapi finds %q, want %q", isOpen, got, want)
		}
	}
}

// The copy ends in epoch 3, and the leader of the cutover had epoch 5 without a transaction.
func TestIsFork(t *testing.T) {
	const replacedAt = 3<<32 | 7
	member := followtest.NewMember()
	f := New(Options{Member: member, Records: follow.NewRecords(member, command.SourceZooKeeper, 1, follow.Flags{})})
	member.Must(&command.Follow{Phase: command.Copying, Term: 1, Servers: []string{"zk:2888"}})
	member.Must(&command.Follow{Phase: command.Following, Term: 1, Servers: []string{"zk:2888"}, Zxid: replacedAt})
	if err := f.o.Records.Set(t.Context(), func(r *follow.Record) { r.LastEpoch = 5 }); err != nil || f.IsFork(replacedAt+1) {
		t.Fatalf("a copy that lags has a fork, or: %v", err)
	}
	member.Must(&command.Follow{Phase: command.NotFollowing, Term: 1})
	own := f.o.following().FirstOwnEpoch() << 32
	for zxid, want := range map[int64]bool{
		0: false, replacedAt: false, 4 << 32: false, 5 << 32: false, own: false, own + 1: false,
		replacedAt + 1: true, 5<<32 | 1: true, 6 << 32: true,
	} {
		if got := f.IsFork(zxid); got != want {
			t.Errorf("%#x is a fork: %t", zxid, got)
		}
	}
}
