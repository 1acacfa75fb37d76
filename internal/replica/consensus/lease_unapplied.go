package consensus

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// answerAheadOfApplier tells members which leases live, among those that no unapplied entry may change. Costly writes
// can keep the applier busy for longer than a client waits for its keep-alive. The other questions stay deferred.
func (m *Node) answerAheadOfApplier() {
	k := &m.leases
	defer clear(k.newest)
	if len(k.newest) == 0 || m.isWrong() {
		return
	}
	changing, scanned := make(map[int64]bool), m.applied
	for _, member := range slices.Sorted(maps.Keys(k.newest)) {
		d := k.newest[member]
		for scanned < d.index && addChangedLeases(changing, m.store.inMemory(scanned+1)) {
			scanned++
		}
		if m.applied < d.index && scanned >= d.index {
			m.confirm([]confirmation{{member, k.answerInPart(d.report, changing)}})
		}
	}
}

// answerInPart lists the live leases of a report that are not changing.
func (k *leaseLeader) answerInPart(t *touch, changing map[int64]bool) *touchAck {
	a := &touchAck{term: t.term, report: t.report, heard: t.heard}
	add := func(id int64) {
		if ms, known := k.lessor.Remaining(id); known && !changing[id] && !k.lessor.Frozen(id) {
			a.left = append(a.left, timeLeft{id, ms})
		}
	}
	for _, id := range t.look {
		add(id)
	}
	for _, d := range t.renew {
		add(d.id)
	}
	return a
}

// addChangedLeases adds the sessions and leases that an entry may change or end. It returns false if that could be any
// of them, or if e is nil.
func addChangedLeases(ids map[int64]bool, e *raftpb.Entry) bool {
	var batch command.Batch
	if e == nil || e.GetType() != raftpb.EntryNormal || len(e.GetData()) > 0 && command.DecodeBatch(e.GetData(), &batch) != nil {
		return false
	}
	for i := range batch.Proposals {
		p := &batch.Proposals[i]
		switch c := p.Command.(type) {
		case *command.LeaseRevoke:
			ids[c.ID] = true
		case *command.Expire:
			ids[c.ID] = true
		case *command.AttachSession:
			ids[c.ID] = true
		case *command.CloseSession:
			ids[p.Caller.Session] = true
		case *command.LeaseGrant: // In a copy of an etcd, it can change the TTL.
			ids[c.ID] = true
		case *command.OpenSession: // It is refused for an id that exists.
		case *command.Put, *command.Range, *command.DeleteRange, *command.Txn, *command.Compact, *command.Edit, *command.Reap,
			*command.Create, *command.Delete, *command.DeleteTree, *command.SetData, *command.SetACL, *command.Check, *command.Multi:
		default:
			return false
		}
	}
	return true
}
