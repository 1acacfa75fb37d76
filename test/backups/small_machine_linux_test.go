package backups

import (
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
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
	awaitFree(t, disk.Free, 8*mib)
	s.put("key:config", "third")
	awaitText(t, "first", "get key:config --rev", rev, "--endpoints", s.Client)
}

// The reserve is gone at once, and the snapshot frees enough log.
func TestBrieflyLowDiskKeepsTheHistory(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := newSingle(t)
	disk := harness.MountMemory(s.Member, 1024*mib)
	rev := s.start().put("key:config", "first")
	s.do("compact --yes", s.put("key:config", "second"))
	s.do("bench put --keys 10 --value-size 16 --callers 1 --connections 1 --requests 35000 --time 10m --warm-up 0s --keep")
	s.Signal(syscall.SIGSTOP)
	disk.Fill(245 * mib)
	s.Signal(syscall.SIGCONT)
	awaitFree(t, disk.Free, 256*mib)
	awaitText(t, "first", "get key:config --rev", rev, "--endpoints", s.Client)
}

// The log that is kept for slow members has 5,000 entries, which would not fit.
func TestKeptLogGivesWayToTheHistory(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := newSingle(t)
	harness.MountMemory(s.Member, 1024*mib)
	rev := s.start().put("key:config", "first")
	etcd, value := dialEtcd(t, s.Member), strings.Repeat("x", 200_000)
	for range 45 {
		for range 100 {
			put(t, etcd, "large", value)
		}
		s.do("compact --yes", s.put("key:config", "later"))
	}
	if line := s.Logged("almost full"); line != "" {
		t.Error(line)
	}
	awaitText(t, "first", "get key:config --rev", rev, "--endpoints", s.Client)
}

// The open segment has the missing space, and refused writes bring no snapshot.
func TestFullClusterFreesItsLog(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := newSingle(t)
	disk := harness.MountMemory(s.Member, 1024*mib)
	s.start().do("bench put --keys 10 --value-size 16 --callers 1 --connections 1 --requests 10000 --time 10m --warm-up 0s --keep")
	// The quota counts more for these versions than the log has.
	s.do("bench put --keys 10 --value-size 1 --callers 500 --requests 200000 --time 10m --warm-up 0s --keep")
	other := s.DataDir + "/other"
	must(t, os.WriteFile(other, make([]byte, 70*mib), 0o600))
	disk.Fill(190 * mib)
	awaitLine(s, "refuses writes")
	must(t, os.Truncate(other, 10*mib))
	awaitLine(s, "enough space again")
	awaitFree(t, disk.Free, 256*mib)
	s.Kill()
	s.start().put("key:config", "later")
}

// The log becomes a part of the history that is nearly as large.
func TestFullClusterFreesItsHistory(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := newSingle(t)
	disk := harness.MountMemory(s.Member, 1024*mib)
	etcd, value := dialEtcd(t, s.start().Member), make([]byte, 200_000)
	for range 115 {
		_, _ = rand.Read(value) // never fails
		_, err := etcd.Compact(t.Context(), put(t, etcd, "large", string(value)))
		must(t, err)
	}
	waittest.Eventually(t, "a snapshot", func() string {
		if s.Logged("snapshot written") != "" {
			return ""
		}
		if disk.Free() >= 256*mib {
			disk.Fill(252 * mib) // again, if the index has given way
		}
		return "none"
	})
	awaitLine(s, "made its history smaller")
	awaitFree(t, disk.Free, 256*mib)
}

// The disk has room for one snapshot above the reserve, and each backup writes another.
func TestBackupRefusesNoWrites(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := newSingle(t, "--disk-reserve", "64MiB")
	disk := harness.MountMemory(s.Member, 500*mib)
	etcd := dialEtcd(t, s.start().Member)
	disk.Fill((64 + 30) * mib)
	for i := range 20 {
		value := make([]byte, mib)
		_, _ = rand.Read(value) // never fails
		put(t, etcd, fmt.Sprint("large", i), string(value))
	}
	s.Terminate() // A snapshot in the middle of that flood may stop it.
	harness.Set(s.Member, "--backup-to", t.TempDir())
	harness.Set(s.Member, "--backup-every", "2s")
	if s.start().awaitSnapshots(4); s.Logged("refuses writes") != "" {
		t.Error("the disk was low")
	}
	awaitFree(t, disk.Free, 64*mib)
}

