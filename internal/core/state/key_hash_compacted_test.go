package state

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// hashPast computes the hashes that are due, so that the history can be freed.
func hashPast(m *Machine) {
	for m.View().CompactedHashDue() {
		m.StoreCompactedHash(m.View().CompactedHash())
	}
}

// The last ten compacted revisions keep the hash from before their compaction, also after memory was freed or the state
// loaded.
func TestCompactedHashes(t *testing.T) {
	s := newStore(t)
	s.ok(&command.SetLevel{Level: command.LevelClickHouse})
	before := map[int64]KVHash{}
	for round := range compactedHashesMax + 2 {
		for i := range 10 {
			s.put(fmt.Sprintf("k%d=%d", i%3, i))
		}
		s.delete("k0")
		floor := s.m.View().Revision() - int64(round%2)
		before[floor], _ = s.m.View().HashKV(floor)
		s.ok(&command.Compact{Revision: floor})
		s.put("k0=again")
		s.m.Reclaim(1<<20, s.m.View().Seq())
		early := reload(t, s.m)
		if round == 5 || round == 6 { // their hashes are not computed before the next compaction comes
			continue
		}
		stale := s.m.View().CompactedHash()
		stale.Revision--
		s.m.StoreCompactedHash(stale)
		if !s.m.View().CompactedHashDue() {
			t.Fatal("a hash of another revision is taken for the one that is due")
		}
		hashPast(s.m)
		s.m.Reclaim(1<<20, s.m.View().Seq())
		for name, m := range map[string]*Machine{"early": early, "freed": s.m, "loaded": reload(t, s.m)} {
			for revision, want := range before {
				if revision < floor && len(before) > compactedHashesMax {
					continue
				}
				if got, code := m.View().HashKV(revision); got != want || code != OK {
					t.Errorf("%s, compacted at %d: hash at %d is %+v (%v), want %+v", name, floor, revision, got, code, want)
				}
			}
		}
	}
	if _, code := s.m.View().HashKV(11); code != Compacted {
		t.Errorf("at the first compaction of %d: %v, want %v", len(before), code, Compacted)
	}
}

// The same after any history, while commands are applied and memory is freed.
func TestCompactedHashOfAnyHistory(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		d := beginAnyhow(t, randomSettings(t))
		m := d.m
		m.SetBounds(d.bounds())
		d.run(30)
		if m.revision <= m.compacted {
			return
		}
		floor := rapid.Int64Range(max(m.compacted+1, 1), max(m.revision, 1)).Draw(t, "floor")
		want, _ := m.View().HashKV(floor)
		var out Output
		m.Apply(&Entry{Index: m.index + 1, Term: m.term, Batch: command.Batch{Proposals: []command.Proposal{{Command: &command.Compact{Revision: floor}}}}}, &out, nil)
		if m.compacted != floor {
			return
		}
		m.Reclaim(1000, m.View().Seq())
		for range 10 {
			m.Apply(d.entry(), &out, nil)
			m.Reclaim(10, m.View().Seq())
		}
		if got, code := m.View().HashKV(floor); m.compacted == floor && (got != want || code != OK) {
			t.Fatalf("compacted at %d: %+v (%v), want %+v", floor, got, code, want)
		}
	})
}
