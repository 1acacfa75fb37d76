package zkfollow

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// okapi accepts each snapshot that continues the copy. It accepts that of a restored ZooKeeper only if later
// transactions explain its znodes and their values. The restored ZooKeeper may use the lost zxids again.
func TestRandomRestores(t *testing.T) {
	effort.Slow(t)
	const copied, beforeRestore, afterRestore = 12, 1000, 2000
	later := txnHeader{copied + 1, afterRestore} // All later writes are one multi.
	for seed := range effort.Seeds(100, 3000) {
		random := rand.New(rand.NewPCG(seed, 0))
		lost := random.Int64N(4)
		backup := tree{"": {}}
		for zxid := int64(1); zxid <= copied-lost; zxid++ {
			backup.writeRandom(random, txnHeader{zxid, beforeRestore})
		}
		here, there, reusesZxids := maps.Clone(backup), maps.Clone(backup), random.IntN(2) == 0
		for zxid := copied - lost + 1; zxid <= copied; zxid++ {
			here.writeRandom(random, txnHeader{zxid, beforeRestore})
			if reusesZxids {
				there.writeRandom(random, txnHeader{zxid, afterRestore})
			}
		}
		for range random.IntN(8) {
			there.writeRandom(random, later)
		}
		following(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
			l := s.accept(0)
			l.sendTree(copied, here)
			_ = l.Close()
			s.accept(copied).sendTree(later.zxid, there)
			accepted, verdict := f.copiedZxid() == later.zxid, f.o.Records.Rejection()
			if accepted != (verdict == nil) || !accepted && lost == 0 || accepted && !here.canBecome(there, later) {
				t.Errorf("seed %d: lost %d, accepted %v, verdict %v\ncopy:   %+v\nsource: %+v", seed, lost, accepted, verdict, here, there)
			}
		})
	}
}

// canBecome reports whether a multi can turn the tree into the target. It builds the shortest one.
// Like okapi, it ignores pzxid, and counts only the creates of parents that lose a child.
func (t tree) canBecome(target tree, multi txnHeader) bool {
	got, losesChild := maps.Clone(t), map[string]bool{}
	for _, path := range slices.Backward(t.paths()) {
		if target[path].czxid != t[path].czxid {
			got.delete(path, multi)
			losesChild[parentOf(path)] = true
		}
	}
	for _, path := range target.paths() {
		if !got.has(path) {
			got.create(path, multi)
		}
		for got[path].version < target[path].version {
			got.setData(path, multi)
		}
	}
	for path, stat := range got {
		want := target[path]
		if losesChild[path] && stat.creates > want.creates {
			return false
		}
		if stat.creates, stat.pzxid = want.creates, want.pzxid; stat != want {
			return false
		}
	}
	return true
}

type txnHeader struct{ zxid, time int64 }

// writeRandom applies one random write, unless ZooKeeper would refuse it. It returns the transaction.
func (t tree) writeRandom(random *rand.Rand, h txnHeader) []byte {
	paths := []string{"/p", "/p/a", "/p/b", "/q"}
	path := paths[random.IntN(len(paths))]
	hasChildren := slices.ContainsFunc(t.paths(), func(other string) bool { return parentOf(other) == path })
	switch {
	case !t.has(parentOf(path)):
		return withTime(refusedCreate(h.zxid), h.time)
	case !t.has(path):
		t.create(path, h)
		return withTime(created(h.zxid, path), h.time)
	case hasChildren || random.IntN(3) > 0:
		t.setData(path, h)
		return withTime(updated(h.zxid, path, t[path].version), h.time)
	default:
		t.delete(path, h)
		return withTime(deleted(h.zxid, path), h.time)
	}
}

func (t tree) has(path string) bool {
	_, is := t[path]
	return is
}

func (t tree) create(path string, h txnHeader) {
	parent := t[parentOf(path)]
	parent.pzxid, parent.creates = h.zxid, parent.creates+1
	t[parentOf(path)], t[path] = parent, numbers{czxid: h.zxid, mzxid: h.zxid, pzxid: h.zxid, ctime: h.time, mtime: h.time}
}

func (t tree) setData(path string, h txnHeader) {
	stat := t[path]
	stat.mzxid, stat.mtime, stat.version = h.zxid, h.time, stat.version+1
	t[path] = stat
}

func (t tree) delete(path string, h txnHeader) {
	parent := t[parentOf(path)]
	parent.pzxid = h.zxid
	t[parentOf(path)] = parent
	delete(t, path)
}

func parentOf(path string) string { return path[:strings.LastIndex(path, "/")] }
