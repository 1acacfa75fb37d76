package zkfollow

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

const notServing = "This ZooKeeper instance is not currently serving requests\n"

// report lets the server answer with a zxid.
func (s *single) report(zxid int64) {
	s.answer.Store(fmt.Sprintf("Zookeeper version: 3.9.3\nConnections: 1\nZxid: %#x\nMode: standalone\n", zxid))
}

// TestCutoverReadsFilesAgain: a network file system can report an old time for a directory, and so hide a new log.
func TestCutoverReadsFilesAgain(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		changed := time.Now()
		s.follow(a, func(f *Follower) {
			time.Sleep(5*time.Second + 510*time.Millisecond) // between two listings
			s.answer.Store("")
			s.log(6, created(6, "/f"))
			if err := os.Chtimes(filepath.Join(s.folder, "version-2"), time.Time{}, changed); err != nil {
				t.Error(err)
			}
			if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); err == nil || !strings.Contains(err.Error(), "log.6") {
				t.Errorf("the cutover returns %v, with %s", err, a.Tree())
			}
			s.want(a, "after the refusal", "/a=old /e=new /f=new at 0x6")
			if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); err != nil {
				t.Error(err)
			}
		})
	})
}

// TestServerBehindItsFiles: okapi pauses, and checks the next change. After a stalled disk, that change fits. The
// AdminServer's restore continues the same log with another tree.
func TestServerBehindItsFiles(t *testing.T) {
	for offset, want := range []error{nil, errOtherHistory} {
		playSingle(t, func(a *followtest.Member, s *single) {
			s.follow(a, func(f *Follower) {
				s.want(a, "at first", "/a=old /e=new at 0x5")
				s.log(5, withDigest(refusedCreate(6), f.o.following().Checksum()))
				s.report(4)
				if time.Sleep(2 * reachInterval); f.Status().Problem != errServerBehind.Error() {
					t.Errorf("the status is %+v", f.Status())
				}
				s.log(5, withDigest(refusedCreate(7), f.o.following().Checksum()+int64(offset)))
				s.report(7)
				time.Sleep(2 * reachInterval)
				if wantVerdict(t, f, want); (f.copiedZxid() == 7) != (want == nil) || (f.Status().Problem == "") != (want == nil) {
					t.Errorf("the copy is %s, and the status %+v. Want the verdict %v", a.Tree(), f.Status(), want)
				}
			})
		})
	}
}

// TestCutoverFromDamagedLog: zeros look like the end of a log, but transactions follow them.
func TestCutoverFromDamagedLog(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.write("log.5", make([]byte, 32))
		s.log(5, created(7, "/g"))
		s.follow(a, func(f *Follower) {
			s.want(a, "at first", "/a=old /e=new at 0x5")
			s.answer.Store("")
			if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); err == nil || !strings.Contains(err.Error(), "damaged") {
				t.Errorf("the cutover returns %v", err)
			}
		})
	})
}

// Neither a missing name nor a silent address proves that the server has stopped.
func TestCutoverFromUnreachableServer(t *testing.T) {
	for failure, isRefused := range map[error]bool{syscall.ECONNREFUSED: false, errGone: true, os.ErrDeadlineExceeded: true} {
		playSingle(t, func(a *followtest.Member, s *single) {
			s.follow(a, func(f *Follower) {
				s.want(a, "at first", "/a=old /e=new at 0x5")
				s.unreachable.Store(&failure)
				s.answer.Store("")
				if r, err := f.Rehearse(s.t.Context()); err != nil || strings.Contains(fmt.Sprint(r), "must refuse connections") != isRefused {
					t.Errorf("%v: the rehearsal is %+v, %v", failure, r, err)
				}
				if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); (err != nil) != isRefused {
					t.Errorf("%v: the cutover returns %v", failure, err)
				}
			})
		})
	}
}

// TestSilentServer: okapi asks a server again that has told no zxid, and a rehearsal warns of its silence. What it has
// reported counts until Resume.
func TestSilentServer(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.answer.Store("\n")
		s.follow(a, func(f *Follower) {
			time.Sleep(time.Second)
			s.report(6)
			time.Sleep(3 * reachInterval)
			s.answer.Store("\n")
			if r, _ := f.Rehearse(s.t.Context()); !strings.Contains(fmt.Sprint(r), "until okapi has zxid 0x6") || !strings.Contains(fmt.Sprint(r), "answer srvr") {
				t.Errorf("the rehearsal is %+v", r)
			}
			s.report(5)
			err := resume(s.t, f)
			time.Sleep(2 * follow.HopelessInterval)
			s.answer.Store("")
			if err := errors.Join(err, f.Cutover.Do(s.t.Context(), follow.Finish, nil)); err != nil {
				t.Errorf("after Resume: %v", err)
			}
		})
	})
}

// TestSnapshotWithOtherDigest: the copy of such a snapshot is not called equal until a digest has matched.
func TestSnapshotWithOtherDigest(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.log(5, withDigest(created(6, "/f"), 42))
		s.follow(a, func(f *Follower) {
			for zxid, want := range []bool{true, false} {
				time.Sleep(follow.HopelessInterval)
				r, err := f.Rehearse(s.t.Context())
				if got := strings.Contains(fmt.Sprint(r), "since zxid 0x6"); got != want || err != nil {
					t.Errorf("the rehearsal is %+v, %v. Want a warning: %v", r, err, want)
				}
				s.log(5, withDigest(refusedCreate(7+int64(zxid)), f.o.following().Checksum()))
			}
		})
	})
}

