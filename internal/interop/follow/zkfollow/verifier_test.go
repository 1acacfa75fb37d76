package zkfollow

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// verifyWith verifies the copy while play answers the connection of the comparison.
func (s *source) verifyWith(ctx context.Context, f *Follower, play func(second *sourceConn)) error {
	result := make(chan error)
	go func() { result <- f.verify(ctx) }()
	play(s.accept(0))
	return <-result
}

// sendPaths returns a play for verifyWith: a complete snapshot at copyEnd.
func sendPaths(paths ...string) func(*sourceConn) {
	return func(l *sourceConn) {
		l.snapshot(copyEnd, paths...)
		l.join(copyEnd)
		synctest.Wait()
	}
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// A comparison finds a mismatch if and only if the trees differ. The ZooKeeper has replaced some transactions of the
// copy by others. Clients write meanwhile, and either connection can be ahead.
func TestRandomComparisons(t *testing.T) {
	const first, copied, writes = 1<<32 + 1, 1<<32 + 12, 6
	for seed := range effort.Seeds(40, 5000) {
		random := rand.New(rand.NewPCG(seed, 0))
		here, forked := tree{"": {}, "/busy": {}}, copied-random.Int64N(3)
		for zxid := int64(first); zxid <= forked; zxid++ {
			here.writeRandom(random, txnHeader{zxid, 1000})
		}
		there := maps.Clone(here)
		for zxid := forked + 1; zxid <= copied; zxid++ {
			here.writeRandom(random, txnHeader{zxid, 1000})
			there.writeRandom(random, txnHeader{zxid, 1000})
		}
		var want error
		var isLower, isHigher bool
		isSame := maps.EqualFunc(here, there, func(a, b numbers) bool {
			isLower, isHigher = isLower || a.creates < b.creates, isHigher || a.creates > b.creates
			a.pzxid, a.creates = b.pzxid, b.creates
			return a == b
		})
		switch {
		case !isSame:
			want = follow.ErrMismatch
		case isLower && isHigher:
			want = errBothLack
		case isLower:
			want = errCopyLacks
		}
		write := func(l *sourceConn, from, to int64) {
			for n := from + 1; n <= to; n++ {
				p := quorum.Packet{Type: quorum.TypeInform, Data: updated(copied+n, "/busy", int32(n))}
				_, _ = l.Write(p.Append(nil)) // The comparison may have ended.
				synctest.Wait()
			}
		}
		applied, informed, fuzzy := random.Int64N(writes), random.Int64N(writes), random.Int64N(writes)
		if fuzzy > 0 {
			there["/busy"] = numbers{mzxid: copied + fuzzy, version: int32(fuzzy)}
		}
		following(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
			l := s.accept(0)
			l.sendTree(copied, here)
			_ = l.Close()
			l = s.accept(copied)
			l.join(copied)
			write(l, 0, applied)
			got := s.verifyWith(t.Context(), f, func(second *sourceConn) {
				second.snapshotWith(copied, there, there.paths()...)
				write(second, 0, informed)
				second.join(copied + fuzzy)
				write(second, informed, writes)
				write(l, applied, writes)
			})
			if !errors.Is(got, want) {
				t.Errorf("seed %d: got %v, want %v\ncopy:   %+v\nsource: %+v", seed, got, want, here, there)
			}
		})
	}
}

// A proof costs at most one snapshot, and ends with its connection.
func TestProofLastsOneConnection(t *testing.T) {
	following(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
		l := s.accept(0)
		sendPaths("/a")(l)
		wantError(t, "after the first copy", f.verify(t.Context()), nil)
		_ = l.Close()
		l = s.accept(copyEnd)
		l.join(copyEnd)
		wantError(t, "after a catch-up", f.checkVerified(), errUnverified)

		impatient, cancel := context.WithCancel(t.Context())
		defer cancel()
		wantError(t, "a canceled request", s.verifyWith(impatient, f, func(second *sourceConn) {
			cancel()
			synctest.Wait()
			sendPaths("/a")(second)
		}), errUnverified)
		wantError(t, "the next request", f.verify(t.Context()), nil)
		if len(s.conns) > 0 {
			t.Error("okapi has asked for another snapshot")
		}

		l.inform(withDigest(refusedCreate(copyEnd+1), f.o.following().Checksum()))
		l.inform(withDigest(created(copyEnd+2, "/b"), 42))
		synctest.Wait()
		wantError(t, "after a digest that differs", f.checkVerified(), errUnverified)
	})
}

// Outside of a trial, a comparison follows each catch-up. One that fails proves nothing, and is repeated later.
func TestFailedComparisonProvesNothing(t *testing.T) {
	afterTrial(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.join(copyEnd)
		second := s.accept(0)
		synctest.Wait()
		_ = second.Close()
		synctest.Wait()
		l.ping(copyEnd)
		wantError(t, "a request in the pause", f.verify(t.Context()), errUnverified)
		if len(s.conns) > 0 {
			t.Error("okapi has asked for another snapshot at once")
		}
		if err := f.Cutover.Do(t.Context(), follow.Finish, nil); err == nil || !strings.Contains(err.Error(), errUnverified.Error()) {
			t.Errorf("the cutover: %v", err)
		}
		<-s.conns // its probe
		time.Sleep(follow.RetryInterval)
		l.ping(copyEnd)
		sendPaths("/a")(s.accept(0))
		wantError(t, "after the pause", f.checkVerified(), nil)
	})
}