func awaitFree(t *testing.T, free func() int64, bytes int64) {
	t.Helper()
	waittest.Eventually(t, "free space", func() string {
		if has := free(); has < bytes {
			return fmt.Sprint(has, " bytes")
		}
		return ""
	})
}

// The low state ends by itself. A snapshot would take space, and so the history.
func TestDipReplacesNoFiles(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := newSingle(t)
	disk := harness.MountMemory(s.Member, 1024*mib)
	s.start().do("bench put --keys 10 --value-size 16 --callers 1 --connections 1 --requests 5000 --time 10m --warm-up 0s --keep")
	other := s.DataDir + "/other"
	must(t, os.WriteFile(other, make([]byte, 50*mib), 0o600))
	disk.Fill(230 * mib)
	awaitLine(s, "refuses writes")
	must(t, os.Remove(other))
	if awaitLine(s, "enough space again"); s.Logged("snapshot written") != "" {
		t.Error("the member has written a snapshot")
	}
}

// For a moment, the disk has both a segment of the log and its part. Later, the kept log must go.
func TestNewPartRefusesNoWrites(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := newSingle(t)
	disk := harness.MountMemory(s.Member, 1024*mib)
	s.start()
	disk.Fill(350 * mib)
	etcd, value := dialEtcd(t, s.Member), make([]byte, 200_000)
	for range 600 {
		_, _ = rand.Read(value) // never fails
		_, err := etcd.Compact(t.Context(), put(t, etcd, "large", string(value)))
		must(t, err)
	}
	if awaitLine(s, "snapshot written"); s.Logged("refuses writes") != "" {
		t.Error("the disk was low")
	}
}

// The flood does not pack, and is larger than the space of the history.
func TestUndoOutlastsAFloodOnASmallDisk(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := newSingle(t)
	harness.MountMemory(s.Member, 1024*mib)
	rev := s.start().put("key:config", "first")
	s.do("rm key:config")
	etcd, value := dialEtcd(t, s.Member), make([]byte, 1_000_000)
	for range 400 {
		_, _ = rand.Read(value) // never fails
		_, err := etcd.Compact(t.Context(), put(t, etcd, "large", string(value)))
		must(t, err)
	}
	awaitLine(s, "snapshot written")
	awaitText(t, "first", "get key:config --rev", rev, "--endpoints", s.Client)
}

func TestDamagedLogWaitsForSpace(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := indexed{single: newSingle(t)}
	disk := harness.MountMemory(s.Member, 600*mib)
	rev := s.start().put("key:config", "old-value")
	s.do("compact --yes", s.put("key:config", "new-value"))
	s.damageOldValue("../wal/*.wal")
	disk.Fill(64 << 10)
	awaitText(t, "check the disk", "get key:config --rev", rev, "--endpoints", s.Client)
	awaitText(t, "Do not restart", "status --endpoints", s.Client)
	disk.Empty()
	awaitLine(s.single, "replaced by a snapshot")
	s.Terminate()
	awaitText(t, "new-value", "get key:config --endpoints", s.start().Client)
}

// An operator deletes the log and the snapshots of the only member, to free a full disk.
func TestDeletedFilesWaitForSpace(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := indexed{single: newSingle(t)}
	disk := harness.MountMemory(s.Member, 600*mib)
	s.start().put("key:config", "before")
	disk.Fill(64 << 10)
	s.deleteLog()
	awaitText(t, "Do not restart", "status --endpoints", s.Client)
	disk.Empty()
	must(t, os.Remove(s.files("../snap/*.snap")[0]))
	awaitLine(s.single, "snapshot written")
	awaitText(t, "Healthy", "status --endpoints", s.Client)
	s.put("key:other", "after")
	s.Kill()
	awaitText(t, "before", "get key:config --endpoints", s.start().Client)
	awaitText(t, "after", "get key:other --endpoints", s.Client)
}