// TestReusedZxids: the server writes in another directory, and comes back. Its old log then gets the same zxids. The
// next leader knows that too, and so does one that has another name for the old directory.
func TestReusedZxids(t *testing.T) {
	for name, away := range map[string]func(*single, *Follower){
		"for long": func(*single, *Follower) { time.Sleep(2 * fileDelayMax) },
		"for a moment": func(s *single, f *Follower) {
			s.report(5)
			_, _ = f.CountClients(s.t.Context())
			time.Sleep(time.Second)
		},
		"until a cutover": func(s *single, f *Follower) { _ = s.stopAndFinish(f) },
	} {
		playSingle(t, func(a *followtest.Member, s *single) {
			s.follow(a, func(f *Follower) {
				s.want(a, name, "/a=old /e=new at 0x5")
				s.report(6)
				_, _ = f.CountClients(s.t.Context())
				away(s, f)
			})
			s.report(5)
			s.move()
			s.follow(a, func(*Follower) {
				time.Sleep(time.Second)
				s.log(6, created(6, "/other"))
				s.want(a, name, "/a=old /e=new /other=new at 0x6")
			})
			s.move()
			s.follow(a, func(f *Follower) {
				for _, isResumed := range []bool{false, true} {
					s.report(6)
					time.Sleep(2 * reachInterval)
					if err := errors.Join(s.stopAndFinish(f), resume(s.t, f)); (err == nil) != isResumed {
						t.Errorf("away %s, resumed %v: the cutover returns %v", name, isResumed, err)
					}
				}
			})
		})
	}
}

// TestUnloggedEnds: Resume gives up no transactions when it clears a verdict. The directory that has them ends the
// refusal.
func TestUnloggedEnds(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.report(6)
		s.follow(a, func(f *Follower) {
			time.Sleep(2 * fileDelayMax)
			f.o.Records.Reject(s.t.Context(), errOtherHistory)
			s.report(5)
			err := resume(s.t, f)
			time.Sleep(2 * reachInterval)
			if refusal := s.stopAndFinish(f); err != nil || !strings.Contains(fmt.Sprint(refusal), errOtherFolder.Error()) {
				t.Errorf("Resume returns %v, and the cutover %v", err, refusal)
			}
		})
		s.move()
		s.log(6, created(6, "/f"))
		s.report(6)
		s.follow(a, func(f *Follower) {
			s.want(a, "in the new directory", "/a=old /e=new /f=new at 0x6")
			if err := s.stopAndFinish(f); err != nil {
				t.Error(err)
			}
		})
	})
}

// TestOtherDirectoryIsStored: okapi remembers that the server has run elsewhere, also if it copied nothing then.
func TestOtherDirectoryIsStored(t *testing.T) {
	for name, away := range map[string]func(*single){
		"on an empty directory": func(s *single) { s.report(1); time.Sleep(2 * reachInterval) },
		"with the old one unmounted": func(s *single) {
			defer (&fileEvents{single: s}).unmount()()
			time.Sleep(5 * time.Second)
			s.report(6)
			time.Sleep(4 * reachInterval)
		},
	} {
		playSingle(t, func(a *followtest.Member, s *single) {
			s.follow(a, func(*Follower) {
				s.want(a, name, "/a=old /e=new at 0x5")
				away(s)
			})
			s.log(6, created(6, "/other"))
			s.report(6)
			link := filepath.Join(s.t.TempDir(), "link")
			if err := os.Symlink(s.folder, link); err != nil {
				s.t.Fatal(err)
			}
			s.folder = link
			s.follow(a, func(f *Follower) {
				s.want(a, name, "/a=old /e=new /other=new at 0x6")
				if err := s.stopAndFinish(f); !strings.Contains(fmt.Sprint(err), errWroteElsewhere.Error()) {
					t.Errorf("%s: the cutover returns %v", name, err)
				}
			})
			asEnsemble := New(withRecords(Options{Servers: []string{"zk1:2888"}, Member: a}))
			if _, err := asEnsemble.Rehearse(s.t.Context()); !errors.Is(err, errServerRanAlone) {
				t.Errorf("%s: the rehearsal for an ensemble returns %v", name, err)
			}
		})
	}
}

// TestLogOfStoppedServer: only a client's write there is a verdict, not what the server has got from okapi.
func TestLogOfStoppedServer(t *testing.T) {
	for _, isFromOkapi := range []bool{false, true} {
		playSingle(t, func(a *followtest.Member, s *single) {
			s.follow(a, func(f *Follower) {
				s.want(a, "at first", "/a=old /e=new at 0x5")
				if err := s.stopAndFinish(f); err != nil {
					t.Error(err)
				}
			})
			s.log(6, refusedCreate(6))
			s.follow(a, func(f *Follower) {
				time.Sleep(time.Second)
				zxid := int64(7)
				if isFromOkapi {
					zxid = f.o.following().FirstOwnEpoch()<<32 + 1
				}
				s.log(zxid, created(zxid, "/late"))
				time.Sleep(3 * follow.ReplacedInterval)
				if err := f.o.Records.Rejection(); (err == nil) != isFromOkapi {
					t.Errorf("after a write with zxid %#x, the verdict is %v", zxid, err)
				}
			})
		})
	}
}

// move gives the server's directory a new name.
func (s *single) move() {
	moved := filepath.Join(s.t.TempDir(), "moved")
	if err := os.Rename(s.folder, moved); err != nil {
		s.t.Fatal(err)
	}
	s.folder = moved
}

func (s *single) stopAndFinish(f *Follower) error {
	s.answer.Store("")
	return f.Cutover.Do(s.t.Context(), follow.Finish, nil)
}

func resume(t *testing.T, f *Follower) error {
	_, err := f.Resume(t.Context())
	return err
}
