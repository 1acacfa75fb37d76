package zkfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/adler32"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// single is a ZooKeeper of one server that a test plays: its files, and its port for clients.
type single struct {
	t      *testing.T
	folder string
	// answer is what it says to srvr, a string. It is empty while it does not run.
	answer atomic.Value
	// unreachable is the error of a connection while it does not run, in place of a refusal.
	unreachable atomic.Pointer[error]
	// later are the nodes that were created after /e. They have the zxid of the snapshot in which they are.
	later []string
}

func (s *single) dial(context.Context, string) (net.Conn, error) {
	answer := s.answer.Load().(string)
	if answer == "" {
		return nil, *cmp.Or(s.unreachable.Load(), new(error(syscall.ECONNREFUSED)))
	}
	here, there := net.Pipe()
	go func() {
		defer there.Close()
		_, _ = io.ReadFull(there, make([]byte, 4)) // Errors show at the other end.
		_, _ = io.WriteString(there, answer)
	}()
	return here, nil
}

func (s *single) write(name string, b []byte) {
	s.t.Helper()
	name = filepath.Join(s.folder, "version-2", name)
	_, missing := os.Stat(name)
	f, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = f.Write(b)
		err = errors.Join(err, f.Close())
	}
	if err == nil && missing != nil { // Tail compares the directory's time with the simulated clock.
		err = os.Chtimes(filepath.Dir(name), time.Time{}, time.Now())
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// snapshot writes a snapshot with nodes whose numbers are all 0, except for those in later.
func (s *single) snapshot(zxid int64, paths ...string) {
	stats := tree{}
	for _, path := range s.later {
		stats[path] = numbers{czxid: zxid}
		stats[""] = numbers{pzxid: zxid, creates: 1 + int32(len(s.later))}
	}
	s.snapshotWith(zxid, stats, paths...)
}

// snapshotWith writes a snapshot with these stats.
func (s *single) snapshotWith(zxid int64, stats tree, paths ...string) {
	b := slices.Concat([]byte("ZKSN"), make([]byte, 12), encodeSnapshot(stats, paths))
	s.write(fmt.Sprintf("snapshot.%x", zxid), jute.AppendString(jute.AppendInt64(b, int64(adler32.Checksum(b))), "/"))
}

// log appends transactions to a log.
func (s *single) log(first int64, transactions ...[]byte) {
	name := fmt.Sprintf("log.%x", first)
	var b []byte
	if _, err := os.Stat(filepath.Join(s.folder, "version-2", name)); err != nil {
		b = append([]byte("ZKLG"), make([]byte, 12)...)
	}
	for _, one := range transactions {
		b = jute.AppendBytes(jute.AppendInt64(b, int64(adler32.Checksum(one))), one)
		b = append(b, 'B')
	}
	s.write(name, b)
}

// follow runs a Follower of the server while a test plays.
func (s *single) follow(a *followtest.Member, play func(f *Follower)) {
	f := New(withRecords(Options{Servers: []string{s.folder}, Folder: s.t.TempDir(), Member: a, Log: slog.New(slog.DiscardHandler), Dial: s.dial, LookUp: noNames}))
	ctx, stop := context.WithCancel(s.t.Context())
	ended := make(chan error)
	go func() { ended <- f.Run(ctx) }()
	play(f)
	stop()
	if err := <-ended; err != nil {
		s.t.Error(err)
	}
}

func (s *single) want(a *followtest.Member, what, want string) {
	s.t.Helper()
	time.Sleep(2 * filePingInterval)
	a.Want(s.t, what, want)
}

func playSingle(t *testing.T, play func(a *followtest.Member, s *single)) {
	synctest.Test(t, func(t *testing.T) {
		s := &single{t: t, folder: t.TempDir()}
		s.answer.Store("Zookeeper version: 3.9.3\nConnections: 3\nZxid: 0x5\n")
		if err := os.Mkdir(filepath.Join(s.folder, "version-2"), 0o700); err != nil {
			t.Fatal(err)
		}
		s.snapshot(4, "/a")
		s.log(1, created(1, "/a"), created(2, "/b"), created(3, "/c"), created(4, "/d"))
		s.log(5, created(5, "/e"))
		play(followtest.NewMember(), s)
	})
}

// TestFollowFiles: the tree here is that in the files of a ZooKeeper, also after restarts of both sides. When the
// server has stopped, the copy is taken over.
func TestFollowFiles(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.follow(a, func(f *Follower) {
			s.want(a, "at first", "/a=old /e=new at 0x5")
			s.log(5, created(6, "/f"))
			s.want(a, "after a transaction", "/a=old /e=new /f=new at 0x6")
			if n, err := f.CountClients(s.t.Context()); n != 2 || err != nil {
				t.Errorf("the ZooKeeper has %d clients, %v", n, err)
			}
			if at := f.Status(); at.Server != s.folder || at.Sent != 6 || at.Problem != "" {
				t.Errorf("the status is %+v", at)
			}
			if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); err == nil || !strings.Contains(err.Error(), "still runs at localhost:2181") {
				t.Errorf("the copy was taken over while the ZooKeeper ran: %v", err)
			}
		})
		s.log(5, created(7, "/g"))
		s.snapshot(7, "/wrong") // It is not needed.
		s.log(8, created(8, "/h"))
		s.follow(a, func(f *Follower) {
			s.want(a, "after a restart", "/a=old /e=new /f=new /g=new /h=new at 0x8")
			s.answer.Store("srvr is not executed because it is not in the whitelist.")
			if _, err := f.CountClients(s.t.Context()); err == nil {
				t.Error("okapi knows how many clients there are, and the ZooKeeper does not tell")
			}
			s.answer.Store("")
			s.log(8, created(9, "/i"))
			if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); err != nil {
				t.Error(err)
			}
			a.Must(&command.Edit{Items: []command.EditItem{{Node: true, Name: "/mine"}}})
			s.want(a, "after the takeover", "/a=old /e=new /f=new /g=new /h=new /i=new /mine= at 0x1000000000001")
			time.Sleep(2 * follow.ReplacedInterval)
			if at := f.Status(); at != (Status{}) {
				t.Errorf("after the takeover, the status is %+v", at)
			}
			for _, answer := range []string{"Zookeeper version: 3.9.3\nZxid: 0x9\n", "srvr is not executed because it is not in the whitelist."} {
				s.answer.Store(answer)
				time.Sleep(2 * follow.ReplacedInterval)
				if at := f.Status(); !at.ReplacedRuns {
					t.Errorf("the ZooKeeper that was replaced runs again, and the status is %+v", at)
				}
				s.answer.Store("Zookeeper version: 3.9.4-okapi\nZxid: 0x1000000000001\n")
				time.Sleep(2 * follow.ReplacedInterval)
				if at := f.Status(); at.ReplacedRuns {
					t.Errorf("okapi has the address of the ZooKeeper now, and the status is %+v", at)
				}
			}
			f.o.Records.Reject(s.t.Context(), errRanAlone)
			for s.answer.Store("Zookeeper version: 3.9.3\nZxid: 0x9\n"); !f.Status().ReplacedRuns; {
				time.Sleep(follow.RetryInterval)
			}
			s.answer.Store("Zookeeper version: 3.9.4-okapi\nZxid: 0x1000000000001\n")
			err := resume(s.t, f)
			if time.Sleep(2 * follow.RetryInterval); err != nil || f.Status() != (Status{}) {
				t.Errorf("after resume: %+v, %v; want an empty status", f.Status(), err)
			}
		})
	})
}

