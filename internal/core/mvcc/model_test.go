package mvcc

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// model is a naive space: a list of all versions ever written, and a floor.
type model struct {
	versions []modelVersion
	floor    int64
	cut      uint64
}

func (m *model) isBelowFloor(v modelVersion) bool { return v.rev < m.floor || v.seq <= m.cut }

type modelVersion struct {
	key     string
	seq     uint64
	rev     int64
	deleted bool
	record  string
}

func (m *model) of(key string) []modelVersion {
	var out []modelVersion
	for _, v := range m.versions {
		if v.key == key {
			out = append(out, v)
		}
	}
	return out
}

// at returns the record of a key at seq.
func (m *model) at(key string, seq uint64) (record string, ok bool) {
	for _, v := range m.of(key) {
		if v.seq <= seq {
			record, ok = v.record, !v.deleted
		}
	}
	if !ok {
		record = ""
	}
	return record, ok
}

func (m *model) live(key string) bool {
	_, ok := m.at(key, 1<<62)
	return ok
}

func (m *model) keys() []string {
	set := map[string]bool{}
	for _, v := range m.versions {
		set[v.key] = true
	}
	return slices.Sorted(maps.Keys(set))
}

// bytes returns the number of live keys, their size, and the size of the history above the floor.
func (m *model) bytes() (keys int, live, history int64) {
	for _, k := range m.keys() {
		list := m.of(k)
		first := 0 // the oldest readable version
		for i, v := range list {
			if m.isBelowFloor(v) {
				first = i
			}
		}
		if m.isBelowFloor(list[first]) && list[first].deleted {
			first++
		}
		for i, v := range list[first:] {
			n := int64(len(v.key) + len(v.record))
			if first+i == len(list)-1 && !v.deleted {
				live += n
				keys++
			} else {
				history += n
			}
		}
	}
	return keys, live, history
}

// machine applies the same random steps to a space and the model.
type machine struct {
	space  *Space[string]
	model  model
	seq    uint64
	rev    int64
	pinned []uint64
	trims  bool // it calls ReclaimAtFloor
}

func (m *machine) write(t *rapid.T) {
	key := rapid.SampledFrom([]string{"a", "b", "c", "d", "e", "f"}).Draw(t, "key")
	record := rapid.StringN(0, 4, -1).Draw(t, "record")
	m.seq += rapid.Uint64Range(1, 2).Draw(t, "seq step")
	m.rev += rapid.Int64Range(0, 1).Draw(t, "rev step")
	v := modelVersion{key: key, seq: m.seq, rev: m.rev, record: record}
	if m.model.live(key) && rapid.IntRange(0, 2).Draw(t, "delete") == 0 {
		v.deleted = true
		m.space.Delete(m.space.Get(key), v.seq, v.rev, record)
	} else {
		m.space.Write(key, v.seq, v.rev, record)
	}
	m.model.versions = append(m.model.versions, v)
}

// refused writes like a command that is then refused and undone.
func (m *machine) refused(t *rapid.T) {
	seq, rev, kept := m.seq, m.rev, len(m.model.versions)
	for range rapid.IntRange(1, 5).Draw(t, "writes") {
		m.write(t)
	}
	m.space.Rollback(seq)
	m.seq, m.rev, m.model.versions = seq, rev, m.model.versions[:kept]
}

func (m *machine) setFloor(t *rapid.T) {
	rev := rapid.Int64Range(m.model.floor, m.rev).Draw(t, "floor")
	m.space.SetFloor(rev)
	m.model.floor = rev
}

// setCut moves the floor within its revision. The plain keys, whose floor is trimmed, have no cuts.
func (m *machine) setCut(t *rapid.T) {
	if !m.trims {
		seq := rapid.Uint64Range(0, m.space.SeqAt(m.model.floor)).Draw(t, "cut")
		m.space.SetCut(seq)
		m.model.cut = max(m.model.cut, seq)
	}
}

func (m *machine) pin(t *rapid.T) {
	m.pinned = append(m.pinned, rapid.Uint64Range(m.space.SeqAt(m.model.floor), m.seq).Draw(t, "pin"))
}

func (m *machine) unpin(t *rapid.T) {
	if len(m.pinned) > 0 {
		i := rapid.IntRange(0, len(m.pinned)-1).Draw(t, "unpin")
		m.pinned = slices.Delete(m.pinned, i, i+1)
	}
}

func (m *machine) oldestPinned() uint64 {
	return slices.Min(append([]uint64{m.seq}, m.pinned...))
}

func (m *machine) reclaim(t *rapid.T) {
	before := m.space.log.len()
	steps := rapid.IntRange(0, 8).Draw(t, "steps")
	more := m.space.Reclaim(steps, m.oldestPinned())
	if gone := before - m.space.log.len(); gone > steps || more && gone != steps {
		t.Fatalf("%d of at most %d entries reclaimed, more is %v", gone, steps, more)
	}
	if m.trims {
		m.space.ReclaimAtFloor(steps, m.oldestPinned())
	}
}

