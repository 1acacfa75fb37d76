package backups

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// indexed is a member that has forgotten three values of a znode and of a key.
type indexed struct {
	single
	times []time.Time // at which they had these values
}

func newIndexed(t *testing.T) indexed {
	s := indexed{single: newSingle(t, "--tree-history", "1s", "--snapshot-bytes", "4MiB")}
	useTestClocks(t, s.Member)
	for i := range 5 {
		offset := time.Duration(i-10) * time.Hour
		setClock(t, offset, s.Member)
		s.start().put("/config", fmt.Sprint("value", i))
		s.do("compact --yes", s.put("key:config", fmt.Sprint("value", i)))
		snapshots := func() int { return strings.Count(harness.Log(s.Member), "snapshot written") }
		had := snapshots()
		for _, workload := range []string{"put", "set --zookeeper " + s.ZooKeeper} {
			s.do("bench", workload, "--keys 300 --value-size 2000 --requests 3000 --time 10m --warm-up 0s --keep")
		}
		waittest.Eventually(t, "a snapshot in each round", func() string {
			if snapshots() == had {
				return "none yet"
			}
			return ""
		})
		if s.Kill(); i < 3 {
			s.times = append(s.times, time.Now().Add(offset+30*time.Minute))
		}
	}
	return s
}

func (s indexed) checkValues() {
	s.t.Helper()
	for _, name := range []string{"/config", "key:config"} {
		for i, at := range s.times {
			if got := s.do("get", name, timeFlag(at)); strings.TrimSpace(got) != fmt.Sprint("value", i) {
				s.t.Errorf("%s has %s, want value%d", name, got, i)
			}
		}
		if log := s.do("log --limit 0 -o jsonl", name); strings.Count(log, "\n") != 5 {
			s.t.Errorf("want 5 changes in %s", log)
		}
	}
}

func (s indexed) files(pattern string) []string {
	all, err := filepath.Glob(filepath.Join(s.DataDir, "archive", pattern))
	if err != nil || len(all) == 0 {
		s.t.Fatalf("no files %s: %v", pattern, err)
	}
	return all
}

// damage changes everything in some files but their header and trailer.
func (s indexed) damage(pattern string) {
	for _, name := range s.files(pattern) {
		content, err := os.ReadFile(name)
		must(s.t, err)
		clear(content[min(130, len(content)-40) : len(content)-32])
		must(s.t, os.WriteFile(name, content, 0o600))
	}
}

func TestOneNameNeedsNoReplay(t *testing.T) {
	s := newIndexed(t)
	s.damage("*.log")
	s.start()
	s.checkValues()
}

func TestDamagedIndexCostsNoHistory(t *testing.T) {
	s := newIndexed(t)
	s.damage("*.key-index-part")
	must(t, os.Remove(s.files("*.znode-index-part")[3]))
	s.start()
	s.checkValues()
	awaitLine(s.single, "a file of the index cannot be read")
}

func TestDamagedOldSnapshotsCostNoHistory(t *testing.T) {
	s := newIndexed(t)
	snapshots := s.files("../snap*/*.snap")
	for _, name := range snapshots[1 : len(snapshots)-2] {
		must(t, os.Truncate(name, 200))
	}
	awaitText(t, "value1", "export -r key:config", timeFlag(s.times[1]), "--endpoints", s.start().Client)
	awaitLine(s.single, "a snapshot of the history is damaged")
}

// damageOldValue damages the first of some files in place.
func (s indexed) damageOldValue(file string) {
	name := s.files(file)[0]
	content, err := os.ReadFile(name)
	must(s.t, err)
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	must(s.t, err)
	_, err = f.WriteAt([]byte("damage"), int64(max(bytes.Index(content, []byte("old-value")), 100)))
	must(s.t, errors.Join(err, f.Close()))
}

func TestDamagedNewestFilesAreReplaced(t *testing.T) {
	for file, line := range map[string]string{"../snap*/*.snap": "snapshot written", "../wal/*.wal": "replaced by a snapshot"} {
		s := indexed{single: newSingle(t).start()}
		rev := s.put("key:config", "old-value")
		s.do("compact --yes", s.put("key:config", "new-value"))
		s.damageOldValue(file)
		awaitText(t, "check the disk", "get key:config --rev", rev, "--endpoints", s.Client)
		awaitLine(s.single, line)
		s.Terminate()
		awaitText(t, "new-value", "get key:config --endpoints", s.start().Client)
	}
}

func TestForgetRemovesTheIndex(t *testing.T) {
	s := newIndexed(t)
	old := s.files("*-index-part")
	s.start().put("/config", "public")
	s.do("forget /config --yes")
	for _, name := range old {
		if _, err := os.Stat(name); err == nil {
			t.Errorf("%s is still there", name)
		}
	}
	for _, line := range []string{"log --limit 0 --values", "get " + timeFlag(s.times[2])} {
		if got := said(t, line, "/config --endpoints", s.Client); strings.Contains(got, "value2") || strings.Contains(got, "value4") {
			t.Errorf("okapi %s shows %s", line, got)
		}
	}
}

func TestIndexGivesWayToAFlood(t *testing.T) {
	s := newIndexed(t)
	s.start()
	for i := 0; i < 100 && s.Logged("gives way to many writes") == ""; i++ {
		s.do("bench set --keys 10 --callers 4 --value-size 500000 --requests 200 --time 10m --warm-up 0s --zookeeper", s.ZooKeeper)
	}
	awaitLine(s.single, "gives way to many writes")
	s.checkValues()
}