// TestOlderFiles: okapi does not follow a server that was started with an older copy of its files, whatever it has
// written since.
func TestOlderFiles(t *testing.T) {
	other := created(6, "/f")
	other[27] ^= 1 // in the time
	for name, change := range map[string]func(s *single){
		"it has written less":                  func(*single) {},
		"it has written other transactions":    func(s *single) { s.log(5, other, created(7, "/g")) },
		"it has written more in another log":   func(s *single) { s.log(6, other, created(7, "/g"), created(8, "/h")) },
		"it has only an older snapshot":        func(s *single) { s.remove("log.5"); s.remove("log.1") },
		"the log of the transaction is purged": func(s *single) { s.remove("log.5"); s.remove("log.1"); s.snapshot(5, "/a") },
		"it has purged its logs since":         func(s *single) { s.remove("log.5"); s.remove("log.1"); s.snapshot(8, "/a", "/other") },
	} {
		playSingle(t, func(a *followtest.Member, s *single) {
			s.follow(a, func(*Follower) {
				s.log(5, created(6, "/f"))
				s.want(a, name, "/a=old /e=new /f=new at 0x6")
			})
			s.remove("log.5")
			s.log(5, created(5, "/e"))
			change(s)
			s.follow(a, func(f *Follower) {
				s.want(a, name, "/a=old /e=new /f=new at 0x6")
				if at := f.Status(); !strings.Contains(at.Problem, "restored from a backup") {
					t.Errorf("%s: the status is %+v", name, at)
				}
			})
		})
	}
}

// TestOlderFilesAfterElection: no transaction has the zxid at which an epoch begins, and older files lack it too.
func TestOlderFilesAfterElection(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		a.Must(&command.Follow{Term: 1, Phase: command.Copying})
		a.Must(&command.Follow{Term: 1, Phase: command.Following, Zxid: 1 << 48})
		s.snapshot(5)
		s.log(6, created(6, "/x"))
		s.follow(a, func(f *Follower) {
			if time.Sleep(5 * time.Second); f.o.Records.Rejection() == nil {
				t.Error("the older files are followed")
			}
		})
	})
}

// TestFilesAfterUndo: only a snapshot has the zxid at which okapi has given the znodes back.
func TestFilesAfterUndo(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		const zxid = 1<<48 + 3
		a.Must(&command.Follow{Term: 1, Phase: command.Copying})
		a.Must(&command.Follow{Term: 1, Phase: command.Following, Zxid: zxid})
		s.snapshot(zxid, "/wrong") // It is not copied again.
		s.follow(a, func(*Follower) {
			time.Sleep(time.Second)
			s.log(zxid+1, created(zxid+1, "/x"))
			time.Sleep(5 * time.Second)
			s.want(a, "after a write", "/x=new at 0x1000000000004")
		})
	})
}

