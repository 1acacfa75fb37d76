package zkfollow

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// TestCheckServers: the leader says where clients connect, and which numbers the servers have.
func TestCheckServers(t *testing.T) {
	s := &source{t: t, conns: make(chan net.Conn, 1)}
	go func() {
		l := s.accept(newestZxid)
		l.send(quorum.TypeTruncate, 1<<32, nil)
		l.send(quorum.TypeNewLeader, 1<<32, []byte("server.1=zk1:2888:3888:participant;0.0.0.0:2182\nserver.70=[::1]:2888:3888;10.0.0.7:2183\nserver.3=0.0.0.0:2888:3888\nversion=0"))
		l.skip(4 + 8 + 4 + 4)
	}()
	lost := errors.New("no route")
	found := CheckServers(t.Context(), &Options{Servers: []string{"zk1:2888", "zk2:2888", "zk3:2888"}, Dial: func(ctx context.Context, address string) (net.Conn, error) {
		switch address {
		case "zk1:2888":
			return nil, syscall.ECONNREFUSED
		case "zk2:2888":
			return nil, lost
		}
		return s.dial(ctx, address)
	}})
	if found.Leader != "zk3:2888" || len(found.Problems) != 1 || !errors.Is(found.Problems["zk2:2888"], lost) || !slices.Equal(found.TakenNumbers, []int64{70}) {
		t.Errorf("%+v", found)
	}
	if want := []string{"zk1:2182", "10.0.0.7:2183", "zk3:2181"}; !slices.Equal(found.ClientAddresses, want) {
		t.Errorf("clients connect at %q, want %q", found.ClientAddresses, want)
	}
}

func TestResolveWildcard(t *testing.T) {
	for _, c := range []struct{ lines, sender, want string }{
		{"server.1=0.0.0.0:2888:3888;0.0.0.0:2181", "zk1:12888", "server.1=zk1:2888:3888;0.0.0.0:2181"},
		{"server.1=a:1:2|[0:0:0:0:0:0:0:0]:3:4", "[fd00::1]:3", "server.1=a:1:2|[fd00::1]:3:4"},
		{"server.1=10.0.0.0:1:2\nserver.2=[::1]:3:4", "zk1:1", "server.1=10.0.0.0:1:2\nserver.2=[::1]:3:4"},
	} {
		if got := resolveWildcard(c.lines, c.sender); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// A cutover from a stopped ensemble needs a refused connection at each election port. A rehearsal names the silent ones.
func TestRehearsalNamesSilentPorts(t *testing.T) {
	f := New(Options{Dial: func(_ context.Context, address string) (net.Conn, error) {
		if address == "zk2:3888" {
			return nil, syscall.ETIMEDOUT
		}
		return nil, syscall.ECONNREFUSED
	}})
	r := f.rehearse(t.Context(), parseServers("server.1=zk1:2888:3888\nserver.2=zk2:2888:3888"))
	if len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], "zk2:3888 does not answer") {
		t.Errorf("the warnings are %q", r.Warnings)
	}
}
