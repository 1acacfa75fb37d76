package archive

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// fakeLog has entries of 1,000 bytes from first on.
type fakeLog struct{ first uint64 }

func (l *fakeLog) Entries(lo, hi, _ uint64) (all []*raftpb.Entry, err error) {
	if lo < l.first {
		return nil, raft.ErrCompacted
	}
	for i := lo; i < min(hi, lo+3); i++ {
		data := make([]byte, 1000)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(data) // never fails
		all = append(all, &raftpb.Entry{Index: new(i), Term: new(uint64(1)), Data: data})
	}
	return all, nil
}
func (l *fakeLog) Scan(lo, hi uint64, fn func([]*raftpb.Entry) error) error {
	return consensus.EachEntries(l, lo-1, hi-1, fn)
}
func (l *fakeLog) Term(uint64) (uint64, error)  { return 1, nil }
func (l *fakeLog) Bounds() (first, last uint64) { return l.first, 1 << 40 }

// member is an archive on a disk in memory, with what it logs.
type member struct {
	*Archive
	disk     *vfs.Mem
	log      fakeLog
	logged   bytes.Buffer
	opts     Options
	lastEdit uint64
}

func newMember() *member {
	m := &member{disk: vfs.NewMem(1)}
	m.opts = Options{FS: m.disk, Dir: "data", SnapshotDir: "data/snap", Log: &m.log, Logger: slog.New(slog.NewTextHandler(&m.logged, nil)), Age: time.Hour, Bytes: 1 << 20}
	m.opts.LastEdit = func() uint64 { return m.lastEdit }
	return m
}

func (m *member) start(t *testing.T, newest uint64) {
	t.Helper()
	var err error
	if m.Archive, err = Open(m.opts, m.snapshot(newest)); err != nil {
		t.Fatal(err)
	}
}

// snapshot makes the file of a snapshot, without content.
func (m *member) snapshot(index uint64) apply.Point {
	_ = m.disk.MkdirAll(m.opts.SnapshotDir) // If one of both fails, no part can be added.
	_, _ = m.disk.Create(snapshot.Name(m.opts.SnapshotDir, index, 1))
	return pointAt(index)
}

// add adds the log up to an entry.
func (m *member) add(to uint64) { m.Add(m.snapshot(to), true) }

// pointAt returns the point after an entry, whose index is also the minute and each counter.
func pointAt(n uint64) apply.Point {
	return apply.Point{Position: consensus.Position{Index: n, Term: 1}, Moment: momentAt(n), Zxid: int64(n), Digest: n}
}

func momentAt(n uint64) state.Moment {
	return state.Moment{TimeMS: int64(n) * time.Minute.Milliseconds(), Revision: int64(n), Change: n}
}

// has says from which snapshot to which entry each part is.
func (m *member) has() (out string) {
	for _, p := range m.parts {
		out += fmt.Sprintf("%d-%d ", p.From.Index, p.To.Index)
	}
	return out
}

// TestWhichPartsStay: parts go because of their age or size, and not because of a crash or a gap.
func TestWhichPartsStay(t *testing.T) {
	m := newMember()
	check := func(what, want string) {
		t.Helper()
		files, err := m.disk.ReadDir("data/archive")
		if got := m.has(); got != want || err != nil && want != "" || len(files) != len(m.parts) {
			t.Errorf("%s: the archive has %q, want %q; the files are %q, %v", what, got, want, files, err)
		}
	}
	m.start(t, 1)
	check("empty", "")
	m.add(10)
	m.add(20)
	check("two parts", "1-10 10-20 ")
	m.start(t, 20)
	check("a restart", "1-10 10-20 ")
	m.add(75)
	check("the clock may be ahead", "1-10 10-20 20-75 ")
	m.add(76)
	check("what ends more than an hour ago goes", "10-20 20-75 75-76 ")
	if since, bytes := m.Since(); m.First() != 10 || since != momentAt(10).TimeMS || bytes < 65_000 {
		t.Errorf("the oldest snapshot that it needs is %d, want 10; it is from %d ms, and the archive has %d bytes", m.First(), since, bytes)
	}
	m.add(76)
	check("the same snapshot again", "10-20 20-75 75-76 ")
	m.start(t, 77)
	check("a crash between a snapshot and its part", "10-20 20-75 75-76 76-77 ")
	m.log.first = 105
	m.add(110)
	check("the log was replaced", "10-20 20-75 75-76 76-77 ")
	m.log.first = 116
	m.SkipTo(m.snapshot(115))
	m.add(120)
	check("a snapshot came from another member", "20-75 75-76 76-77 115-120 ")
	if since, _ := m.Since(); since != momentAt(115).TimeMS {
		t.Errorf("every moment is there from %d ms on, want those after the gap", since)
	}
	m.start(t, 119)
	check("a part is newer than the state", "20-75 75-76 76-77 ")
	m.Add(m.snapshot(140), false)
	check("the disk is almost full", "")
	m.opts.Bytes = 3000
	m.start(t, 140)
	for to := uint64(142); to < 150; to += 2 {
		m.add(to)
	}
	check("more than may be there", "146-148 ")
	m.opts.Age = 0
	m.start(t, 148)
	m.add(150)
	check("no history is wanted", "")
}

