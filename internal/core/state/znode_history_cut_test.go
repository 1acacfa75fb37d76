package state

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// Beside an idle etcd, the memory has the history that is counted and one more entry. That stays within its limit.
func TestHistoryBesideIdleEtcd(t *testing.T) {
	const size = 2 << 20
	for level, isBounded := range map[uint64]bool{command.LevelFreedFloor: false, command.LevelCutFloor: true} {
		w := followedKeys(t)
		w.raise(level)
		w.make("/a")
		for range historyBytes/size + 4 {
			w.want(OK, &command.SetData{Path: "/a", Data: make([]byte, size), Version: -1})
		}
		w.m.Reclaim(1000, w.m.View().Seq())
		kept := int64(0)
		for v := treeOf(w.m).Get("/a").Prev(); v != nil; v = v.Prev() {
			kept += int64(len(v.Record.data))
		}
		if counted := w.m.treeHistory.bytes(); kept > counted+size || kept < historyBytes-2*size || (counted <= historyBytes) != isBounded {
			t.Errorf("level %d keeps %d bytes of history, and counts %d", level, kept, counted)
		}
		same(t, "the revision", w.m.revision, 9)
	}
}

// While the floor moves within revisions, each past state is right or refused, and members do not differ.
func TestCutHistory(t *testing.T) {
	proptest.Slice(t, 25)
	proptest.Check(t, func(t *rapid.T) {
		d := begin(t, randomSettings(t))
		for _, c := range []command.Command{
			&command.SetLevel{Level: command.LevelCutFloor},
			&command.OpenSession{ID: 1, Password: passwordOf(1), Timeout: 1000},
			&command.FollowEtcd{Term: 1, Phase: command.Copying, Servers: []string{"etcd"}},
			&command.ReplayKeys{Term: 1, Revision: 9},
			&command.FollowEtcd{Term: 1, Phase: command.Following, Servers: []string{"etcd"}},
		} {
			d.m.Apply(next(d.m, command.Proposal{Command: c}), &Output{}, nil)
		}
		m, twin := d.m, reload(t, d.m)
		states := map[uint64][]any{m.seq: readTree(m.View())}
		var changes []cutChange
		for range rapid.IntRange(10, 60).Draw(t, "entries") {
			e, seq := next(m, d.besideEtcd()), m.seq
			e.Batch.Time += rapid.Int64Range(0, 5000).Draw(t, "time")
			var out, twinOut Output
			m.Apply(e, &out, nil)
			twin.Apply(e, &twinOut, nil)
			sameOutput(t, &twinOut, &out)
			same(t, "the digest", twin.Digest(), m.Digest())
			states[m.seq] = readTree(m.View())
			treeOf(m).ChangesAfter(seq, func(k *treeVersion) bool {
				changes = append(changes, cutChange{k.Seq(), seq, k.Rev})
				return true
			})
			if _, isForget := e.Batch.Proposals[0].Command.(*command.Forget); !isForget && m.seq > seq && m.followedEtcd.IsCopy() && m.mount.prefix != "" {
				_, code := Browse(m.View(), &command.Caller{}).After(seq, true)
				same(t, "the state before the last entry", code, OK)
			}
			switch rapid.IntRange(0, 5).Draw(t, "between") {
			case 0:
				m.Reclaim(rapid.IntRange(1, 10).Draw(t, "steps"), m.seq)
			case 1:
				twin.Reclaim(1000, twin.seq)
			case 2:
				sameState(t, "twin", twin, m)
				twin = reload(t, m)
				sameHistory(t, twin, m)
				_, stored, _ := LoadFloors(snapshot(t, m))
				same(t, "where the history begins", []uint64{twin.floorSeq(true), stored}, []uint64{m.floorSeq(true), m.floorSeq(true)})
				checkPast(t, m, states, changes)
				checkPast(t, twin, states, changes)
			}
		}
		twin.Reclaim(1000, twin.seq)
		checkPast(t, twin, states, changes)
		auditMachine(t, twin)
	})
}

// cutChange is a version of a znode. before is the sequence number before its command.
type cutChange struct {
	seq, before uint64
	revision    int64
}

// besideEtcd draws a write of znodes, or rarely a revision of the followed etcd, the cutover, or a Forget.
func (d draw) besideEtcd() command.Proposal {
	revision := d.m.followedEtcd.Revision
	switch rapid.IntRange(0, 39).Draw(d.t, "kind") {
	case 20, 21:
		key := command.KeyVersion{Key: "a", Revision: revision + 1, Created: revision + 1, Version: 1}
		return command.Proposal{Command: &command.ReplayKeys{Term: 1, After: revision, Revision: revision + 1, Versions: []command.KeyVersion{key}}}
	case 22:
		return command.Proposal{Command: &command.FollowEtcd{Term: 1}}
	case 23:
		return command.Proposal{Command: &command.Forget{Node: true, Floor: d.m.treeStamp() + pick[int64](d, "floor", -1, 0, 1)}}
	}
	if d.chance(30) {
		return command.Proposal{Caller: d.zkCaller(), Command: d.zookeeper()}
	}
	if d.chance(70) {
		return command.Proposal{Caller: etcdCaller(), Command: &command.Edit{
			Parents: command.NodePersistent, Items: []command.EditItem{{Node: true, Name: d.path(), Data: d.data(), Remove: d.chance(30)}},
		}}
	}
	return command.Proposal{Caller: etcdCaller(), Command: &command.Put{Key: "/zk" + d.path(), Value: d.data()}}
}

// readTree returns the paths, data and versions of all znodes.
func readTree(v View) (all []any) {
	scan(treeOf(v.m), span{}, v.seq, &stepper{}, func(k *treeVersion) bool {
		all = append(all, k.Key(), string(k.Record.data), k.Seq())
		return true
	})
	return all
}

// checkPast compares the past that a machine shows with the states and changes that there were.
func checkPast(t *rapid.T, m *Machine, states map[uint64][]any, changes []cutChange) {
	b := Browse(m.View(), &command.Caller{})
	for _, seq := range slices.Sorted(maps.Keys(states)) {
		if past, code := b.After(seq, true); code == OK {
			same(t, "the past is readable", treeOf(m).CanRead(seq), true)
			same(t, "a past state", readTree(past.view), states[seq])
		}
	}
	for _, c := range changes {
		if past, code := b.Before(c.seq, true); code == OK {
			same(t, "the state before a change", readTree(past.view), states[c.before])
		}
	}
	from := max(m.View().Log(true).Floor(), 10) // The earlier revisions have the znodes of a new cluster.
	var got, want []uint64
	treeOf(m).Changes(from, func(k *mvcc.Version[znode]) bool { got = append(got, k.Seq()); return true })
	for _, c := range changes {
		if c.revision >= from {
			want = append(want, c.seq)
		}
	}
	same(t, "the changes that a watch can read", got, want)
}