// The snapshot that replaces a deleted log must not take the space that the log needs: a full disk would stop its
// writes. At a stop, the log needs none.
func TestDeletedFilesLeaveSpaceToTheLog(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := indexed{single: newSingle(t, "--disk-reserve", "32MiB")}
	disk := harness.MountMemory(s.Member, 600*mib)
	s.start().put("key:config", "before")
	etcd, value := dialEtcd(t, s.Member), make([]byte, 1_000_000)
	for i := range 40 {
		_, _ = rand.Read(value) // never fails
		put(t, etcd, fmt.Sprint("large", i), string(value))
	}
	disk.Fill(45 * mib) // The snapshot would leave less than a quarter of the reserve.
	s.deleteLog()
	awaitLine(s.single, "snapshot not written")
	s.Terminate()
	disk.Empty()
	awaitText(t, "before", "get key:config --endpoints", s.start().Client)
}

// okapi status reports a snapshot that does not fit, until one is written.
func TestStatusShowsFailedSnapshot(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := newSingle(t, "--disk-reserve", "32MiB")
	disk := harness.MountMemory(s.Member, 600*mib)
	s.start()
	etcd, value := dialEtcd(t, s.Member), make([]byte, 1_000_000)
	for i := range 40 {
		_, _ = rand.Read(value) // never fails
		put(t, etcd, fmt.Sprint("large", i), string(value))
	}
	isReported := func() bool {
		return strings.Contains(said(t, "status --endpoints", s.Client), "cannot write a snapshot")
	}
	disk.Fill(20 * mib)
	waittest.Until(t, "the status reports the snapshot", isReported)
	disk.Empty()
	waittest.Until(t, "the finding ends", func() bool { return !isReported() })
}

// A low disk takes few large writes, so there the snapshot does not wait for the reserve.
func TestDeletedFilesOnLowDisk(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := indexed{single: newSingle(t)}
	disk := harness.MountMemory(s.Member, 600*mib)
	s.start().put("key:config", "before")
	disk.Fill(20 * mib)
	s.deleteLog()
	awaitLine(s.single, "snapshot written")
	waittest.Eventually(t, "the log is replaced", func() string {
		if status := said(t, "status --endpoints", s.Client); strings.Contains(status, "Do not restart") {
			return status
		}
		return ""
	})
	s.Kill()
	disk.Empty()
	awaitText(t, "before", "get key:config --endpoints", s.start().Client)
}

// The log finds no space while the member has the last copy. The write waits.
func TestDeletedFilesOnFullDisk(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := indexed{single: newSingle(t, "--disk-reserve", "0")}
	disk := harness.MountMemory(s.Member, 600*mib)
	s.start().put("key:config", "before")
	etcd, written := dialEtcd(t, s.Member), make(chan error, 1)
	disk.Fill(64 << 10)
	s.deleteLog()
	go func() {
		_, err := etcd.Put(t.Context(), "large", strings.Repeat("x", 1_000_000))
		written <- err
	}()
	awaitLine(s.single, "its writes wait")
	backup := t.TempDir() + "/backup"
	s.do("snapshot save", backup)
	awaitText(t, "before", "get key:config --from", backup)
	disk.Empty()
	must(t, <-written)
	s.Terminate()
	awaitText(t, "before", "get key:config --endpoints", s.start().Client)
	awaitText(t, "xxx", "get key:large --endpoints", s.Client)
}

// A follower whose log waits for space does not apply what is committed. It must still send what it has.
func TestSaveAtFollowerWithDeletedFiles(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	c, disks := harness.NewCluster(t, tools, 3, "--disk-reserve", "0"), map[*harness.Member]*harness.Volume{}
	for _, m := range c.Members {
		disks[m] = harness.MountMemory(m, 300*mib)
	}
	c.Start()
	leader := single{c.Leader(), t}
	s := indexed{single: single{c.Others(leader.Member)[0], t}}
	s.put("key:config", "before")
	disks[s.Member].Fill(64 << 10)
	s.deleteLog()
	_, err := dialEtcd(t, leader.Member).Put(t.Context(), "large", strings.Repeat("x", 1_000_000))
	must(t, err)
	awaitLine(s.single, "its writes wait")
	leader.put("key:later", "value")
	backup := t.TempDir() + "/backup"
	s.do("snapshot save", backup)
	awaitText(t, "before", "get key:config --from", backup)
	disks[s.Member].Empty()
}