// A ZooKeeper that stops during the comparison leaves an unverified copy.
func TestStoppedZooKeeperNeedsProof(t *testing.T) {
	afterTrial(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.join(copyEnd)
		second := s.accept(0)
		synctest.Wait()
		s.conns <- nil // no more connections
		_, _ = l.Close(), second.Close()
		synctest.Wait()
		refusal := errUnverifiedEnd.Error()
		if r, err := f.Rehearse(t.Context()); !strings.Contains(strings.Join(r.Warnings, ""), refusal) {
			t.Errorf("the rehearsal says %q, %v", r.Warnings, err)
		}
		if err := f.Cutover.Do(t.Context(), follow.Finish, nil); err == nil || err.Error() != refusal {
			t.Errorf("the cutover: %v", err)
		}
	})
}

// The pause grows across connections, so an ensemble with many elections does not send a snapshot after each.
func TestInterruptedComparisonsSlowDown(t *testing.T) {
	afterTrial(t, func(t *testing.T, _ *followtest.Member, _ *Follower, s *source) {
		l, snapshots := s.reconnect(copyEnd), 0
		for range 60 {
			l.join(copyEnd)
			if synctest.Wait(); len(s.conns) > 0 {
				snapshots++
				defer s.accept(0).Close()
			}
			time.Sleep(time.Second)
			_ = l.Close()
			l = s.accept(copyEnd)
		}
		if _ = l.Close(); snapshots < 2 || snapshots > 7 {
			t.Errorf("%d snapshots for 60 connections", snapshots)
		}
	})
}

// Other sessions alone need no operator: okapi copies a snapshot.
func TestOtherSessionsAreCopied(t *testing.T) {
	afterTrial(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		a.Must(&command.Replay{Term: 1, Zxid: copyEnd + 1, Changes: []command.Change{{Kind: command.ChangeOpen, Owner: 7}}})
		sendAll := func(l *sourceConn) {
			l.snapshot(copyEnd+1, "/a")
			l.join(copyEnd + 1)
			synctest.Wait()
		}
		l.join(copyEnd + 1)
		synctest.Wait() // Otherwise the writer can see the result of the comparison at this ping already.
		sendAll(s.accept(0))
		wantError(t, "after the comparison", f.checkVerified(), errUnverified)
		l.ping(copyEnd + 1)
		sendAll(s.accept(0))
		wantError(t, "after the new copy", f.checkVerified(), nil)
		a.Read(func(v state.View) {
			if len(v.Sessions()) > 0 {
				t.Error("the copy still has its own session")
			}
		})
	})
}

// The servers of a healthy ZooKeeper 3.5 can have different counters. okapi never lowers its own, and goes on following.
func TestOtherCounters(t *testing.T) {
	open := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	for name, c := range map[string]struct {
		a, b       int32 // the counters in the copy; the ZooKeeper has 0
		hasSession bool
		want       error
	}{
		"lower":                 {a: -1, want: errCopyLacks},
		"lower, and a session":  {a: -1, hasSession: true, want: errCopyLacks},
		"higher":                {a: 1},
		"higher, and a session": {a: 1, hasSession: true, want: errBothLack},
		"lower and higher":      {a: -1, b: 1, want: errBothLack},
	} {
		t.Run(name, func(t *testing.T) {
			following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
				l := s.accept(0)
				sendPaths("/a", "/b")(l)
				_ = l.Close()
				l = s.accept(copyEnd)
				l.join(copyEnd)
				changes := []command.Change{
					{Kind: command.ChangeCopy, Path: "/a", Data: []byte("old"), ACL: open, Copied: &command.CopiedNumbers{Creates: c.a}},
					{Kind: command.ChangeCopy, Path: "/b", Data: []byte("old"), ACL: open, Copied: &command.CopiedNumbers{Creates: c.b}},
				}
				if c.hasSession {
					changes = append(changes, command.Change{Kind: command.ChangeOpen, Owner: 7})
				}
				a.Must(&command.Replay{Term: 1, Zxid: copyEnd + 1, Changes: changes})
				sendAll := func(l *sourceConn) {
					l.snapshot(copyEnd+1, "/a", "/b")
					l.join(copyEnd + 1)
					synctest.Wait()
				}
				wantError(t, "the comparison", s.verifyWith(t.Context(), f, sendAll), c.want)
				l.ping(copyEnd + 1)
				want := c.a
				if errors.Is(c.want, errCopyLacks) {
					sendAll(s.accept(0))
					wantError(t, "after the new copy", f.checkVerified(), nil)
					want = 0
				}
				if synctest.Wait(); len(s.conns) > 0 {
					t.Error("okapi has connected again")
				}
				wantVerdict(t, f, nil)
				a.Read(func(v state.View) {
					if z, _ := v.ZnodeAt("/a"); z.Creates != want {
						t.Errorf("the counter is %d, want %d", z.Creates, want)
					}
				})
				if c.want == nil {
					r, err := f.Rehearse(t.Context())
					if !strings.Contains(strings.Join(r.Warnings, ""), "/a has a higher sequence counter in okapi") {
						t.Errorf("the rehearsal says %q, %v", r.Warnings, err)
					}
				}
			})
		})
	}
}

