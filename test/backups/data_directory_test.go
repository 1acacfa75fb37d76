package backups

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

// wantSaid runs a command once, which must print all texts.
func wantSaid(t *testing.T, line string, texts ...string) {
	t.Helper()
	got := said(t, line)
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("okapi %s: %s\nwant %q", line, got, text)
		}
	}
}

// Old automatic backups in a data directory do not hide its later writes.
func TestBackupsInDataDirectory(t *testing.T) {
	place := t.TempDir()
	s := newSingle(t, "--backup-to", place).start()
	s.put("key:a", "old")
	awaitText(t, "old", "get key:a --from", place)
	left := t.TempDir()
	must(t, os.CopyFS(left, os.DirFS(place)))
	s.put("key:a", "new")
	s.Terminate()
	must(t, os.CopyFS(s.DataDir, os.DirFS(left)))
	series, _ := os.ReadDir(left)
	inner := filepath.Join(s.DataDir, series[0].Name())
	second := inner[:len(inner)-16] + "0123456789abcdef"
	must(t, os.CopyFS(second, os.DirFS(inner)))
	wantSaid(t, "snapshot status "+s.DataDir, "has both a server's data and automatic backups", inner, second)
	must(t, os.RemoveAll(second))
	for _, line := range []string{"snapshot status ", "snapshot restore --data-dir " + t.TempDir() + " ", "get key:a --from "} {
		wantSaid(t, line+s.DataDir, "has both a server's data and automatic backups", inner)
	}
	wantSaid(t, "get key:a --from "+inner, "old")
	wantSaid(t, "get key:a --at now --from "+s.DataDir, "may have later writes")
	must(t, os.RemoveAll(inner))
	wantSaid(t, "get key:a --from "+s.DataDir, "new")
}

// A copy of ZooKeeper's dataDir has okapi's data in a subdirectory, and maybe those of an unused server beside it.
func TestCopyOfDataDirWithoutMyID(t *testing.T) {
	unused, used := newSingle(t).start(), newSingle(t).start()
	used.put("/a", "acknowledged")
	unused.Terminate()
	used.Terminate()
	must(t, os.Rename(used.DataDir, filepath.Join(unused.DataDir, "okapi")))
	must(t, os.WriteFile(filepath.Join(unused.DataDir, "okapi.location"), []byte("/was/here\n/was/here/okapi\n"), 0o600))
	wantSaid(t, "get /a --from "+unused.DataDir, "acknowledged", "Another one has its data in")
}

// The only server has a damaged snapshot. The restore that its error names loses no write.
func TestRestorePastDamagedSnapshot(t *testing.T) {
	s := newSingle(t, "--snapshot-bytes", "1MiB").start()
	etcd := dialEtcd(t, s.Member)
	for i := range 20 {
		put(t, etcd, fmt.Sprint("large", i), strings.Repeat("v", 100_000))
	}
	awaitLine(s, "snapshot written")
	s.put("key:last", "acknowledged")
	s.Terminate()
	files, _ := filepath.Glob(s.DataDir + "/snap/*.snap")
	must(t, os.Truncate(files[len(files)-1], 100))
	restore := "snapshot restore " + s.DataDir + " --data-dir "
	s.Start()
	if err := s.WaitEnd(); err == nil || s.Logged("before any backup: okapi "+restore+"NEW") == "" {
		t.Errorf("the start ends with %v, or lacks the advice", err)
	}
	restored := t.TempDir()
	wantSaid(t, restore+restored, "21 keys", "an older one was used")
	wantSaid(t, "get key:last --from "+restored, "acknowledged")
}

// The only backup is in the directory into which a restore was interrupted. The advice keeps it.
func TestInterruptedRestoreBesideItsBackup(t *testing.T) {
	s, dir := newSingle(t).start(), t.TempDir()
	s.put("key:a", "acknowledged")
	file := filepath.Join(dir, "okapi.rescued.1.snap")
	s.do("snapshot save", file)
	restore := "snapshot restore " + file + " --data-dir " + dir
	wantSaid(t, restore, "is ready")
	must(t, os.Remove(dir+"/okapi.identity")) // A restore writes it last.
	wantSaid(t, restore, `was interrupted: move its subdirectory "snap" elsewhere`)
	must(t, os.Rename(dir+"/snap", t.TempDir()+"/snap"))
	wantSaid(t, restore, "is ready")
	wantSaid(t, "get key:a --from "+dir, "acknowledged")
}

// A member that was down lacks the later writes of its cluster.
func TestRestoreOfOneMemberWarns(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	single{c.Members[0], t}.put("key:a", "1")
	c.Terminate()
	wantSaid(t, "snapshot restore "+c.Members[0].DataDir+" --data-dir "+t.TempDir(), "is ready", "this was one of 3 members")
}

// The log of a moved data directory is intact, although its link has no target.
func TestMovedDirectoryWithSeparateLog(t *testing.T) {
	logs := t.TempDir() + "/log"
	s := newSingle(t, "--wal-dir", logs).start()
	s.put("key:a", "acknowledged")
	s.Terminate()
	must(t, os.Rename(logs, logs+".moved"))
	wantSaid(t, "snapshot status "+s.DataDir, "links to "+logs, "correct the link")
	must(t, os.Remove(s.DataDir+"/okapi.identity"))
	wantSaid(t, "snapshot status "+s.DataDir, "links to "+logs, "correct the link")
	must(t, os.Remove(s.DataDir+"/wal"))
	must(t, os.Symlink(logs+".moved/okapi", s.DataDir+"/wal"))
	wantSaid(t, "get key:a --from "+s.DataDir, "acknowledged")
}

func TestDirectoryOfRemovedMemberWarns(t *testing.T) {
	c := harness.NewCluster(t, tools, 2)
	c.Start()
	leader := c.Leader()
	removed := c.Others(leader)[0]
	awaitText(t, "no member has the id or name", "member remove --yes", removed.Name, "--endpoints", leader.Client)
	_ = removed.WaitEnd() // Its status is not the subject here.
	wantSaid(t, "snapshot status "+removed.DataDir, "it was removed")
}
