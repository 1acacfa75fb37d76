package server

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// exchanger returns a member that its cluster has refused. It has a data directory, and a log in --wal-dir.
func exchanger(t *testing.T, reason error) (m *member, folder, log string) {
	t.Helper()
	folder, log = filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "okapi")
	m = &member{cfg: load(t, "data-dir="+folder, "wal-dir="+filepath.Dir(log)), log: slog.New(slog.DiscardHandler), directory: cluster.Directory{FS: vfs.OS(), Path: folder}}
	m.identity = newIdentity(m.cfg, 10, 2)
	lock, err := m.directory.Lock()
	if err != nil {
		t.Fatal(err)
	}
	if err := m.directory.Create(m.identity); err != nil {
		t.Fatal(err)
	}
	if err := m.placeLog(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(log, "segment"), []byte("log"), 0o600); err != nil {
		t.Fatal(err)
	}
	lock.Close()
	m.refused, m.identity = &rejoinReason{error: reason, former: m.identity}, newIdentity(m.cfg, 10, 3)
	return m, folder, log
}

func entries(t *testing.T, folder string) (all []string) {
	t.Helper()
	have, err := os.ReadDir(folder)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range have {
		all = append(all, e.Name())
	}
	return all
}

// New data take the place of the refused ones. These are kept, also if only the others say that the member was removed.
func TestSwap(t *testing.T) {
	const want = "log"
	for _, reason := range []error{replica.ErrRemoved, replica.ErrDirectoryRefused} {
		m, folder, log := exchanger(t, reason)
		must(t, m.makeDirectory(), m.placeLog(), m.lock.Close())
		if have, err := m.directory.Load(); err != nil || have.MemberID != 3 {
			t.Errorf("%v: the data directory is that of %+v, %v", reason, have, err)
		}
		if text, _ := os.ReadFile(filepath.Join(folder, cluster.FormerFolder, logFolder, "segment")); string(text) != want {
			t.Errorf("%v: the former log is %q, want %q", reason, text, want)
		}
		if got := m.directory.FormerData(); !slices.Equal(got, []string{cluster.FormerFolder, log + ".apart"}) {
			t.Errorf("%v: the former data are %q", reason, got)
		}
		if have := entries(t, log); len(have) > 0 {
			t.Errorf("%v: the new log has %q", reason, have)
		}
	}
}

// A removed member deletes its old data only if the cluster has all of them, whether it ran at its removal or not.
func TestRemovedMemberNeedsProof(t *testing.T) {
	t.Parallel()
	for _, event := range []string{"removed while it runs", "removed while it is down", "removed again by older copies"} {
		simulate(t, func(t *testing.T) {
			s := newSite(t, "serve", 3)
			s.env = []string{"OKAPI_AUTO_JOIN=true", smallSnapshots}
			a, b, c := s.machines[0], s.machines[1], s.machines[2]
			links := newPartitions(t, s.seekers()...)
			s.serve(a, b, c)
			a.lead()
			copyA, copyB := a.copyDisk(), b.copyDisk()
			c.write()
			if event == "removed while it is down" {
				s.down(c)
			}
			a.remove(c)
			time.Sleep(5 * time.Second)
			s.down(c)
			var want []string
			if event == "removed again by older copies" {
				want = []string{cluster.FormerFolder}
				a.mount(copyA)
				b.mount(copyB)
				s.serve(a, b)
				a.remove(c)
				links.cutOneWay(a.seeker, c.seeker) // So they do not see the fork.
				links.cutOneWay(b.seeker, c.seeker)
				c.up()
				time.Sleep(10 * time.Second)
				links.heal()
			}
			s.serve(c)
			if got := statusAt(t, c.client).Member.Disk.Former; !slices.Equal(got, want) {
				t.Errorf("%s: the former data are %q, want %q", event, got, want)
			}
		})
	}
}

// A removed member waits for its cluster, and other data are mounted meanwhile. It does not delete those.
func TestRemovedMemberKeepsOtherData(t *testing.T) {
	m, _, log := exchanger(t, replica.ErrRemoved)
	m.refused.former.Directory++
	if err := m.makeDirectory(); !errors.Is(err, errDataAppeared) || len(entries(t, log)) != 1 {
		t.Errorf("%v, and the log has %q", err, entries(t, log))
	}
	must(t, m.lock.Close())
}

// An earlier release renames whole directories. A crash in between leaves the former one or the new one, never none.
func TestSwapCutShort(t *testing.T) {
	for renamed, want := range []uint64{2, 3, 3} { // steps that were done: the former directory, then its log
		m, folder, log := exchanger(t, replica.ErrDirectoryRefused)
		must(t, cluster.Directory{FS: m.directory.FS, Path: folder + ".next"}.Create(m.identity))
		for _, name := range []string{folder, log}[:renamed] {
			must(t, os.Rename(name, name+".former"))
		}
		m.refused = nil
		must(t, m.prepareDirectory(), m.lock.Close())
		if text, err := os.ReadFile(filepath.Join(folder+".former", logFolder, "segment")); renamed > 0 && string(text) != "log" {
			t.Errorf("cut after %d steps: the former log is lost: %v", renamed, err)
		}
		if m.identity.MemberID != want {
			t.Errorf("cut after %d steps: this is member %d, want %d", renamed, m.identity.MemberID, want)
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

// A member that its cluster has refused may have the last data that exist. So it does not found a cluster, even if all
// others have no data, and it keeps the others from doing so.
func TestRefusedMemberFoundsNothing(t *testing.T) {
	t.Parallel()
	address := "http://" + freeAddress(t)
	flags := []string{"auto-join=true", "initial-cluster=n1=" + address + ",n2=http://n2:2380"}
	refused := joiner{cfg: load(t, append(flags, "name=n1", "listen-peer-urls="+address, "initial-advertise-peer-urls="+address)...), former: cluster.Identity{ClusterID: 10, MemberID: 1}}
	refused.founder = newFounder(cluster.Directory{}, slog.New(slog.DiscardHandler))
	empty := joinAnswer{address: "http://n2:2380", JoinResponse: transport.JoinResponse{Status: transport.JoinFounding, Cluster: 10}}
	if next := refused.decide([]joinAnswer{empty}); !strings.Contains(next.waitsFor, "keeps its data until") {
		t.Errorf("nobody else has data, and it waits: %q", next.waitsFor)
	}
	stop, err := refused.serveQuestions(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	other := joiner{cfg: load(t, append(flags, "name=n2", "initial-advertise-peer-urls=http://n2:2380")...), founding: cluster.Founding{ClusterID: 10}}
	if next := other.decide(other.ask(t.Context(), []config.Member{{Name: "n1", PeerURLs: []string{address}}}, cluster.Proposal{})); !strings.Contains(next.waitsFor, "the cluster has data but does not serve") {
		t.Errorf("the other one waits: %q", next.waitsFor)
	}
}

// A copy of a data directory has the link to the log of the original, and must not take that log.
func TestCopyLeavesLogOfOriginal(t *testing.T) {
	m, _, log := exchanger(t, replica.ErrDirectoryRefused)
	original, err := vfs.OS().Lock(filepath.Join(log, "lock"))
	must(t, err)
	m.cfg.WALDir = t.TempDir()
	if m.makeDirectory() == nil || m.requireOwnLog() == nil || !exists(filepath.Join(log, "segment")) {
		t.Error("the copy is not refused")
	}
	must(t, m.lock.Close(), original.Close())
}