// reload copies the space into a new one, as a snapshot does.
func (m *machine) reload(t *rapid.T) {
	fresh := newTestSpace()
	limit := "" // a snapshot can have the keys in any order
	if rapid.Bool().Draw(t, "split") {
		limit = "c"
	}
	load := func(newest *Version[string]) {
		var list []Loaded[string]
		for v := newest; v != nil; v = v.Prev() {
			list = append(list, Loaded[string]{v.Seq(), v.Rev, v.Deleted(), v.Author(), v.First(), v.Record})
		}
		slices.Reverse(list)
		fresh.Load([]byte(newest.Key()), list)
	}
	m.space.Ascend(limit, func(newest *Version[string]) bool { load(newest); return true })
	m.space.Ascend("", func(newest *Version[string]) bool {
		if newest.Key() >= limit {
			return false
		}
		load(newest)
		return true
	})
	fresh.LoadDone(m.space.Floor(), m.space.Cut(), m.space.SeqAt(m.space.Floor()))
	m.space, m.pinned = fresh, nil
}

func (m *machine) check(t *rapid.T) {
	s := m.space
	keys, live, history := m.model.bytes()
	if m.trims {
		history = s.Sizes().History // It depends on what a snapshot had.
	}
	above := model{versions: m.model.versions, floor: m.model.floor + 1}
	if _, _, want := above.bytes(); s.HistoryAboveFloor() != want {
		t.Fatalf("the history above the floor has %d bytes, want %d", s.HistoryAboveFloor(), want)
	}
	if got, want := s.Sizes(), (Sizes{keys, live, history}); got != want {
		t.Fatalf("sizes are %+v, want %+v", got, want)
	}
	if s.Floor() != m.model.floor {
		t.Fatalf("floor is %d, want %d", s.Floor(), m.model.floor)
	}
	for _, pin := range m.pinned {
		m.checkView(t, pin)
	}
	for seq := range m.seq + 1 {
		if s.CanRead(seq) {
			m.checkView(t, seq)
		}
	}
	for rev := m.model.floor; rev <= m.rev+1; rev++ {
		m.checkView(t, s.SeqAt(rev))
		m.checkRevision(t, rev)
	}
	m.checkIndex(t)
}

// checkView compares all keys at one sequence number, by key and in order.
func (m *machine) checkView(t *rapid.T, seq uint64) {
	var want, ordered []string
	for _, k := range m.model.keys() {
		record, ok := m.model.at(k, seq)
		if ok {
			want = append(want, k+"="+record)
		}
		v := m.space.At(m.space.Get(k), seq)
		if (v != nil) != ok || ok && v.Record != record {
			t.Fatalf("%s at %d is %+v, want %q (%v)", k, seq, v, record, ok)
		}
	}
	m.space.Ascend("", func(newest *Version[string]) bool {
		if v := m.space.At(newest, seq); v != nil {
			ordered = append(ordered, v.Key()+"="+v.Record)
		}
		return true
	})
	if diff := cmp.Diff(want, ordered); diff != "" {
		t.Fatalf("ordered keys at %d (-want +got):\n%s", seq, diff)
	}
	m.checkCount(t, seq, ordered)
}

// checkCount counts the keys of ranges at one sequence number. ordered has all keys at that number.
func (m *machine) checkCount(t *rapid.T, seq uint64, ordered []string) {
	for _, r := range [][2]string{{"", ""}, {"b", ""}, {"", "d"}, {"bb", "e"}, {"e", "b"}} {
		want, keys := 0, KeyRange{r[0], r[1]}
		for _, kv := range ordered {
			want += count(keys.Has(kv[:1]))
		}
		c := NewCount(m.space, seq, keys, KeyRange{"z", ""})
		for left, _ := c.Left(); left > 0; left-- {
			if now, _ := c.Left(); now != left {
				t.Fatalf("%d changes are left to count, want %d", now, left)
			}
			c.Step(1)
		}
		if c.Sum() != want {
			t.Fatalf("%d keys of %q at %d, want %d", c.Sum(), keys, seq, want)
		}
	}
}

// checkRevision checks the last sequence number of a revision, and the changes from there on with their predecessors.
func (m *machine) checkRevision(t *rapid.T, rev int64) {
	var last uint64
	var want, got, after []string
	for _, v := range m.model.versions {
		if v.rev <= rev {
			last = v.seq
		}
		if v.rev >= rev && !m.model.isBelowFloor(v) {
			prev, _ := m.model.at(v.key, v.seq-1)
			if m.trims && v.rev == m.model.floor {
				prev = ""
			}
			want = append(want, fmt.Sprint(v.key, v.seq, v.rev, v.deleted, v.record, "<-", prev))
		}
	}
	if seq := m.space.SeqAt(rev); seq != last {
		t.Fatalf("revision %d ends at %d, want %d", rev, seq, last)
	}
	text := func(v *Version[string]) string {
		prev := ""
		if p := v.Prev().Live(); p != nil && (!m.trims || v.Rev > m.model.floor) {
			prev = p.Record
		}
		return fmt.Sprint(v.Key(), v.Seq(), v.Rev, v.Deleted(), v.Record, "<-", prev)
	}
	m.space.Changes(rev, func(v *Version[string]) bool {
		got = append(got, text(v))
		return true
	})
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("changes from revision %d (-want +got):\n%s", rev, diff)
	}
	if len(want) < 2 {
		return
	}
	m.space.ChangesAfter(m.space.log.at(m.space.log.end-2).Seq(), func(v *Version[string]) bool {
		after = append(after, text(v))
		return true
	})
	if diff := cmp.Diff(want[len(want)-1:], after); diff != "" {
		t.Fatalf("changes after the last but one (-want +got):\n%s", diff)
	}
}

