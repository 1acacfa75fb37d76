package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// model is the expected content of a log, as plain slices.
type model struct {
	hs      wal.HardState
	mark    wal.Mark
	entries []*raftpb.Entry // behind the mark
}

func (m model) last() uint64 { return m.mark.Index + uint64(len(m.entries)) }

func (m model) append(hs wal.HardState, entries []*raftpb.Entry) model {
	if hs != (wal.HardState{}) {
		m.hs = hs
	}
	if len(entries) > 0 {
		kept := entries[0].GetIndex() - m.mark.Index - 1
		m.entries = append(slices.Clone(m.entries[:kept]), entries...)
	}
	return m
}

func (m model) moveMark(mark wal.Mark) model {
	if mark.Index <= m.mark.Index {
		return m
	}
	at := mark.Index - m.mark.Index - 1
	if at < uint64(len(m.entries)) && m.entries[at].GetTerm() == mark.Term {
		m.entries = slices.Clone(m.entries[at+1:])
	} else {
		m.entries = nil
	}
	m.mark = mark
	return m
}

func (m model) String() string {
	return fmt.Sprintf("%+v %+v %s", m.hs, m.mark, strings.Join(show(m.entries), ","))
}

// equal is a fast comparison; String shows a difference.
func (m model) equal(n model) bool {
	return m.hs == n.hs && m.mark == n.mark && slices.EqualFunc(m.entries, n.entries, func(a, b *raftpb.Entry) bool {
		return a.GetIndex() == b.GetIndex() && a.GetTerm() == b.GetTerm() && a.GetType() == b.GetType() &&
			bytes.Equal(a.GetData(), b.GetData())
	})
}

func recovered(l *wal.Log, found *wal.Recovered) model {
	return model{hs: found.HardState, mark: found.Mark, entries: behindMark(l, found)}
}

// behindMark reads all entries behind the mark of a log that was just opened.
func behindMark(l *wal.Log, found *wal.Recovered) []*raftpb.Entry {
	_, last := l.Bounds()
	entries, err := l.Entries(found.Mark.Index+1, last+1, math.MaxUint64)
	if err != nil {
		panic(err) // Open has read all of them
	}
	return entries
}

// world is a log under test, with its expected content. After each crash that is synced. If the crash came during a
// sync, next is allowed too.
type world struct {
	log          *wal.Log
	synced, next model
	inSync       bool
}