// TestEditsOutlastAFlood: if space is short, parts with edits stay, also through a restart. They get half of the space.
func TestEditsOutlastAFlood(t *testing.T) {
	m := newMember()
	m.opts.Bytes = 9500 // four parts of two entries
	m.start(t, 2)
	write := func(first, last uint64, edits ...uint64) string {
		for to := first; to <= last; to += 2 {
			if slices.Contains(edits, to) {
				m.lastEdit = to
			}
			m.add(to)
		}
		return m.has()
	}
	if got := write(4, 20, 6); got != "4-6 14-16 16-18 18-20 " || !m.Needs(4) || m.Needs(6) || !m.Needs(20) {
		t.Errorf("the archive has %q, and needs the snapshots 4, 6 and 20: %v, %v, %v", got, m.Needs(4), m.Needs(6), m.Needs(20))
	}
	m.start(t, 20)
	if got := write(22, 24); got != "4-6 18-20 20-22 22-24 " {
		t.Errorf("after a restart, the archive has %q", got)
	}
	if got := write(26, 40, 26, 28); got != "24-26 26-28 36-38 38-40 " {
		t.Errorf("with many edits, the archive has %q", got)
	}
}

// TestDamagedPart: a part that cannot be read costs its own entries, and nothing else. The member starts, and says why.
func TestDamagedPart(t *testing.T) {
	m := newMember()
	m.start(t, 1)
	for _, to := range []uint64{10, 20, 30} {
		m.add(to)
	}
	file, err := m.disk.Open(m.parts[1].name)
	if err == nil {
		_, err = file.WriteAt([]byte("damage"), 20)
	}
	if err != nil {
		t.Fatal(err)
	}
	if m.start(t, 30); m.has() != "1-10 20-30 " || !strings.Contains(m.logged.String(), "a part of the archive cannot be read") {
		t.Errorf("the archive has %q, and says %s", m.has(), &m.logged)
	}
	if strings.Contains(m.logged.String(), "restore a backup") {
		t.Errorf("the advice would lose the writes since the last backup: %s", &m.logged)
	}
}

// TestFindPart: each moment has the part in which it is, whatever names it. After all parts comes the log of the
// member.
func TestFindPart(t *testing.T) {
	m := newMember()
	m.start(t, 1)
	m.add(10)
	m.add(20)
	for want, moments := range map[uint64][]state.Moment{
		10: {{TimeMS: 1}, {Revision: 10}, {Change: 3}},
		20: {{TimeMS: momentAt(10).TimeMS + 1}, {Revision: 11}, {Change: 20}},
		25: {{TimeMS: momentAt(21).TimeMS}, {Revision: 21}, {Change: 21}},
	} {
		for _, at := range moments {
			if p := m.find(at, 25)[0]; p.To.Index != want {
				t.Errorf("%+v is in the part that ends at %d, want %d", at, p.To.Index, want)
			}
		}
	}
}

