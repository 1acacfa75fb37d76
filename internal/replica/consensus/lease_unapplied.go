package consensus

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// answerAheadOfApplier answers deferred reports, except for the leases that unapplied entries may change. Costly writes
// can keep the applier busy for longer than a client waits for its keep-alive.
func (m *Node) answerAheadOfApplier() {
	k := &m.leases
	if len(k.deferred) == 0 || m.isWrong() {
		return
	}
	changing, scanned := make(map[int64]bool), m.applied
	for _, member := range slices.Sorted(maps.Keys(k.deferred)) {
		d := k.deferred[member]
		for scanned < d.index && addChangedLeases(changing, m.store.inMemory(scanned+1)) {
			scanned++
		}
		if a := k.answer(d.report, d.index, scanned, changing); a != nil {
			delete(k.deferred, member)
			m.confirm([]confirmation{{member, a}})
		}
	}
}

// addChangedLeases adds the sessions and leases that an entry may create, change or end. It returns false if that could
// be any of them, or if e is nil.
func addChangedLeases(ids map[int64]bool, e *raftpb.Entry) bool {
	var batch command.Batch
	if e == nil || e.GetType() != raftpb.EntryNormal || len(e.GetData()) > 0 && command.DecodeBatch(e.GetData(), &batch) != nil {
		return false
	}
	for i := range batch.Proposals {
		p := &batch.Proposals[i]
		if p.Caller.Opening != nil {
			ids[p.Caller.Session] = true
		}
		switch c := p.Command.(type) {
		case *command.LeaseGrant:
			ids[c.ID] = true
		case *command.LeaseRevoke:
			ids[c.ID] = true
		case *command.Expire:
			ids[c.ID] = true
		case *command.OpenSession:
			ids[c.ID] = true
		case *command.AttachSession:
			ids[c.ID] = true
		case *command.CloseSession:
			ids[p.Caller.Session] = true
		case *command.Put, *command.Range, *command.DeleteRange, *command.Txn, *command.Compact, *command.Edit, *command.Reap,
			*command.Create, *command.Delete, *command.DeleteTree, *command.SetData, *command.SetACL, *command.Check, *command.Multi:
		default:
			return false
		}
	}
	return true
}
