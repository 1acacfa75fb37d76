package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// TestManyGoAtOnce deletes many keys by one command, by their range or with their lease, while others read and memory
// is freed. Readers have all keys until the command is done. Watches get each deletion in order, and the past stays
// until it is compacted.
func TestManyGoAtOnce(t *testing.T) {
	everything := command.Range{Key: "\x00", End: fromKey}
	proptest.Check(t, func(t *rapid.T) {
		s := newStore(t)
		s.m.SetBounds(Bounds{StepKeys: rapid.IntRange(1, 100).Draw(t, "step")})
		s.ok(&command.LeaseGrant{ID: 7, TTL: 100})
		rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		name := rapid.SampledFrom([]string{"%d", "k%03d", "a/long/common/beginning/%d", "k\x00%[1]*.[1]d"}).Draw(t, "name")
		for range rapid.IntRange(0, 300).Draw(t, "puts") {
			key := fmt.Sprintf(name, rng.IntN(100))
			s.ok(&command.Put{Key: key, Value: []byte("1"), Lease: []int64{0, 7}[rng.IntN(2)]})
			if rng.IntN(5) == 0 {
				s.delete(key)
			}
		}
		before, _ := s.get(everything)
		var cmd command.Command = &command.LeaseRevoke{ID: 7}
		goes := func(kv KeyValue) bool { return kv.Lease == 7 }
		if rapid.Bool().Draw(t, "range") {
			from, to := fmt.Sprintf(name, rng.IntN(100)), fmt.Sprintf(name, rng.IntN(100))
			cmd, goes = &command.DeleteRange{Key: from, End: to}, func(kv KeyValue) bool { return from <= kv.Key && kv.Key < to }
		}
		was := s.m.View()
		check := func(when string, r command.Range, want []KeyValue) {
			got, code := s.get(r)
			if code != OK || got.Count != int64(len(want)) {
				t.Fatalf("%s: %v, %+v, want %d keys", when, code, got, len(want))
			}
			same(t, when, brief(got.KVs), brief(want))
		}
		s.index++
		s.m.Apply(&Entry{Index: s.index, Term: s.term, Batch: command.Batch{
			Time: s.now, Proposals: []command.Proposal{{Caller: etcdCaller(), Command: cmd}},
		}}, &s.out, func() {
			check("meanwhile", everything, before.KVs)
			s.m.Reclaim(10, was.Seq())
		})
		s.audit()
		gone := slices.DeleteFunc(slices.Clone(before.KVs), func(kv KeyValue) bool { return !goes(kv) })
		left := slices.DeleteFunc(slices.Clone(before.KVs), goes)
		check("afterwards", everything, left)
		past := everything
		past.Revision = was.Revision()
		check("the past", past, before.KVs)
		var told []string
		plainOf(s.m).ChangesAfter(was.Seq(), func(v *plainVersion) bool {
			told = append(told, v.Key())
			if !v.Deleted() || v.Prev().Live() == nil || v.Rev != was.Revision()+1 {
				t.Fatalf("%q is told as %+v after %+v", v.Key(), v, v.Prev())
			}
			return true
		})
		same(t, "changes", told, keys(gone))
		s.ok(&command.Compact{Revision: s.m.View().Revision()})
		s.put("\x01=1")
		s.ok(&command.Compact{Revision: s.m.View().Revision()})
		hashPast(s.m)
		s.m.Reclaim(1000, s.m.View().Seq())
		if n := len(gone); n > 0 && plainOf(s.m).Get(gone[rng.IntN(n)].Key) != nil {
			t.Fatalf("a key that is gone takes memory after a compaction")
		}
		s.audit()
	})
}