// checkIndex checks that table, index and heads have the same keys, and that some reader needs each of them.
func (m *machine) checkIndex(t *rapid.T) {
	n := 0
	prev := ""
	m.space.Ascend("", func(v *Version[string]) bool {
		n++
		if v.Key() <= prev || m.space.Get(v.Key()) != v {
			t.Fatalf("index holds %q after %q, table %p, index %p", v.Key(), prev, m.space.Get(v.Key()), v)
		}
		if v.Deleted() && !m.space.log.holds(v) {
			t.Fatalf("%q is kept though nobody can see it", v.Key())
		}
		prev = v.Key()
		return true
	})
	if keys := checkTable(t, &m.space.keys.table); n != keys {
		t.Fatalf("index holds %d keys, table %d", n, keys)
	}
	m.checkHeads(t, n)
	checkAscendLive(t, m.space, "b")
}

// checkHeads checks that there are as many numbers in use as keys, that no other number has a version, and that no
// number is free twice.
func (m *machine) checkHeads(t *rapid.T, keys int) {
	h := m.space.keys.heads
	free := map[keyNumber]bool{}
	for _, n := range h.free {
		if free[n] || h.at(n) != nil {
			t.Fatalf("number %d is free twice, or leads to %p", n, h.at(n))
		}
		free[n] = true
	}
	if used := len(h.chunks)*headsPerChunk - len(free); used != keys {
		t.Fatalf("%d numbers are in use for %d keys", used, keys)
	}
}

// checkSkips compares the search for old versions with a simple walk.
func (m *machine) checkSkips(t *rapid.T) {
	listed := 0
	m.space.Ascend("", func(newest *Version[string]) bool {
		at, passed := newest, 0
		for ; at != nil; at, passed = at.Prev(), passed+1 {
			if got, newer := m.space.AtOrTombstone(newest, at.Seq()); got != at || newer != passed {
				t.Fatalf("version %d of %q, passing %d: found %+v, passing %d", at.Seq(), newest.Key(), passed, got, newer)
			}
			listed += count(at.ordinal() == 0)
		}
		if got, newer := m.space.AtOrTombstone(newest, 0); got != nil || newer != passed {
			t.Fatalf("before all %d versions of %q: %+v, passing %d", passed, newest.Key(), got, newer)
		}
		return true
	})
	for _, list := range m.space.keys.skipLists { // the order does not matter for a sum
		if listed -= len(list); len(list) == 0 {
			t.Fatal("a key has an empty list")
		}
	}
	if listed != 0 {
		t.Fatalf("%d more versions are to be listed than are", listed)
	}
}

// TestManyVersions finds old versions of keys that have hundreds of them.
func TestManyVersions(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		m := &machine{space: newTestSpace(), rev: 1}
		write := func(t *rapid.T) {
			key := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "key")
			for range rapid.IntRange(1, 4*skipDistance).Draw(t, "versions") {
				m.seq++
				m.rev++
				m.space.Write(key, m.seq, m.rev, "")
			}
			if rapid.IntRange(0, 3).Draw(t, "delete") == 0 {
				m.seq++
				m.space.Delete(m.space.Get(key), m.seq, m.rev, "")
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"":      m.checkSkips,
			"write": write,
			"refused": func(t *rapid.T) {
				seq, rev := m.seq, m.rev
				write(t)
				m.seq = rapid.Uint64Range(seq, m.seq).Draw(t, "left")
				m.rev = rev + int64(m.seq-seq)
				m.space.Rollback(m.seq)
			},
			"reclaim": func(t *rapid.T) {
				m.space.SetFloor(rapid.Int64Range(m.space.Floor(), m.rev).Draw(t, "floor"))
				m.space.Reclaim(rapid.IntRange(0, 4*skipDistance).Draw(t, "steps"), m.seq)
			},
			"reload": m.reload,
		})
	})
}

// TestModel compares a space with the list of all versions ever written.
func TestModel(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		m := &machine{space: newTestSpace(), rev: 1, trims: rapid.Bool().Draw(t, "trims")}
		t.Repeat(map[string]func(*rapid.T){
			"":        m.check,
			"write":   m.write,
			"write2":  m.write,
			"refused": m.refused,
			"floor":   m.setFloor,
			"cut":     m.setCut,
			"pin":     m.pin,
			"unpin":   m.unpin,
			"reclaim": m.reclaim,
			"reload":  m.reload,
		})
	})
}
