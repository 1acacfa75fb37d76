package boot

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// exchanger returns a member that its cluster has refused. It has a data directory, and a log in --wal-dir.
func exchanger(t *testing.T, reason error) (m *startingMember, folder, log string) {
	t.Helper()
	folder, log = filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "okapi")
	m = &startingMember{Member: Member{Config: load(t, "data-dir="+folder, "wal-dir="+filepath.Dir(log)), Log: slog.New(slog.DiscardHandler), Directory: cluster.Directory{FS: vfs.OS(), Path: folder}}}
	m.Identity = newIdentity(m.Config, 10, 2)
	lock, err := m.Directory.Lock()
	if err != nil {
		t.Fatal(err)
	}
	if err := m.Directory.Create(m.Identity); err != nil {
		t.Fatal(err)
	}
	if err := m.placeLog(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(log, "segment"), []byte("log"), 0o600); err != nil {
		t.Fatal(err)
	}
	lock.Close()
	m.Earlier.refused, m.Identity = &rejoinReason{error: reason, former: m.Identity}, newIdentity(m.Config, 10, 3)
	return m, folder, log
}

// New data take the place of the refused ones. These are kept, also if only the others say that the member was removed.
func TestSwap(t *testing.T) {
	const want = "log"
	for _, reason := range []error{replica.ErrRemoved, replica.ErrDirectoryRefused} {
		m, folder, log := exchanger(t, reason)
		must(t, m.makeDirectory(), m.placeLog(), m.lock.Close())
		if have, err := m.Directory.Load(); err != nil || have.MemberID != 3 {
			t.Errorf("%v: the data directory is that of %+v, %v", reason, have, err)
		}
		if text, _ := os.ReadFile(filepath.Join(folder, cluster.FormerFolder, cluster.LogFolder, "segment")); string(text) != want {
			t.Errorf("%v: the former log is %q, want %q", reason, text, want)
		}
		if got := m.Directory.FormerData(); !slices.Equal(got, []string{cluster.FormerFolder, log + ".apart"}) {
			t.Errorf("%v: the former data are %q", reason, got)
		}
		if have := entries(t, log); len(have) > 0 {
			t.Errorf("%v: the new log has %q", reason, have)
		}
	}
}

// A removed member waits for its cluster, and other data are mounted meanwhile. It does not delete those.
func TestRemovedMemberKeepsOtherData(t *testing.T) {
	m, _, log := exchanger(t, replica.ErrRemoved)
	m.Earlier.refused.former.Directory++
	if err := m.makeDirectory(); !errors.Is(err, join.ErrDataAppeared) || len(entries(t, log)) != 1 {
		t.Errorf("%v, and the log has %q", err, entries(t, log))
	}
	must(t, m.lock.Close())
}

// An earlier release renames whole directories. A crash in between leaves the former one or the new one, never none.
func TestSwapCutShort(t *testing.T) {
	for renamed, want := range []uint64{2, 3, 3} { // steps that were done: the former directory, then its log
		m, folder, log := exchanger(t, replica.ErrDirectoryRefused)
		must(t, cluster.Directory{FS: m.Directory.FS, Path: folder + ".next"}.Create(m.Identity))
		for _, name := range []string{folder, log}[:renamed] {
			must(t, os.Rename(name, name+".former"))
		}
		m.Earlier.refused = nil
		must(t, m.prepareDirectory(), m.lock.Close())
		if text, err := os.ReadFile(filepath.Join(folder+".former", cluster.LogFolder, "segment")); renamed > 0 && string(text) != "log" {
			t.Errorf("cut after %d steps: the former log is lost: %v", renamed, err)
		}
		if m.Identity.MemberID != want {
			t.Errorf("cut after %d steps: this is member %d, want %d", renamed, m.Identity.MemberID, want)
		}
	}
}

// An operator has moved former data away. Their log is still in --wal-dir, and the next former log gets another name.
func TestFormerLogIsKept(t *testing.T) {
	m, folder, log := exchanger(t, replica.ErrDirectoryRefused)
	must(t, os.Mkdir(log+".apart", 0o700))
	writeFile(t, log+".apart/segment", []byte("older"))
	must(t, m.makeDirectory(), m.lock.Close())
	for name, want := range map[string]string{log + ".apart/segment": "older", folder + "/okapi.former.2/wal/segment": "log"} {
		if text, err := os.ReadFile(name); string(text) != want {
			t.Errorf("%s has %q, %v; want %q", name, text, err, want)
		}
	}
}

// A copy of a data directory has the link to the log of the original, and must not take that log.
func TestCopyLeavesLogOfOriginal(t *testing.T) {
	m, _, log := exchanger(t, replica.ErrDirectoryRefused)
	original, err := vfs.OS().Lock(filepath.Join(log, "lock"))
	must(t, err)
	m.Config.WALDir = t.TempDir()
	if m.makeDirectory() == nil || m.requireOwnLog() == nil || !exists(filepath.Join(log, "segment")) {
		t.Error("the copy is not refused")
	}
	must(t, m.lock.Close(), original.Close())
}