// run opens the log and does the workload until an error.
func (w *world) run(m *vfs.Mem) (err error) {
	w.log, _, err = wal.Open(m, dir, owner(), small())
	if err != nil {
		return err
	}
	defer w.log.Close()
	for _, step := range workload() {
		if err := step(w); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) append(term uint64, first, last uint64) error {
	hs := wal.HardState{Term: term, Vote: term % 3, Commit: w.next.mark.Index}
	if first > last {
		hs.Commit = w.next.last()
	}
	w.next = w.next.append(hs, span(first, last, term))
	return w.log.Append(hs, span(first, last, term))
}

func (w *world) sync() error {
	w.inSync = true
	if err := w.log.Sync(); err != nil {
		return err
	}
	w.inSync = false
	w.synced = w.next
	return nil
}

// workload is a short sequence with everything in it: appends that share a sync, truncated suffixes, votes alone,
// several segments, a batch larger than its prepared space, own snapshots and snapshots from the leader, releases.
func workload() []func(*world) error {
	add := func(term, first, last uint64) func(*world) error {
		return func(w *world) error { return w.append(term, first, last) }
	}
	mark := func(index, term uint64) func(*world) error {
		return func(w *world) error {
			w.next = w.next.moveMark(wal.Mark{Index: index, Term: term})
			return w.log.Mark(wal.Mark{Index: index, Term: term})
		}
	}
	release := func(index uint64) func(*world) error {
		return func(w *world) error { return release(w.log, index) }
	}
	sync := (*world).sync
	one := func(size int) func(*world) error {
		return func(w *world) error {
			e := []*raftpb.Entry{entry(w.next.last()+1, w.next.hs.Term, strings.Repeat("b", size))}
			w.next = w.next.append(wal.HardState{}, e)
			return w.log.Append(wal.HardState{}, e)
		}
	}
	return []func(*world) error{
		add(1, 1, 3), one(14 << 10), sync, add(2, 4, 5), add(2, 6, 6), sync, one(14 << 10), sync, add(2, 5, 9), sync,
		add(3, 1, 0), sync, add(3, 10, 30), sync, mark(8, 2), sync, add(3, 31, 31), sync,
		release(8), add(3, 32, 300), sync, add(4, 200, 201), add(4, 201, 260), sync, mark(240, 4),
		add(4, 261, 262), sync, release(240), one(33 << 10), sync, add(5, 264, 264), sync,
		mark(500, 6), add(6, 501, 502), sync, release(500), add(6, 503, 503), sync, add(6, 504, 504), sync,
		add(6, 505, 505), sync, mark(504, 6), sync, add(7, 506, 506), sync, release(504), add(7, 507, 508),
	}
}

func emptyDisk() *vfs.Mem {
	m := vfs.NewMem(1)
	if err := errors.Join(m.MkdirAll("data"), m.SyncDir("/")); err != nil {
		panic(err) // a test cannot go on
	}
	return m
}

// count returns the operations of a workload without faults.
func count(t *testing.T) vfs.Counts {
	t.Helper()
	m, w := emptyDisk(), &world{}
	m.SetFaults(vfs.Faults{})
	must(t, w.run(m))
	return m.Counts()
}

// verify opens the log on a disk and compares it with what is allowed. It returns what was recovered.
func (w *world) verify(m *vfs.Mem) (model, *wal.Cut, error) {
	l, found, err := wal.Open(m, dir, owner(), small())
	if err != nil {
		return model{}, nil, err
	}
	defer l.Close()
	got := recovered(l, found)
	switch {
	case got.equal(w.synced):
	case w.inSync && found.Cut == nil && got.equal(w.next):
	default:
		return got, found.Cut, fmt.Errorf("recovered other entries (-synced +got):\n%s", cmp.Diff(w.synced.String(), got.String()))
	}
	if c := found.Cut; c != nil && !w.inSync {
		return got, c, fmt.Errorf("cut %+v, but no sync was under way", *c)
	}
	return got, found.Cut, nil
}

// goOn appends to a recovered log and checks that it survives a power cut.
func goOn(m *vfs.Mem, held model) error {
	l, _, err := wal.Open(m, dir, owner(), small())
	if err != nil {
		return err
	}
	defer l.Close()
	more := span(held.last()+1, held.last()+3, 90)
	hs := wal.HardState{Term: 90, Commit: held.last()}
	if err := errors.Join(l.Append(hs, more), l.Sync()); err != nil {
		return err
	}
	want := held.append(hs, more)
	l2, found, err := wal.Open(m.Clone(vfs.Survival{Percent: 0}), dir, owner(), small())
	if err != nil {
		return err
	}
	defer l2.Close()
	if got := recovered(l2, found); !got.equal(want) {
		diff := cmp.Diff(want.String(), got.String())
		return fmt.Errorf("entries appended after the crash differ (-want +got):\n%s", diff)
	}
	return nil
}

func survivals() []vfs.Survival {
	return []vfs.Survival{
		{Percent: 0}, {Percent: 100}, {Percent: 50, Seed: 1}, {Percent: 50, Seed: 2},
		{Percent: 90, Seed: 3}, {Percent: 97, Seed: 4}, {Percent: 15, Seed: 5},
	}
}

// TestEveryCrashPoint stops the disk at each operation of the workload, lets a part of the unsynced data survive, and
// opens the log again.
func TestEveryCrashPoint(t *testing.T) {
	t.Parallel()
	total, cases, cuts := count(t).Changes, 0, 0
	for stop := 1; stop <= total; stop++ {
		m, w := emptyDisk(), &world{}
		m.SetFaults(vfs.Faults{StopAt: stop})
		if err := w.run(m); err != nil && !errors.Is(err, vfs.ErrStopped) {
			t.Fatalf("stop %d: %v", stop, err)
		}
		for _, s := range survivals() {
			cases++
			after := m.Clone(s)
			got, cut, err := w.verify(after)
			if err != nil {
				t.Fatalf("stop %d, %+v: %v", stop, s, err)
			}
			if cut != nil {
				cuts++
			}
			if err := goOn(after, got); err != nil {
				t.Fatalf("stop %d, %+v: %v", stop, s, err)
			}
		}
	}
	t.Logf("wal: %d crash points x %d survivals = %d crashes, 0 lost, 0 invented, %d torn batches cut",
		total, len(survivals()), cases, cuts)
	if cuts == 0 {
		t.Error("no crash tore a batch: the test does not test")
	}
}

// TestEveryCrashPointOfOpen crashes a second time while Open repairs the first crash.
func TestEveryCrashPointOfOpen(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	total, cases, repaired := count(t).Changes, 0, 0
	for stop := 1; stop <= total; stop++ {
		m, w := emptyDisk(), &world{}
		m.SetFaults(vfs.Faults{StopAt: stop})
		_ = w.run(m) // stopped, see TestEveryCrashPoint
		first := m.Clone(vfs.Survival{Percent: 80, Seed: uint64(stop)})
		_, cut, err := w.verify(first.Clone(vfs.Survival{Percent: 100}))
		must(t, err)
		if cut != nil {
			repaired++
		}
		for again := 1; ; again++ {
			after := first.Clone(vfs.Survival{Percent: 100})
			after.SetFaults(vfs.Faults{StopAt: again})
			if _, _, err := w.verify(after); err == nil {
				break
			} else if !errors.Is(err, vfs.ErrStopped) {
				t.Fatalf("stop %d, again %d: %v", stop, again, err)
			}
			for _, s := range survivals()[:effort.Pick(3, 7)] {
				cases++
				if err := w.verifyTwice(after.Clone(s), cut); err != nil {
					t.Fatalf("stop %d, again %d, %+v: %v", stop, again, s, err)
				}
			}
		}
	}
	t.Logf("wal: %d crashes inside Open, 0 lost, 0 invented, %d of the logs had a torn batch and no cut was forgotten", cases, repaired)
	if repaired == 0 {
		t.Error("no log had a torn batch: the test does not test")
	}
}

// TestFailedWriteOfOpen lets each write fail by which Open repairs a torn log, in the middle of a sector. The next Open
// must reach the same result.
func TestFailedWriteOfOpen(t *testing.T) {
	torn, held := newMem(t), model{}
	l, _ := open(t, torn, small())
	for i := uint64(1); i <= 2; i++ {
		e := []*raftpb.Entry{entry(i, 1, strings.Repeat("x", 9000))}
		appendSync(t, l, wal.HardState{Term: 1}, e)
		if i == 1 {
			held = held.append(wal.HardState{Term: 1}, e)
		}
	}
	must(t, l.Close())
	tearLast(t, torn)
	failed := 0
	for write := 1; write <= 3; write++ { // of the cut, of the zeros, and of the last whole batch
		for _, partial := range []int{100, 700, 5000} {
			m := torn.Clone(vfs.Survival{})
			m.SetFaults(vfs.Faults{FailWrite: write, PartialBytes: partial})
			if _, _, err := wal.Open(m, dir, owner(), small()); !errors.Is(err, vfs.ErrInjected) {
				t.Fatalf("write %d, %d bytes of it: Open = %v, want the injected error", write, partial, err)
			}
			failed++
			m.SetFaults(vfs.Faults{})
			l, found := open(t, m, small())
			if got := recovered(l, found); !got.equal(held) || found.Cut == nil || found.Cut.KeptIndex != 1 {
				t.Errorf("write %d, %d bytes of it: recovered %v, cut %+v", write, partial, got, found.Cut)
			}
			must(t, l.Close())
		}
	}
	t.Logf("wal: %d failed writes of a repair, 0 lost", failed)
}

// verifyTwice verifies a disk that crashed during an Open that had found cut.
func (w *world) verifyTwice(m *vfs.Mem, cut *wal.Cut) error {
	got, again, err := w.verify(m)
	if err != nil {
		return err
	}
	// The second Open may find less of the torn batch than the first, but it must still report the cut.
	if cut != nil && (again == nil || again.KeptIndex != cut.KeptIndex || again.Known && *again != *cut) {
		return fmt.Errorf("the cut was %+v and became %+v", cut, again)
	}
	if again == nil {
		return nil // TestEveryCrashPoint goes on from here
	}
	return goOn(m, got)
}

// TestEveryFailedWrite lets each write fail, starts the process again on the same machine, and then cuts the power.
func TestEveryFailedWrite(t *testing.T) {
	t.Parallel()
	cases, total := 0, count(t).Writes
	stride := effort.Pick(3, 1) // A short run lets each write fail in a third of the ways.
	for n := 1; n <= total; n++ {
		for i, partial := range []int{0, 1, 511, 512, 700, 4096, 1 << 20} {
			if (n+i)%stride != effort.Offset(stride) {
				continue
			}
			cases++
			restart(t, vfs.Faults{FailWrite: n, PartialBytes: partial})
		}
	}
	t.Logf("wal: %d writes failed in %d ways, 0 lost, 0 invented", total, cases)
}

// TestEveryFailedSync does the same with each sync. What a failed sync dropped stays visible until the power is cut,
// and later syncs succeed.
func TestEveryFailedSync(t *testing.T) {
	t.Parallel()
	total := count(t).Syncs
	for n := 1; n <= total; n++ {
		restart(t, vfs.Faults{FailSync: n})
	}
	t.Logf("wal: %d syncs failed, 0 lost, 0 invented", total)
}

// restart runs the workload until a fault and checks that the log stays unusable. Then it opens the log on the same
// system, and again after a power cut.
func restart(t *testing.T, f vfs.Faults) {
	t.Helper()
	m, w := emptyDisk(), &world{}
	m.SetFaults(f)
	err := w.run(m)
	if !errors.Is(err, vfs.ErrInjected) {
		t.Fatalf("%+v: run = %v, want the injected error", f, err)
	}
	m.SetFaults(vfs.Faults{})
	got, _, err := w.verify(m)
	if err != nil {
		t.Fatalf("%+v: %v", f, err)
	}
	for _, s := range survivals()[:4] {
		held := world{synced: got, inSync: w.inSync}
		held.next = got
		if _, _, err := held.verify(m.Clone(s)); err != nil {
			t.Fatalf("%+v, then %+v: %v", f, s, err)
		}
	}
	if err := goOn(m, got); err != nil {
		t.Fatalf("%+v: %v", f, err)
	}
}

// TestCrashAfterFailedSync starts the process again on the same system after each failed sync. It then appends a batch
// that needs more prepared space, and stops at each operation of its sync. Open must not rely on data that the failed
// sync left in memory only.
func TestCrashAfterFailedSync(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	total, cases := count(t).Syncs, 0
	for n := 1; n <= total; n++ {
		for stop := 1; ; stop++ {
			again, m := failSyncThenStop(t, n, stop)
			if again == nil {
				break // the sync of the large batch has fewer operations
			}
			for seed := range effort.Seeds(4, 16) {
				s := vfs.Survival{Percent: 50, Seed: seed}
				cases++
				if _, _, err := again.verify(m.Clone(s)); err != nil {
					t.Fatalf("sync %d, stop %d, %+v: %v", n, stop, s, err)
				}
			}
		}
	}
	t.Logf("wal: %d crashes after a failed sync and a restart, 0 lost, 0 invented", cases)
}

// failSyncThenStop returns the stopped disk and its allowed content, or nil if nothing was stopped.
func failSyncThenStop(t *testing.T, failSync, stop int) (*world, *vfs.Mem) {
	t.Helper()
	m, w := emptyDisk(), &world{}
	m.SetFaults(vfs.Faults{FailSync: failSync})
	if err := w.run(m); !errors.Is(err, vfs.ErrInjected) {
		t.Fatalf("sync %d: run = %v, want the injected error", failSync, err)
	}
	m.SetFaults(vfs.Faults{})
	l, found, err := wal.Open(m, dir, owner(), small())
	must(t, err)
	held := recovered(l, found)
	e := []*raftpb.Entry{entry(held.last()+1, 9, strings.Repeat("large", 3<<10))}
	again := &world{log: l, synced: held, next: held.append(wal.HardState{}, e), inSync: true}
	m.SetFaults(vfs.Faults{StopAt: stop})
	if err := errors.Join(l.Append(wal.HardState{}, e), l.Sync()); err == nil {
		return nil, nil
	}
	return again, m
}

// TestPoison checks that nothing is written after a failure.
func TestPoison(t *testing.T) {
	for name, f := range map[string]vfs.Faults{"write": {FailWrite: 1}, "sync": {FailSync: 1}} {
		t.Run(name, func(t *testing.T) {
			m := newMem(t)
			l, _ := open(t, m, small())
			m.SetFaults(f)
			must(t, l.Append(wal.HardState{Term: 1}, span(1, 1, 1)))
			first := l.Sync()
			if !errors.Is(first, vfs.ErrInjected) {
				t.Fatalf("Sync = %v", first)
			}
			before := m.Counts().Changes
			for i, err := range []error{
				l.Sync(), l.Append(wal.HardState{}, span(2, 2, 1)), l.Mark(wal.Mark{Index: 1, Term: 1}),
				release(l, 1), l.ClearCut(),
			} {
				if err != first {
					t.Errorf("call %d = %v, want the first error", i, err)
				}
			}
			if got := m.Counts().Changes; got != before {
				t.Errorf("%d operations after the failure", got-before)
			}
			must(t, l.Close())
		})
	}
}

func TestDiskFull(t *testing.T) {
	cases := 0
	for limit := int64(1); limit < 200<<10; limit += 1777 {
		m, w := emptyDisk(), &world{}
		m.SetFaults(vfs.Faults{LimitBytes: limit})
		err := w.run(m)
		if err == nil {
			break
		}
		if !errors.Is(err, vfs.ErrNoSpace) {
			t.Fatalf("limit %d: %v", limit, err)
		}
		cases++
		m.SetFaults(vfs.Faults{})
		if _, _, err := w.verify(m); err != nil {
			t.Fatalf("limit %d: %v", limit, err)
		}
	}
	t.Logf("wal: disk full at %d sizes, 0 lost", cases)
}

// threeRecords returns a disk with a few batches, their content, and the bounds of the last three batches.
func threeRecords(t *testing.T) (m *vfs.Mem, held model, from, to int64) {
	t.Helper()
	m = newMem(t)
	l, held := fourBatches(t, m, func() {})
	must(t, l.Close())
	return m.Clone(vfs.Survival{Percent: 0}), held, 2 * 4096, 5 * 4096
}

// fourBatches opens a log in one segment and writes four batches. It calls after following each of them.
func fourBatches(t *testing.T, m *vfs.Mem, after func()) (l *wal.Log, held model) {
	t.Helper()
	l, _ = open(t, m, wal.Options{SegmentBytes: 32 << 10, PrepareBytes: 24 << 10})
	for i := uint64(1); i <= 4; i++ {
		hs := wal.HardState{Term: i, Vote: i, Commit: i - 1}
		appendSync(t, l, hs, span(i, i, i))
		held = held.append(hs, span(i, i, i))
		after()
	}
	return l, held
}

// TestEveryBitFlip inverts every bit of the last three batches, and some bits of the file header and of the zeros after
// the end. In short runs it takes a sample.
func TestEveryBitFlip(t *testing.T) {
	stride := effort.Pick[int64](97, 1)
	_, _, from, to := threeRecords(t)
	for at := from; at < to; at += 4096 {
		t.Run(fmt.Sprintf("batch at %d", at), func(t *testing.T) {
			t.Parallel()
			n := flipEach(t, at*8, (at+4096)*8, stride)
			t.Logf("wal: %d bits of the record at %d flipped, %d refused with file and offset, 0 lost", n, at, n)
		})
	}
	flipEach(t, 0, 24<<10*8, 101)
}

// flipEach inverts bits one at a time and checks that the log is refused each time.
func flipEach(t *testing.T, from, to, stride int64) (flips int) {
	t.Helper()
	m, held, _, _ := threeRecords(t)
	name := lastSegment(m)
	for bit := from + int64(effort.Offset(int(stride))); bit < to; bit += stride {
		flips++
		must(t, m.FlipBit(name, bit))
		wantRefused(t, m, name, bit)
		must(t, m.FlipBit(name, bit))
	}
	l, found := open(t, m, small())
	if diff := cmp.Diff(held.String(), recovered(l, found).String()); diff != "" {
		t.Error(diff)
	}
	must(t, l.Close())
	return flips
}

// wantRefused checks that the log is refused, and that the error has the damaged sector.
func wantRefused(t *testing.T, m *vfs.Mem, name string, bit int64) {
	t.Helper()
	_, _, err := wal.Open(m, dir, owner(), small())
	var corrupt *wal.CorruptError
	if !errors.As(err, &corrupt) {
		t.Fatalf("bit %d: Open = %v, want a CorruptError", bit, err)
	}
	if corrupt.File != name || corrupt.Offset != bit/8/512*512 {
		t.Fatalf("bit %d is in the sector at %d: %v", bit, bit/8/512*512, err)
	}
}

// TestEveryLostSector zeroes each sector in turn, as if the disk had lost a write. In the last batch that looks like a
// crash: it is cut off and reported. Anywhere before, it is damage.
func TestEveryLostSector(t *testing.T) {
	m, held, from, to := threeRecords(t)
	name := lastSegment(m)
	raw, err := m.ReadFile(name)
	must(t, err)
	refused, cut := 0, 0
	for at := from; at < to; at += 512 {
		damaged := slices.Clone(raw)
		clear(damaged[at : at+512])
		c := m.Clone(vfs.Survival{Percent: 0})
		must(t, c.WriteFile(name, damaged))
		l, found, err := wal.Open(c, dir, owner(), small())
		var corrupt *wal.CorruptError
		switch {
		case errors.As(err, &corrupt) && at < to-4096:
			refused++
			if corrupt.Offset != at {
				t.Errorf("sector at %d: %v", at, err)
			}
		case err == nil && at >= to-4096:
			cut++
			want := &wal.Cut{KeptIndex: 3, KeptTerm: 3, Known: true, Index: 4, Term: 4}
			if diff := cmp.Diff(want, found.Cut); diff != "" {
				t.Errorf("sector at %d: cut differs:\n%s", at, diff)
			}
			wantEntries(t, held.entries[:3], behindMark(l, found))
		default:
			t.Errorf("sector at %d: %v, cut %+v", at, err, found)
		}
	}
	t.Logf("wal: %d lost sectors, %d refused, %d cut and reported, 0 silent", refused+cut, refused, cut)
}

// TestReadAfterEachSync reads the whole log by Entries after each sync.
func TestReadAfterEachSync(t *testing.T) {
	m, w := emptyDisk(), &world{}
	var err error
	w.log, _, err = wal.Open(m, dir, owner(), small())
	must(t, err)
	for i, step := range workload() {
		must(t, step(w))
		if w.synced.last() == w.synced.mark.Index {
			continue
		}
		got, err := w.log.Entries(w.synced.mark.Index+1, w.synced.last()+1, math.MaxUint64)
		must(t, err)
		if diff := cmp.Diff(show(w.synced.entries), show(got)); diff != "" {
			t.Fatalf("after step %d:\n%s", i, diff)
		}
	}
	must(t, w.log.Close())
}
