package zkfollow

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/testkit/followtest"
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
	if want := []string{"zk1:2182", "10.0.0.7:2183", "10.0.0.3:2181"}; !slices.Equal(found.ClientAddresses, want) {
		t.Errorf("clients connect at %q, want %q", found.ClientAddresses, want)
	}
}

// leadWith gives okapi a first copy from a leader that sends these server lines.
func (s *source) leadWith(servers string) {
	l := s.accept(0)
	l.snapshot(1<<32+5, "/a")
	l.commitWith(servers)
	l.ping(1<<32 + 5)
	synctest.Wait()
}

// The leader names itself 0.0.0.0. Its clients are counted where okapi is connected, and only if it answers there.
func TestWildcardInOwnLine(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
		s.leadWith("server.1=zoo1:2888:3888\nserver.3=0.0.0.0:2888:3888;0.0.0.0:2181")
		named := []string{"10.0.0.1:2888", "zk1:2888"}
		if got := f.allServers(candidates(named, f.o.listed())); !slices.Equal(got, append(named, "zoo1:3888")) {
			t.Errorf("okapi dials %q", got)
		}
		if got := candidates([]string{"zoo1:2888"}, f.o.listed()); !slices.Contains(got, "zk1:2888") {
			t.Errorf("okapi looks for a leader that the flag lacks at %q", got)
		}
		for answer, want := range map[error]error{nil: errStillRuns, syscall.ETIMEDOUT: nil} {
			prober := New(withRecords(Options{Member: a, Dial: func(_ context.Context, address string) (net.Conn, error) {
				if address != "10.0.0.3:3888" {
					return nil, syscall.ECONNREFUSED
				}
				conn, _ := net.Pipe()
				return conn, answer
			}}))
			if err := prober.checkClosed(t.Context(), f.o.following()); !errors.Is(err, want) {
				t.Errorf("the leader's election port returns %v, and the check %v", answer, err)
			}
		}
		for _, mode := range []string{"leader", "follower", ""} {
			counter := New(withRecords(Options{Member: a, Dial: func(_ context.Context, address string) (net.Conn, error) {
				if address != "10.0.0.3:2181" || mode == "" {
					return nil, syscall.ECONNREFUSED
				}
				here, there := net.Pipe()
				go func() {
					defer there.Close()
					_, _ = there.Read(make([]byte, 8))
					_, _ = there.Write([]byte("\nConnections: 2\nMode: " + mode))
				}()
				return here, nil
			}}))
			if n, err := counter.CountClients(t.Context()); (err == nil) != (mode == "leader") || err == nil && n != 1 {
				t.Errorf("with the mode %q, there are %d clients: %v", mode, n, err)
			}
		}
	})
}

// A cutover from a stopped ensemble needs a refused connection at each election port, and wherever okapi looks for a
// leader. A rehearsal names silent ones. zk9 has left the ensemble.
func TestRehearsalNamesSilentPorts(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, _ *Follower, s *source) {
		s.leadWith("server.1=zk1:2888:3888\nserver.2=zk2:2888:3888")
		for _, silent := range []string{"zk2:3888", "zk2:2888", "zk9:2888"} {
			f := New(withRecords(Options{Member: a, Servers: []string{"zk1:2888", "zk9:2888"}, Dial: func(_ context.Context, address string) (net.Conn, error) {
				switch address {
				case silent:
					return nil, syscall.ETIMEDOUT
				case "zk1:3888": // The ensemble runs.
					conn, _ := net.Pipe()
					return conn, nil
				}
				return nil, syscall.ECONNREFUSED
			}}))
			r, err := f.Rehearse(t.Context())
			if text := strings.Join(r.Warnings, "\n"); err != nil || strings.Count(text, "does not answer") != 1 || !strings.Contains(text, silent+" does not answer") {
				t.Errorf("%s is silent, and the rehearsal says %q, %v", silent, text, err)
			}
		}
	})
}
