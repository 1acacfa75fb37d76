package backups

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// single is a cluster of one member, and the commands for it.
type single struct {
	*harness.Member
	t *testing.T
}

func newSingle(t *testing.T, flags ...string) single {
	t.Helper()
	return single{harness.NewCluster(t, tools, 1, flags...).Members[0], t}
}

func (s single) start() single {
	s.Start()
	s.WaitReady()
	return s
}

// do runs a command that must succeed, and returns its output.
func (s single) do(line ...any) string {
	s.t.Helper()
	return okapi(s.t, strings.Fields(fmt.Sprintln(line...)+"--endpoints "+s.Client)...)
}

// said returns all that a command prints.
func said(t *testing.T, line ...any) string {
	t.Helper()
	answer := tools.RunOkapi(t, strings.Fields(fmt.Sprintln(line...))...)
	return answer.Out + answer.Messages
}

// awaitText repeats a command until it prints a text.
func awaitText(t *testing.T, text string, line ...any) {
	t.Helper()
	waittest.Eventually(t, text, func() string {
		if got := said(t, line...); !strings.Contains(got, text) {
			return fmt.Sprintln(line, got)
		}
		return ""
	})
}

// awaitLine waits until a member has logged a text.
func awaitLine(s single, text string) {
	s.t.Helper()
	waittest.Eventually(s.t, s.Name+" logs "+text, func() string {
		if s.Logged(text) == "" {
			return s.LogTail()
		}
		return ""
	})
}

// put writes an item, and returns the revision.
func (s single) put(name, value string) int64 {
	s.t.Helper()
	var done struct{ Revision int64 }
	must(s.t, json.Unmarshal([]byte(s.do("put -o json", name, value)), &done))
	return done.Revision
}

func (s single) countLogged(text string) int { return strings.Count(harness.Log(s.Member), text) }

// awaitSnapshots writes until the member has backed up n more snapshots.
func (s single) awaitSnapshots(n int) {
	s.t.Helper()
	count := func() int { return s.countLogged("snapshot backed up") }
	for range n {
		had := count()
		waittest.Eventually(s.t, "a snapshot", func() string {
			if s.put("/tick", "x"); count() == had {
				return "none yet"
			}
			return ""
		})
	}
}

func TestClosedZnodesStayClosed(t *testing.T) {
	s := newSingle(t).start()
	acl := "--acl digest:" + zk.DigestACL(0, "owner", "pw")[0].ID + ":cdrwa"
	s.put("/closed/open/secret", "v")
	holder, _, err := zk.Connect([]string{s.ZooKeeper}, time.Minute, zk.WithLogInfo(false))
	must(t, err)
	defer holder.Close()
	must(t, zk.NewLock(holder, "/closed/open/secret", zk.WorldACL(zk.PermAll)).Lock())
	s.do("put /closed", acl)
	rev := s.put("/password", "secret")
	s.do("put /password", acl)
	s.do("rm /password --zookeeper-user owner:pw")
	for range 3 {
		s.put("/password", "other")
		s.do("rm /password")
	}
	s.put("/password", "other")
	for _, line := range []string{"locks", "ls -r /", "grep . /", "log -r /", "export -r /", "diff -r / --from 1", "log /password --limit 0 --values", fmt.Sprint("get /password --rev ", rev)} {
		if got := said(t, line, "-o jsonl --endpoints", s.Client); strings.Contains(got, "secret") {
			t.Errorf("okapi %s shows a stranger %s", line, got)
		}
		if got := said(t, line, "-o jsonl --zookeeper-user owner:pw --endpoints", s.Client); !strings.Contains(got, "secret") {
			t.Errorf("okapi %s shows the owner only %s", line, got)
		}
	}
	etcd, err := clientv3.NewFromURL(s.Client)
	must(t, err)
	defer etcd.Close()
	if got, err := etcd.Txn(t.Context()).Then(clientv3.OpPut("k", "v"), clientv3.OpGet("/zk/password", clientv3.WithRev(rev))).Commit(); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Errorf("an etcd client gets %v, %v", got, err)
	}
}

func TestCopyDoesNotTakeTheBackups(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	original, drill := newSingle(t, "--backup-to", to, "--backup-every", "2s").start(), newSingle(t, "--backup-to", to)
	original.put("/config", "shared")
	awaitText(t, "shared", "get /config --from", to)
	original.Signal(syscall.SIGSTOP)
	must(t, harness.CopyData(drill.DataDir, original.DataDir))
	drill.start().put("/config", "drill")
	awaitText(t, "drill", "get /config --from", to)
	drill.Kill()
	time.Sleep(time.Second) // Series have their names to the second.
	between := time.Now()
	time.Sleep(time.Second)
	original.Signal(syscall.SIGCONT)
	original.put("/config", "production")
	awaitText(t, "name the one that you want", "get /config --from", to)
	series, err := filepath.Glob(to + "/*")
	must(t, err)
	awaitText(t, "production", "get /config --from", series[len(series)-1])
	awaitText(t, "data of the copy", "backup verify", series[len(series)-1])
	original.awaitSnapshots(2)
	original.Terminate()
	snapshots, _ := filepath.Glob(series[len(series)-1] + "/snapshots/*.backup")
	for _, name := range snapshots[:len(snapshots)-1] { // They may be of a state from before the drill.
		must(t, os.Remove(name))
	}
	awaitText(t, "no log for", "get /config --from", to, timeFlag(between))
	awaitText(t, "no log for", "get /config --from", series[0], timeFlag(between))
	must(t, os.RemoveAll(series[0]+"/snapshots"))
	if got := tools.RunOkapi(t, "backup", "verify", "--all", to); !got.Failed() || !strings.Contains(got.Messages, "has no snapshot") {
		t.Errorf("%v\nwant an error for %s", got, series[0])
	}
}