// If something refuses the second connection, okapi does not try it at each ping.
func TestRefusedComparisonsSlowDown(t *testing.T) {
	afterTrial(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		var dials atomic.Int32
		l.commit()
		synctest.Wait()
		f.o.Dial = func(context.Context, string) (net.Conn, error) {
			dials.Add(1)
			return nil, syscall.ECONNRESET
		}
		for range 60 {
			l.ping(copyEnd)
			time.Sleep(time.Second)
		}
		if n := dials.Load(); n < 2 || n > 7 {
			t.Errorf("%d connections for 60 pings", n)
		}
	})
}

// A comparison that lacks disk space has cost the ZooKeeper nothing. It begins as soon as there is some.
func TestComparisonWaitsForSpace(t *testing.T) {
	afterTrial(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
		var free atomic.Int64
		free.Store(1 << 30)
		synctest.Wait()
		f.o.Free = free.Load
		l := s.reconnect(copyEnd)
		l.commit()
		synctest.Wait()
		free.Store(1)
		for range 5 {
			l.ping(copyEnd)
			time.Sleep(time.Second)
		}
		if err := f.verify(t.Context()); !strings.Contains(fmt.Sprint(err), "free some space") {
			t.Errorf("without space: %v", err)
		}
		free.Store(1 << 30)
		wantError(t, "with space", s.verifyWith(t.Context(), f, sendPaths("/a")), nil)
	})
}

// After a mismatch, no snapshot overwrites the copy until the operator allows it.
func TestMismatchKeepsCopy(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.join(copyEnd)
		mismatch := s.verifyWith(t.Context(), f, sendPaths())
		wantError(t, "the comparison", mismatch, follow.ErrMismatch)
		wantVerdict(t, f, nil)
		_ = l.Close()
		sendPaths()(s.accept(copyEnd))
		a.Want(t, "after a snapshot", unchanged)
		wantVerdict(t, f, mismatch)

		wantError(t, "resume", resume(t, f), nil)
		l = s.accept(0)
		l.snapshot(copyEnd - 1)
		l.join(3 << 32)
		wantVerdict(t, f, errOtherHistory)
		wantError(t, "resume", resume(t, f), nil)
		sendPaths()(s.accept(copyEnd))
		a.Want(t, "after a resume for another verdict", unchanged)

		wantError(t, "resume", resume(t, f), nil)
		sendPaths("/a", "/missed")(s.accept(0))
		a.Want(t, "after a resume for the mismatch", "/a=old /missed=old at 0x200000005")
		wantError(t, "after the new copy", f.checkVerified(), nil)
	})
}

func TestComparedFields(t *testing.T) {
	open := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	const stats, other = "/zookeeper/quota/zookeeper_stats", "/a has another value, ACL or stat"
	for name, c := range map[string]struct {
		change func(*command.Change)
		want   string
	}{
		"value":       {func(c *command.Change) { c.Data = nil }, other},
		"ACL":         {func(c *command.Change) { c.ACL = []command.ACL{{Perms: command.PermAll, Scheme: "sasl", ID: "app"}} }, other},
		"container":   {func(c *command.Change) { c.Owner = -1 << 63 }, other},
		"quota":       {func(c *command.Change) { c.Path = "/zookeeper/quota/a" }, "/zookeeper/quota/a is only in okapi"},
		"pzxid":       {func(c *command.Change) { c.Copied.Pzxid++ }, ""},
		"quota usage": {func(c *command.Change) { c.Path, c.Data = stats, nil }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
				l := s.accept(0)
				sendPaths("/a", stats)(l)
				_ = l.Close()
				s.accept(copyEnd).join(copyEnd)
				one := command.Change{Kind: command.ChangeCopy, Path: "/a", Data: []byte("old"), ACL: open, Copied: &command.CopiedNumbers{}}
				c.change(&one)
				a.Must(&command.Replay{Term: 1, Zxid: copyEnd + 1, Changes: []command.Change{one}})
				err := s.verifyWith(t.Context(), f, func(second *sourceConn) {
					second.snapshot(copyEnd+1, "/a", stats)
					second.join(copyEnd + 1)
				})
				if got := f.o.Records.Load().Mismatch.Differences; got != c.want || (err == nil) != (got == "") {
					t.Errorf("got %q and the error %v, want %q", got, err, c.want)
				}
			})
		})
	}
}
