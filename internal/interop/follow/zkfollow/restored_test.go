package zkfollow

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// copyEnd is the zxid at which these tests copy /a. unchanged is that copy.
const (
	copyEnd   = 2<<32 + 5
	unchanged = "/a=old at 0x200000005"
)

// reconnect copies /a at a zxid, and returns the next connection.
func (s *source) reconnect(zxid int64) *sourceConn {
	l := s.accept(0)
	l.snapshot(zxid, "/a")
	l.join(zxid)
	synctest.Wait()
	_ = l.Close()
	return s.accept(zxid)
}

// inform sends a transaction.
func (l *sourceConn) inform(transaction []byte) { l.send(quorum.TypeInform, 0, transaction) }

// commit ends the handshake without a ping, as a leader with a quorum does.
func (l *sourceConn) commit() { l.commitWith("") }

// commitWith is commit for a leader that names these server lines.
func (l *sourceConn) commitWith(servers string) {
	l.send(quorum.TypeNewLeader, 0, []byte(servers))
	l.skip(4 + 8 + 4 + 4)
	l.send(quorum.TypeUpToDate, 0, nil)
}

// withDigest adds a digest to a transaction.
func withDigest(transaction []byte, digest int64) []byte {
	const version = 2
	return jute.AppendInt64(jute.AppendInt32(transaction, version), digest)
}

// refusedCreate is the transaction of a create that has got NodeExists.
func refusedCreate(zxid int64) []byte {
	const nodeExists = -110
	b := jute.AppendInt64(jute.AppendInt64(jute.AppendInt32(jute.AppendInt64(nil, 7), 1), zxid), 1000)
	return jute.AppendInt32(jute.AppendInt32(b, int32(jute.OpError)), nodeExists)
}

func wantVerdict(t *testing.T, f *Follower, want error) {
	t.Helper()
	synctest.Wait()
	if got := f.o.Records.Rejection(); (got == nil) != (want == nil) || got != nil && got.Error() != want.Error() {
		t.Errorf("the verdict is %v, want %v", got, want)
	}
}

// A restored ZooKeeper has used the zxids of the copy again. Its change fits the tree, but its digest differs.
func TestFirstChangeIsCheckedBeforeItIsCopied(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.inform(withDigest(created(copyEnd+1, "/foreign"), 42))
		l.commit()
		a.Want(t, "after a change of another history", unchanged)
		wantVerdict(t, f, errOtherHistory)

		if err := resume(t, f); err != nil {
			t.Error(err)
			return
		}
		l = s.accept(copyEnd)
		l.inform(created(copyEnd+1, "/b"))
		l.commit()
		a.Want(t, "with the correct data", "/a=old /b=new at 0x200000006")
	})
}

// ZooKeeper 3.4 allows some control characters in names. okapi cannot copy them, but they show no restore.
func TestInvalidNameIsNoRestore(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.inform(created(copyEnd+1, "/a\x1fb"))
		l.commit()
		a.Want(t, "after an invalid name", unchanged)
		wantVerdict(t, f, nil)
	})
}

func TestRefusedRequestIsNotTheFirstChange(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.inform(refusedCreate(copyEnd + 1))
		l.inform(withDigest(created(copyEnd+2, "/foreign"), 42))
		l.commit()
		a.Want(t, "after a change of another history", "/a=old at 0x200000006")
		wantVerdict(t, f, errOtherHistory)
	})
}

// Without digests, only a change that does not fit shows a restore. It must not start a new copy.
func TestRestoreWithoutDigests(t *testing.T) {
	following(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.inform(created(copyEnd+1, "/foreign"))
		l.inform(created(copyEnd+2, "/unknown/child"))
		l.join(copyEnd + 2)
		wantVerdict(t, f, follow.ErrForeignChange)
	})
}

// After the catch-up, a change that does not fit is a fault of the copy, which is made again.
func TestMisfitAfterIdleConnection(t *testing.T) {
	following(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.join(copyEnd)
		l.inform(created(copyEnd+1, "/b"))
		l.inform(created(copyEnd+2, "/unknown/child"))
		l.ping(copyEnd + 2)
		wantVerdict(t, f, nil)
	})
}

func TestFirstDigestIsCheckedAfterAChange(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.inform(created(copyEnd+1, "/b"))
		l.inform(withDigest(created(copyEnd+2, "/foreign"), 42))
		l.commit()
		a.Want(t, "after a digest of another history", "/a=old /b=new at 0x200000006")
		wantVerdict(t, f, follow.ErrForeignChange)
	})
}

func TestObserverMasterPingsWithZero(t *testing.T) {
	following(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.join(0)
		for range deposedPings {
			l.ping(0)
		}
		wantVerdict(t, f, nil)
	})
}

// The server begins a new epoch while okapi reads its files. A backup may have overwritten the log.
func TestNewEpochInFiles(t *testing.T) {
	for name, want := range map[string]error{"healthy": nil, "restored in place": errOtherHistory} {
		t.Run(name, func(t *testing.T) {
			playSingle(t, func(a *followtest.Member, s *single) {
				name := filepath.Join(s.folder, "version-2", "log.5")
				backup, err := os.ReadFile(name)
				s.log(5, created(6, "/precious"))
				s.follow(a, func(f *Follower) {
					s.want(a, "at first", "/a=old /e=new /precious=new at 0x6")
					tree := "/a=old /e=new /later=new /precious=new at 0x100000001"
					if want != nil {
						tree, err = "/a=old /e=new /precious=new at 0x6", errors.Join(err, os.WriteFile(name, backup, 0o600))
					}
					if err != nil {
						s.t.Error(err)
					}
					s.log(1<<32+1, created(1<<32+1, "/later"))
					time.Sleep(2 * follow.RetryInterval)
					s.want(a, "in the new epoch", tree)
					wantVerdict(s.t, f, want)
				})
			})
		})
	}
}

