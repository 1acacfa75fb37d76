package backups

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

const mib = 1 << 20

// The member restarts before any one process has written enough for a snapshot.
func TestLoneWritesFitASmallDisk(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := newSingle(t)
	disk := harness.MountMemory(s.Member, 520*mib)
	rev := s.start().put("key:config", "first")
	s.do("compact --yes", s.put("key:config", "second"))
	for round := range 7 {
		s.do("bench put --keys 10 --value-size 16 --callers 1 --connections 1 --requests 10000 --time 10m --warm-up 0s --keep")
		if s.Logged("almost full") != "" {
			t.Fatalf("%d MiB are free in round %d", disk.Free()/mib, round)
		}
		s.Kill()
		s.start()
	}
	awaitText(t, "first", "get key:config --rev", rev, "--endpoints", s.Client)
}

func TestHistoryGivesWayToWrites(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := newSingle(t, "--disk-reserve", "8MiB", "--backup-to", t.TempDir(), "--backup-every", "2s")
	disk := harness.MountMemory(s.Member, 500*mib)
	s.start()
	for i := range 3 {
		file, value := t.TempDir()+"/value", make([]byte, mib)
		_, _ = rand.Read(value)
		must(t, os.WriteFile(file, value, 0o600))
		s.do("put --file", file, fmt.Sprint("key:", i))
	}
	s.awaitSnapshots(2)
	rev := s.put("key:config", "first")
	s.do("compact --yes", s.put("key:config", "second"))
	s.awaitSnapshots(4)
	s.Terminate()
	harness.Set(s.Member, "--backup-every", "1h")
	s.start()
	disk.Fill(7 * mib)
	waittest.Eventually(t, "free space", func() string {
		if free := disk.Free(); free < 8*mib {
			return fmt.Sprint(free, " bytes")
		}
		return ""
	})
	s.put("key:config", "third")
	awaitText(t, "first", "get key:config --rev", rev, "--endpoints", s.Client)
}

func TestPastFitsTheMemory(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "350MiB")
	s := newSingle(t, "--snapshot-bytes", "1GiB").start()
	var revs []int64
	for i := range 12 {
		revs = append(revs, s.put("key:config", fmt.Sprint("value", i)))
		s.do("bench put --keys 10 --value-size 10000 --callers 10 --requests 4000 --time 10m --warm-up 0s --keep")
		s.do("compact --yes", s.put("key:config", "between"))
	}
	s.ForgetPeak()
	_, before := s.Memory()
	for i, rev := range slices.Backward(revs) {
		if got := s.do("get key:config --rev", rev); !strings.Contains(got, fmt.Sprint("value", i)) {
			t.Errorf("revision %d has %s, want value%d", rev, got, i)
		}
	}
	if log := s.do("log key:config --limit 0 -o jsonl"); strings.Count(log, "\n") != 2*len(revs) {
		t.Errorf("want %d changes in %s", 2*len(revs), log)
	}
	if peak, _ := s.Memory(); peak > max(before+10*mib, 420*mib) {
		t.Errorf("the member has grown from %d to %d MiB", before/mib, peak/mib)
	}
	s.Terminate()
	t.Setenv("GOMEMLIMIT", "64MiB")
	awaitText(t, "not enough memory", "get key:config --rev", revs[1], "--endpoints", s.start().Client)
}

func TestStalledReadersTakeLittle(t *testing.T) {
	s := newSingle(t).start()
	s.do("bench put --keys 4000 --value-size 4000 --requests 4000 --time 10m --warm-up 0s --keep")
	_, before := s.Memory()
	for _, request := range []string{"watch?newer=1", "log?", "diff?from=1", "items?"} {
		for range 75 {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+strings.TrimPrefix(s.Client, "http://")+"/okapi/v1/"+request+"&name=key:&recursive=true", nil)
			must(t, err)
			answer, err := http.DefaultClient.Do(r)
			must(t, err)
			t.Cleanup(func() { _ = answer.Body.Close() })
			if answer.StatusCode != http.StatusOK {
				t.Fatalf("%s: %s", request, answer.Status)
			}
		}
	}
	if n := strings.Count(s.do("log -r key: --limit 3000 -o jsonl"), "\n"); n != 3000 {
		t.Errorf("a client that reads gets %d of 3000 changes", n)
	}
	if _, after := s.Memory(); after > before+300*mib {
		t.Errorf("the member has grown from %d to %d MiB", before/mib, after/mib)
	}
}
