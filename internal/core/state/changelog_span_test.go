package state

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// EachIn finds what a walk of the whole log finds, in an old view, and below the floor while that is pinned.
func TestChangesOfARange(t *testing.T) {
	for seed := range uint64(8) {
		s, random, prefix := newStore(t), rand.New(rand.NewPCG(seed, 0)), []string{"/", "/zk/"}[seed%2]
		var views []View
		for range 120 {
			views = append(views, s.m.View())
			group := random.IntN(4)
			for range random.IntN(2 * missesMax) {
				key := fmt.Sprint(prefix, group, "-", random.IntN([]int{1, 5, changedKeysMax, 2 * changedKeysMax}[group]))
				if s.put(key + "=v"); random.IntN(5) == 0 {
					s.ok(&command.DeleteRange{Key: key})
				}
			}
		}
		s.ok(&command.Compact{Revision: views[60].Revision()})
		s.m.Reclaim(1<<20, views[20].Seq())
		for _, keys := range [][2]string{{"0-0", ""}, {"1-", prefix + "1."}, {"2-", prefix + "2."}, {"3-", prefix + "3."}, {"9", ""}} {
			r := LogRange{Key: prefix + keys[0], End: keys[1], After: views[20+random.IntN(50)].Seq()}
			log := views[100].LogOf(r.Key, r.End)
			var got, want follower
			log.EachIn(r, func(c *Change, seq uint64) bool { return c == nil || c.Key == "" || got.add(c, seq) })
			log.EachAfter(r.After, func(c *Change, seq uint64) bool {
				return c == nil || c.Key != r.Key && (c.Key < r.Key || c.Key >= r.End) || want.add(c, seq)
			})
			same(t, fmt.Sprint("seed ", seed, ", ", r), got, want)
			same(t, "it reads the tree", log.Tree(), prefix != "/")
		}
	}
}

func TestFewKeysAreReadWithoutTheLog(t *testing.T) {
	s := newStore(t)
	for i := range narrowKeys - 1 {
		s.put(fmt.Sprint("m", i, "=1"))
	}
	after := s.m.View().Seq()
	for range 100 * missesMax {
		s.put("other=1")
	}
	s.put("mine=1")
	var got follower
	s.m.View().Log(false).EachIn(LogRange{Key: "m", End: "n", After: after}, got.add)
	same(t, "calls", len(got), missesMax/missesPerCall+1)
}

func TestNoChangeIsLostWhenLeavingTheLog(t *testing.T) {
	for misses := missesMax - 1; misses <= missesMax+1; misses++ {
		s, found := newStore(t), 0
		for range misses {
			s.put("other=1")
		}
		s.put("mine=1")
		s.m.View().Log(false).EachIn(LogRange{Key: "mine", Revision: 1}, func(c *Change, _ uint64) bool {
			if c.Key == "mine" {
				found++
			}
			return true
		})
		same(t, fmt.Sprint("events after ", misses, " others"), found, 1)
	}
}