// TestEntriesAfter: entries come from a part up to its end, and from the log up to the head.
func TestEntriesAfter(t *testing.T) {
	m := newMember()
	m.start(t, 5)
	m.add(10)
	m.log.first = 11
	for index, want := range map[uint64][]uint64{4: nil, 5: {6, 7, 8, 9, 10}, 8: {9, 10}, 10: {11, 12, 13, 14}, 13: {14}} {
		end, entries, err := m.EntriesAfter(index, pointAt(14))
		if want == nil {
			if !errors.Is(err, ErrGone) {
				t.Errorf("behind %d: %v, want ErrGone", index, err)
			}
			continue
		}
		var read []uint64
		err = entries(func(page []*raftpb.Entry) error {
			for _, e := range page {
				read = append(read, e.GetIndex())
			}
			return nil
		})
		if err != nil || !slices.Equal(read, want) || end != pointAt(want[len(want)-1]) {
			t.Errorf("behind %d are %v up to %+v, want %v (%v)", index, read, end, want, err)
		}
	}
}

// TestEntriesAfterDamagedPart: damage among the entries of a part shows only when they are read. After that they are
// gone, so that backups go on with a snapshot and do not try that part for ever.
func TestEntriesAfterDamagedPart(t *testing.T) {
	m := newMember()
	m.start(t, 1)
	m.add(10)
	m.add(20)
	m.log.first = 21
	if err := m.disk.FlipBit(m.parts[0].name, 8*4000); err != nil {
		t.Fatal(err)
	}
	m.start(t, 20)
	_, entries, err := m.EntriesAfter(1, pointAt(25))
	if err != nil || entries(func([]*raftpb.Entry) error { return nil }) == nil {
		t.Fatalf("want a part that is found and cannot be read; Behind returns %v", err)
	}
	if _, _, err := m.EntriesAfter(1, pointAt(25)); !errors.Is(err, ErrGone) || m.has() != "10-20 " {
		t.Errorf("the next call returns %v, want ErrGone; the archive has %q", err, m.has())
	}
}

// TestDiskWithoutLimit: a disk in memory reports the largest int64 as its free space. The archive keeps its parts.
func TestDiskWithoutLimit(t *testing.T) {
	m := newMember()
	m.opts.Bytes = 0
	m.start(t, 1)
	m.add(10)
	if got, want := m.has(), "1-10 "; got != want {
		t.Errorf("the archive has %q, want %q", got, want)
	}
}

// A part of another cluster is not used, and not deleted. One of an earlier release has no id, and is used.
func TestPartOfOtherCluster(t *testing.T) {
	m := newMember()
	for cluster := range uint64(3) {
		m.opts.Cluster = cluster
		m.start(t, max(1, 10*cluster))
		m.add(10 * (cluster + 1))
	}
	m.opts.Cluster = 1
	_ = m.disk.WriteFile("data/archive/operator.log", nil) // It stays too.
	m.start(t, 20)
	if files, _ := m.disk.ReadDir("data/archive"); m.has() != "1-10 10-20 " || len(files) != 4 {
		t.Errorf("the archive has %q; the files are %q", m.has(), files)
	}
}

// TestSnapshotsGoBeforeTheLog: if space is short, parts share a base, also through a restart.
func TestSnapshotsGoBeforeTheLog(t *testing.T) {
	m := newMember()
	m.opts.Bytes = 250_000
	m.start(t, 1)
	name := func(index uint64) string { return snapshot.Name(m.opts.SnapshotDir, index, 1) }
	for to := uint64(2); to <= 20; to++ {
		if err := m.disk.WriteFile(name(to-1), make([]byte, 100_000)); err != nil {
			t.Fatal(err)
		}
		m.add(to)
	}
	if err := snapshot.PurgeExcept(m.disk, m.opts.SnapshotDir, 20, 1, m.Needs); err != nil {
		t.Fatal(err)
	}
	m.start(t, 20)
	had := m.Usage()
	if m.JoinChains(); had.SpareBase != 100_000 || m.Usage().Bases != had.Bases-100_000 || len(m.parts) != 19 {
		t.Errorf("the archive goes from %+v to %+v, and has %q; want one snapshot less, and all parts", had, m.Usage(), m.has())
	}
	if m.RemoveOldest(1); !strings.HasSuffix(m.has(), "19-20 ") || m.Needs(1) {
		t.Errorf("the archive has %q, want the newest part", m.has())
	}
}