// A ZooKeeper whose digests never match is copied again, and not rejected. A digest counts again once one has matched.
func TestDigestThatNeverMatched(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
		l := s.accept(0)
		l.snapshot(copyEnd, "/a")
		l.join(copyEnd)
		l.inform(withDigest(refusedCreate(copyEnd+1), 42))
		l.ping(copyEnd + 1)
		l = s.reconnect(copyEnd + 1)
		l.inform(withDigest(created(copyEnd+2, "/c"), 43))
		l.commit()
		a.Want(t, "after another mismatch", "/a=old /c=new at 0x200000007")
		wantVerdict(t, f, nil)
		_ = l.Close()

		l = s.accept(copyEnd + 2)
		l.inform(withDigest(refusedCreate(copyEnd+3), f.o.following().Checksum()))
		l.commit()
		synctest.Wait()
		_ = l.Close()
		l = s.accept(copyEnd + 3)
		l.inform(withDigest(created(copyEnd+4, "/foreign"), 44))
		l.commit()
		wantVerdict(t, f, errOtherHistory)
	})
}

// The backup has the same znodes and a lower epoch, so all its later transactions would look old.
func TestLowerEpochIsRejected(t *testing.T) {
	following(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(3 << 32)
		l.snapshot(1<<32+5, "/a")
		l.join(2 << 32)
		for range deposedPings - 1 {
			wantVerdict(t, f, nil)
			l.ping(2 << 32)
		}
		wantVerdict(t, f, errOtherHistory)
	})
}

func TestLeaderThatTruncates(t *testing.T) {
	for name, c := range map[string]struct {
		pinged int64
		want   error
	}{
		"busy":                  {copyEnd + 1, nil},
		"deposed":               {1<<32 + 9, nil},
		"restored":              {copyEnd - 1, errOtherHistory},
		"restored, later epoch": {3<<32 + 9, errOtherHistory},
	} {
		t.Run(name, func(t *testing.T) {
			following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
				l := s.reconnect(copyEnd)
				l.send(quorum.TypeTruncate, 1<<32+3, nil)
				l.inform(created(copyEnd+1, "/b"))
				l.join(c.pinged)
				_ = l.Close()
				wantVerdict(t, f, c.want)
				a.Want(t, "after the connection", unchanged)
				if f.sawEnd {
					t.Error("the end of that leader counts as the end of the ZooKeeper")
				}
			})
		})
	}
}

// A new leader sends its log, and fails before it has a quorum.
func TestNothingIsCopiedWithoutQuorum(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, _ *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.inform(created(copyEnd+1, "/uncommitted"))
		l.send(quorum.TypeNewLeader, 3<<32, nil)
		l.skip(4 + 8 + 4 + 4)
		_ = l.Close()
		a.Want(t, "after the leader has failed", unchanged)
	})
}

// The next leader of okapi has copied beyond the snapshot that this member has got.
func TestDeposedMemberRejectsNothing(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
		l := s.accept(0)
		l.snapshot(copyEnd, "/a")
		l.join(copyEnd + 1)
		synctest.Wait()
		newer := command.Change{Kind: command.ChangeCopy, Path: "/a", Copied: &command.CopiedNumbers{Mzxid: copyEnd + 2, Version: 1}}
		a.Lock()
		a.Index++
		a.Machine.Apply(&state.Entry{Index: a.Index, Term: 2, Batch: command.Batch{Proposals: []command.Proposal{
			{Command: &command.Follow{Phase: command.Copying, Term: 2}},
			{Command: &command.Replay{Changes: []command.Change{newer}, Term: 2}},
		}}}, new(state.Output), nil)
		a.Unlock()
		l.inform(created(copyEnd+1, "/b"))
		if synctest.Wait(); f.Status().Problem != follow.ErrNotLeading.Error() {
			t.Errorf("the status is %+v", f.Status())
		}
	})
}

// ZooKeeper 3.4 tells a copy at the start of an epoch to truncate.
func TestTruncateAtStartOfEpoch(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
		l := s.reconnect(2 << 32)
		l.send(quorum.TypeTruncate, 1<<32+5, nil)
		l.commit()
		l = s.accept(0)
		l.snapshot(3<<32, "/a")
		l.join(3 << 32)
		a.Want(t, "with the next leader", "/a=old at 0x300000000")
		wantVerdict(t, f, nil)
		_ = l.Close()
		_ = s.accept(3 << 32).Close()
	})
}

// okapi connects and forwards to the servers that it has stored, so those of another ensemble must not be stored.
func TestServersOfRejectedEnsemble(t *testing.T) {
	const ours, theirs = "server.1=zk1:2888:3888", "server.1=other:2888:3888"
	for name, c := range map[string]struct {
		sync func(l *sourceConn)
		want string
	}{
		"same history":   {func(*sourceConn) {}, theirs},
		"older snapshot": {func(l *sourceConn) { l.snapshot(copyEnd-1, "/a") }, ours},
	} {
		t.Run(name, func(t *testing.T) {
			following(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
				join := func(l *sourceConn, lines string, zxid int64) {
					l.commitWith(lines)
					l.ping(zxid)
					synctest.Wait()
					_ = l.Close()
				}
				l := s.accept(0)
				l.snapshot(copyEnd, "/a")
				join(l, ours, copyEnd)
				l = s.accept(copyEnd)
				c.sync(l)
				join(l, theirs, copyEnd-1)
				if got := f.o.Records.Load().Ensemble; got != c.want {
					t.Errorf("okapi has stored %q, want %q", got, c.want)
				}
			})
		})
	}
}
