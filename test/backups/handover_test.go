package backups

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

func TestNewMemberContinuesTheSeries(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	c := harness.NewCluster(t, tools, 1, "--backup-to", to)
	old := single{c.Members[0], t}.start()
	old.put("key:config", "first")
	awaitText(t, "first", "get key:config --from", to)
	rev := old.put("key:config", "second")
	next := single{c.Add(), t}
	old.do("member add", next.Name, "--peer-urls", "http://"+next.Peer)
	next.Join("--initial-cluster-state", "existing", "--initial-cluster", "n1=http://"+old.Peer+",n2=http://"+next.Peer)
	next.Start()
	old.do("member promote", next.Name)
	old.do("member move-leader", next.Name)
	wantOneSeries(next, to)
	if got := said(t, "get key:config --from", to, "--rev", rev); !strings.HasPrefix(got, "second") {
		t.Error(got)
	}
}

func TestCrashAfterForgetKeepsTheSeries(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	c := harness.NewCluster(t, tools, 3, "--backup-to", to)
	c.Start()
	old := single{c.Leader(), t}
	old.put("key:config", "secret")
	awaitText(t, "secret", "get key:config --from", to)
	old.put("key:config", "new")
	old.do("forget key:config --yes")
	old.Kill()
	wantOneSeries(single{c.Leader(), t}, to)
}

func TestLateMountKeepsTheSeries(t *testing.T) {
	t.Parallel()
	to, shared, bare := t.TempDir()+"/mount", t.TempDir(), t.TempDir()
	mount := func(folder string) { must(t, errors.Join(os.Symlink(folder, to+".new"), os.Rename(to+".new", to))) }
	mount(shared)
	s := newSingle(t, "--backup-to", to).start()
	s.put("key:config", "first")
	awaitText(t, "first", "get key:config --from", to)
	for _, value := range []string{"empty", "other-series", "same-series"} { // what the bare mount point has
		s.Terminate()
		if value == "same-series" {
			bare = t.TempDir()
			must(t, os.CopyFS(bare, os.DirFS(shared)))
		}
		mount(bare)
		rev := s.start().put("key:config", value)
		awaitText(t, "last tested", "backup list", to)
		awaitText(t, value, "get key:config --from", to)
		mount(shared)
		wantOneSeries(s, to)
		awaitText(t, value, "get key:config --from", to, "--rev", rev)
	}
}

func wantOneSeries(leader single, to string) {
	leader.t.Helper()
	leader.WaitReady()
	leader.put("key:config", "last-value")
	awaitLine(leader, "this member makes the backups")
	if series, _ := filepath.Glob(to + "/*"); len(series) != 1 || leader.Logged("another series") != "" {
		leader.t.Fatalf("the series are %q\n%s", series, leader.LogTail())
	}
	awaitText(leader.t, "last-value", "get key:config --from", to)
}
