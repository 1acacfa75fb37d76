package sim

import (
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// sameState proves that the state depends on the log alone. Members agree on the state at each index, and on the
// results of all commands, also after restarts and snapshots.
type sameState struct {
	world   *World
	digests map[uint64]uint64      // by index, after the whole entry
	results map[uint64]uint64      // by index, a hash of the results
	pasts   map[uint64]string      // by index, authors and times of the last changes
	hashes  map[int64]state.KVHash // by compacted revision
}

func newSameState(w *World) sameState {
	return sameState{world: w, digests: map[uint64]uint64{}, results: map[uint64]uint64{}, pasts: map[uint64]string{}, hashes: map[int64]state.KVHash{}}
}

// applied checks that members agree on the state at each index.
func (s *sameState) applied(n *node) {
	index, digest := n.store.Digest()
	if before, ok := s.digests[index]; ok && before != digest {
		s.world.fail("member %d has digest %x at entry %d, others have %x", n.id, digest, index, before)
	}
	s.digests[index] = digest
	var past string
	n.store.Read(func(v state.View) { past = lastChanges(v) })
	if before, ok := s.pasts[index]; ok && before != past {
		s.world.fail("member %d tells of the last changes at entry %d:\n%sothers tell:\n%s", n.id, index, past, before)
	}
	s.pasts[index] = past
}

// hashed lets a member compute the hash of the last compacted revision, and checks that all members get the same.
func (s *sameState) hashed(n *node) {
	h, due := n.store.HashCompacted()
	if !due || n.wrong.on || n.wrong.detected {
		return
	}
	if before, ok := s.hashes[h.Revision]; ok && before != h {
		s.world.fail("member %d has the hash %+v of a compacted revision, others have %+v", n.id, h, before)
	}
	s.hashes[h.Revision] = h
}

// lastChanges returns authors and times of the last changes of znodes and keys. The digest does not cover them.
func lastChanges(v state.View) (told string) {
	b := state.Browse(v, &command.Caller{})
	for _, e := range []state.Subtree{{Name: "/", Node: true, Deep: true}, {Deep: true}} {
		left := 3
		b.Changes(state.ChangeQuery{Subtree: e}, func(p *state.ItemChange) bool {
			told += fmt.Sprintf("%d %q by %q at %d\n", p.Seq, p.Name, p.By, p.ChangedMS)
			left--
			return left > 0
		})
	}
	return told
}

// stepped checks that no member believes that its state differs from that of other members, unless it does.
func (s *sameState) stepped(n *node) {
	if slices.ContainsFunc(s.world.nodes, func(other *node) bool { return other.wrong.on || other.wrong.detected }) {
		return
	}
	if c := n.member.Status().Compared; c.Verdict == consensus.Outvoted || c.Verdict == consensus.Divided {
		s.world.fail("member %d has compared its digest %x at entry %d with that of others, and says that states differ: %+v", n.id, c.Digest, c.Index, c)
	}
}

// end checks that every member has compared its state with the others.
func (s *sameState) end() {
	for _, n := range s.world.current() {
		if c := n.member.Status().Compared; c.Verdict != consensus.Alike {
			s.world.fail("member %d has not found a majority with its state: %+v", n.id, c)
		}
	}
}

// checkResults checks that the commands of an entry have the same results at each member.
func (s *sameState) checkResults(n *node, index uint64, results []state.Result) {
	hash := uint64(14695981039346656037)
	for i := range results {
		r := &results[i]
		for _, x := range []uint64{uint64(r.Code), uint64(r.Revision), uint64(r.Zxid), r.Seq} {
			hash = (hash ^ x) * 1099511628211
		}
	}
	if before, ok := s.results[index]; ok && before != hash {
		s.world.fail("the commands of entry %d came to something else at member %d than before", index, n.id)
	}
	s.results[index] = hash
}

// saved checks that a snapshot has the state at its index.
func (s *sameState) saved(n *node, done consensus.SnapshotTaken) {
	name, err := snapshot.Find(n.fs, n.disk.SnapshotDir(), done.Index, done.Term)
	if err != nil {
		return // the disk has stopped
	}
	m, _, err := apply.ReadSnapshot(n.fs, name, n.id)
	if err != nil {
		s.world.fail("member %d cannot read the snapshot of entry %d that it has written: %v", n.id, done.Index, err)
		return
	}
	if digest := m.Digest(); digest != s.digests[done.Index] {
		s.world.fail("the snapshot of entry %d by member %d has digest %x, the state then had %x", done.Index, n.id, digest, s.digests[done.Index])
	}
}