// The backups lack more entries than a snapshot keeps for slow members.
func TestSnapshotKeepsLogForBackups(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	s := newSingle(t, "--backup-to", to, "--history", "0").start()
	s.put("key:config", "first")
	awaitText(t, "first", "get key:config --from", to)
	series, err := filepath.Glob(to + "/*")
	must(t, err)
	must(t, errors.Join(os.Rename(series[0], to+".away"), os.WriteFile(series[0], nil, 0o600)))
	rev := s.put("key:config", "second")
	for had := s.countLogged("snapshot written"); s.countLogged("snapshot written") == had; {
		s.do("bench put --keys 10 --value-size 2000 --callers 100 --requests 5000 --time 10m --warm-up 0s --keep")
	}
	s.do("compact --yes", s.put("key:config", "third"))
	must(t, errors.Join(os.Remove(series[0]), os.Rename(to+".away", series[0])))
	awaitText(t, "third", "get key:config --from", to)
	if got := said(t, "get key:config --from", to, "--rev", rev); !strings.HasPrefix(got, "second") {
		t.Error(got)
	}
}

func TestPruningKeepsWhatFollowsAGap(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	s := newSingle(t, "--backup-to", to, "--backup-every", "2s").start()
	s.awaitSnapshots(1)
	s.put("/tick", "replaced")
	s.do("forget /tick --yes")
	s.awaitSnapshots(1)
	rev := s.put("/config", "good")
	s.put("/config", "bad")
	s.awaitSnapshots(4)
	awaitText(t, "good", "get /config --from", to, "--rev", rev)
	okapi(t, "backup", "verify", "--all", to)
}

func TestPruningKeepsWhatFollowsDamage(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	s := newSingle(t, "--backup-to", to, "--backup-every", "2s").start()
	s.awaitSnapshots(1)
	s.Terminate()
	files, _ := filepath.Glob(to + "/*/snapshots/*")
	must(t, os.Truncate(files[0], 50))
	s.start().awaitSnapshots(1)
	rev := s.put("/config", "good")
	s.awaitSnapshots(6)
	awaitText(t, "good", "get /config --from", to, "--rev", rev)
}

func TestVerifyAllFindsOldDamage(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	s := newSingle(t, "--backup-to", to, "--backup-every", "2s").start()
	s.awaitSnapshots(4)
	s.Terminate()
	okapi(t, "backup", "verify", "--all", to)
	for _, folder := range []string{"log", "snapshots"} {
		files, _ := filepath.Glob(to + "/*/" + folder + "/*")
		must(t, os.Truncate(files[0], 50))
		okapi(t, "backup", "verify", to)
		if got := tools.RunOkapi(t, "backup", "verify", "--all", to); !got.Failed() || !strings.Contains(got.Messages, files[0]) {
			t.Errorf("%v\nwant an error for %s", got, files[0])
		}
	}
	awaitLine(newSingle(t, "--backup-to", to).start(), "backups of another cluster")
}

func TestLastMemberSavesAfterRestart(t *testing.T) {
	t.Parallel()
	c, file := harness.NewCluster(t, tools, 3), t.TempDir()+"/last.backup"
	c.Start()
	last := single{c.Leader(), t}
	last.put("/config", "kept")
	last.put("/later", "x") // It stores the commit index of the first.
	c.Kill()
	last.Start()
	awaitText(t, "may lack the latest writes", "snapshot save", file, "--endpoints", last.Client)
	awaitText(t, "kept", "get /config --from", file)
}

func TestPackedBackupsAreNamed(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/snapshot.1f", nil, 0o600))
	awaitText(t, "version-2", "ls / --from", dir)
	var zipped, tarred bytes.Buffer
	z := zip.NewWriter(&zipped)
	must(t, errors.Join(z.AddFS(os.DirFS(dir)), z.Close(), tar.NewWriter(&tarred).AddFS(os.DirFS(dir))))
	for program, content := range map[string][]byte{"unzip": zipped.Bytes(), "tar -xf": tarred.Bytes()} {
		must(t, os.WriteFile(dir+"/packed", content, 0o600))
		awaitText(t, program, "snapshot restore", dir+"/packed", "--data-dir", dir+"/new")
	}
}

func TestUnknownTimeZoneIsRefused(t *testing.T) {
	t.Setenv("TZ", "Asia/Nowhere")
	awaitText(t, "TZ=Asia/Nowhere is no known zone", "get /config --at 14:00 --from", t.TempDir())
}

func TestGrepEndsWithItsClient(t *testing.T) {
	s := newSingle(t).start()
	s.do("bench put --keys 40 --requests 40 --callers 2 --value-size 1000000 --time 10m --warm-up 0s --keep")
	goroutines := func() (n int) {
		text, err := harness.Metrics(s.Member)
		_, rest, _ := strings.Cut(text, "\ngo_goroutines ")
		_, missing := fmt.Sscan(rest, &n)
		must(t, errors.Join(err, missing))
		return n
	}
	before := goroutines()
	for range 8 {
		awaitText(t, "--timeout", "grep (?:.?){900}[#%]{9} key: --timeout 500ms --endpoints", s.Client)
	}
	waittest.Eventually(t, "the searches end", func() string {
		if n := goroutines(); n > before+2 {
			return fmt.Sprint(n-before, " more goroutines")
		}
		return ""
	})
}