// An operator deletes the log of a full disk, and restarts the member because that has freed nothing.
func TestStopWithDeletedFilesOnFullDisk(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	s := indexed{single: newSingle(t)}
	disk := harness.MountMemory(s.Member, 600*mib)
	s.start().put("key:config", "before")
	disk.Fill(64 << 10)
	s.deleteLog()
	s.Signal(syscall.SIGTERM)
	awaitLine(s.single, "--data-dir NEW")
	s.Kill()
	advice := regexp.MustCompile(`okapi (snapshot restore \S+ --data-dir) NEW`).FindStringSubmatch(harness.Log(s.Member))
	restored := t.TempDir() + "/new"
	okapi(t, append(strings.Fields(advice[1]), restored)...)
	awaitText(t, "before", "get key:config --from", restored)
}

func (s indexed) deleteLog() {
	for _, name := range s.files("../wal/*.wal") {
		must(s.t, os.Remove(name))
	}
}

func TestPastFitsTheMemory(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "350MiB")
	s := newSingle(t, "--snapshot-bytes", "1GiB").start()
	var revs []int64
	for i := range 12 {
		revs = append(revs, s.put("key:config", fmt.Sprint("value", i)))
		// Smaller values would be packed in memory.
		s.do("bench put --keys 10 --value-size 80000 --callers 10 --requests 500 --time 10m --warm-up 0s --keep")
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

// TestStalledReadersTakeLittle has clients for each GET of the request table that read nothing of the answer.
func TestStalledReadersTakeLittle(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "300MiB")
	root, err := harness.ProjectRoot()
	must(t, err)
	table, err := os.ReadFile(root + "/docs/operating/requests.md")
	must(t, err)
	rows := regexp.MustCompile("`GET (?:/okapi/v1/)?([a-z/{}]+)`").FindAllStringSubmatch(string(table), -1)
	if len(rows) < 20 {
		t.Fatalf("the table has only %q", rows)
	}
	for _, keys := range []int{4000, 18} {
		s := newSingle(t).start()
		s.do("bench put --time 10m --warm-up 0s --callers 4 --keep --keys", keys, "--requests", keys, "--value-size", 16_000_000/keys)
		s.ForgetPeak()
		_, before := s.Memory()
		for _, row := range rows {
			stall(t, s, strings.ReplaceAll(row[1], "{name}", "web"))
		}
		if n := strings.Count(s.do("log -r key: --limit 18 -o jsonl"), "\n"); n != 18 {
			t.Errorf("a client that reads gets %d of 18 changes", n)
		}
		if peak, _ := s.Memory(); peak > before+300*mib {
			t.Errorf("with %d keys, the member has grown from %d to %d MiB", keys, before/mib, peak/mib)
		}
		s.Kill()
	}
}

// stall sends a request on 100 connections at once. It returns when one of them has got a byte.
func stall(t *testing.T, s single, request string) {
	answered := make(chan struct{}, 100)
	for range cap(answered) {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", s.Client)
		must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, err = fmt.Fprintf(conn, "GET /okapi/v1/%s?name=key:&recursive=true&newer=1&from=1&pattern=.&text=a HTTP/1.1\r\nHost: %s\r\n\r\n", request, s.Client)
		must(t, err)
		go func() {
			_, _ = conn.Read(make([]byte, 1))
			answered <- struct{}{}
		}()
	}
	<-answered
}

func TestTimeZonesAreBuiltIn(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	if err := syscall.Mount("tmpfs", "/usr/share/zoneinfo", "tmpfs", 0, ""); !os.IsNotExist(err) {
		must(t, err)
	}
	s := newSingle(t).start()
	s.put("/config", "present")
	t.Setenv("GOROOT", t.TempDir())
	t.Setenv("TZ", "Asia/Shanghai") // As UTC, this time would be in the future.
	soon := time.Now().UTC().Add(8*time.Hour + 30*time.Second).Format(time.DateTime)
	awaitText(t, "present", "get /config --endpoints", s.Client, "--at", strings.Replace(soon, " ", "T", 1))
}

func TestReserveFitsTheDiskOfTheLog(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	dir := t.TempDir()
	must(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=200m"))
	t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	s := newSingle(t, "--wal-dir", dir).start()
	if s.put("key:config", "v"); s.Logged("almost full") != "" {
		t.Error("an empty disk is low")
	}
}