// TestRepeatedZxid: a server that has followed okapi logs a refused request with the zxid before it.
func TestRepeatedZxid(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.follow(a, func(f *Follower) {
			time.Sleep(time.Second)
			last := f.Status().Sent
			s.log(last+1, created(last+1, "/x"), transaction(7, 0, last+1, jute.OpError, jute.AppendInt32(nil, -118)), created(last+2, "/y"))
			if time.Sleep(5 * time.Second); !strings.Contains(a.Tree(), "/y=") {
				s.t.Errorf("%s: %+v", a.Tree(), f.Status())
			}
		})
	})
}

func (s *single) remove(name string) {
	if err := os.Remove(filepath.Join(s.folder, "version-2", name)); err != nil {
		s.t.Fatal(err)
	}
}

// TestFinishWithoutProof: okapi takes over only if a closed port shows that the server has stopped, and nobody has its
// log open.
func TestFinishWithoutProof(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.answer.Store("")
		s.follow(a, func(f *Follower) {
			s.want(a, "at first", "/a=old /e=new at 0x5")
			if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); err == nil || !strings.Contains(err.Error(), "it has not seen it run at localhost:2181") {
				t.Errorf("nobody has ever listened there: %v", err)
			}
			if at := f.Status(); at.Unreached != "localhost:2181" {
				t.Errorf("nobody has ever listened there, and the status is %+v", at)
			}
			s.answer.Store("Zookeeper version: 3.9.3\nZxid: 0x5\n")
			time.Sleep(2 * reachInterval)
			s.answer.Store("")
			if at := f.Status(); at.Unreached != "" {
				t.Errorf("the server has answered, and the status is %+v", at)
			}
			log, err := os.OpenFile(filepath.Join(s.folder, "version-2", "log.5"), os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); err == nil || !strings.Contains(err.Error(), "still runs, and writes to "+log.Name()) {
				t.Errorf("a process has the log open: %v", err)
			}
			_ = log.Close() // Nothing was written.
			if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); err != nil {
				t.Errorf("the server has stopped: %v", err)
			}
		})
	})
}

// TestOtherFolder: the logs of a server can be in a dataLogDir that the operator has not named. It may write there only
// after okapi has begun to follow.
func TestOtherFolder(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.remove("log.1")
		s.remove("log.5")
		s.answer.Store("Zookeeper version: 3.9.3\nZxid: 0x4\n")
		s.follow(a, func(f *Follower) {
			for _, want := range []string{"", "also name its dataLogDir"} {
				time.Sleep(3 * reachInterval)
				if at := f.Status(); (at.Problem == "") != (want == "") || !strings.Contains(at.Problem, want) {
					t.Errorf("the status is %+v, want %q", at, want)
				}
				s.answer.Store("Zookeeper version: 3.9.3\nZxid: 0x9\n")
			}
		})
	})
}

// TestCheckFiles: the files must have what the server has. It may not run.
func TestCheckFiles(t *testing.T) {
	for answer, want := range map[string]error{"": nil, "\nZxid: 0x5\n": nil, "\nZxid: 0x6\n": errOtherFolder} {
		playSingle(t, func(_ *followtest.Member, s *single) {
			s.answer.Store(answer)
			found := CheckServers(s.t.Context(), &Options{Servers: []string{s.folder}, Dial: s.dial, LookUp: noNames})
			if err := found.Problems[s.folder]; !errors.Is(err, want) || found.Zxid != 5 || found.Folder != s.folder {
				t.Errorf("the server says %q: %+v, want %v", answer, found, want)
			}
		})
	}
}

// A cutover right after the start must not take files that lack what the server has reported.
func TestCutoverNeedsTheReportedZxid(t *testing.T) {
	for answer, want := range map[string]error{"\nZxid: 0x5\n": nil, "\nZxid: 0x6\n": errOtherFolder} {
		playSingle(t, func(a *followtest.Member, s *single) {
			f, where := &Follower{o: withRecords(Options{Dial: s.dial, Member: a})}, foldersOf([]string{s.folder})
			s.answer.Store(answer)
			if err := f.compareWithServer(s.t.Context(), where, 5); err != nil {
				s.t.Fatal(err)
			}
			s.answer.Store("")
			if err := where.checkStopped(s.t.Context(), f); !errors.Is(err, want) {
				t.Errorf("the server said %q: %v, want %v", answer, err, want)
			}
			f = &Follower{o: withRecords(Options{Dial: s.dial}), reported: serverReport{reached: true}}
			if err := foldersOf([]string{s.t.TempDir()}).checkStopped(s.t.Context(), f); !errors.Is(err, errNoLog) {
				t.Errorf("without a log: %v", err)
			}
		})
	}
}
