package etcd

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// The functions of this file are pure. Their requests have passed validate.go. The commands keep the values of the
// request, which was decoded into memory of its own.

// CommandNinths is how large the command of a request may be, in ninths of the request's size. etcd's encoding leaves
// out zero values, and that of commands does not. For example, a range of 64 keys from "a" on has nine bytes in a txn
// request, and fourteen in the command.
const CommandNinths = 14

// translatePut returns the command of a put.
func translatePut(r *pb.PutRequest) *command.Put {
	return &command.Put{
		Key:         string(r.GetKey()),
		Value:       r.GetValue(),
		Lease:       r.GetLease(),
		PrevKV:      r.GetPrevKv(),
		IgnoreValue: r.GetIgnoreValue(),
		IgnoreLease: r.GetIgnoreLease(),
	}
}

// translateRange returns the command of a range. It does not say whether the read is serializable: that only decides
// which view is read.
func translateRange(r *pb.RangeRequest) *command.Range {
	return &command.Range{
		Key:               string(r.GetKey()),
		End:               string(r.GetRangeEnd()),
		Limit:             r.GetLimit(),
		Revision:          r.GetRevision(),
		SortOrder:         command.SortOrder(r.GetSortOrder()),
		SortTarget:        command.SortTarget(r.GetSortTarget()),
		KeysOnly:          r.GetKeysOnly(),
		CountOnly:         r.GetCountOnly(),
		MinModRevision:    r.GetMinModRevision(),
		MaxModRevision:    r.GetMaxModRevision(),
		MinCreateRevision: r.GetMinCreateRevision(),
		MaxCreateRevision: r.GetMaxCreateRevision(),
	}
}

// translateDeleteRange returns the command of a delete.
func translateDeleteRange(r *pb.DeleteRangeRequest) *command.DeleteRange {
	return &command.DeleteRange{
		Key:    string(r.GetKey()),
		End:    string(r.GetRangeEnd()),
		PrevKV: r.GetPrevKv(),
	}
}

// translateTxn returns the command of a txn.
func translateTxn(r *pb.TxnRequest) *command.Txn {
	t := &command.Txn{
		Success: translateOps(r.GetSuccess()),
		Failure: translateOps(r.GetFailure()),
	}
	if len(r.GetCompare()) > 0 {
		t.Compares = make([]command.Compare, len(r.GetCompare()))
		for i, c := range r.GetCompare() {
			t.Compares[i] = translateCompare(c)
		}
	}
	return t
}

// translateOps returns the commands of one branch of a txn; nil for an empty branch.
func translateOps(ops []*pb.RequestOp) []command.Command {
	if len(ops) == 0 {
		return nil
	}
	cmds := make([]command.Command, len(ops))
	for i, op := range ops {
		cmds[i] = translateOp(op)
	}
	return cmds
}

// translateOp returns the command of one operation of a txn.
func translateOp(op *pb.RequestOp) command.Command {
	switch o := op.GetRequest().(type) {
	case *pb.RequestOp_RequestRange:
		return translateRange(o.RequestRange)
	case *pb.RequestOp_RequestPut:
		return translatePut(o.RequestPut)
	case *pb.RequestOp_RequestDeleteRange:
		return translateDeleteRange(o.RequestDeleteRange)
	case *pb.RequestOp_RequestTxn:
		return translateTxn(o.RequestTxn)
	}
	invariant.Assert(false, "an empty operation is refused before translation")
	return nil
}

// translateCompare returns one condition of a txn. The operand comes from the field that belongs to the target. If
// another field is set, or none, it is 0 or empty, as in etcd (server/etcdserver/txn/txn.go, compareKV). Targets and
// results that etcd does not know are kept.
func translateCompare(c *pb.Compare) command.Compare {
	out := command.Compare{
		Key:    string(c.GetKey()),
		End:    string(c.GetRangeEnd()),
		Target: command.CompareTarget(c.GetTarget()),
		Result: command.CompareResult(c.GetResult()),
	}
	switch out.Target {
	case command.CompareVersion:
		out.Number = c.GetVersion()
	case command.CompareCreate:
		out.Number = c.GetCreateRevision()
	case command.CompareMod:
		out.Number = c.GetModRevision()
	case command.CompareLease:
		out.Number = c.GetLease()
	case command.CompareValue:
		out.Value = c.GetValue()
	}
	return out
}

// translateAlarm returns the command that raises or clears an alarm. Types that etcd does not know are kept.
func translateAlarm(r *pb.AlarmRequest) *command.Alarm {
	return &command.Alarm{
		Action: command.AlarmAction(r.GetAction()), Member: r.GetMemberID(), Alarm: command.AlarmType(r.GetAlarm()),
	}
}

// translateCompact returns the command of a compaction.
//
// With the flag physical, etcd answers only after the old versions are erased from its database, so that its size and
// hash no longer change. Here a compaction is complete once it is applied. Nobody can read the history below the
// revision, and sizes are counted logically. Each member frees the memory later, which no client can see. So there is
// nothing to wait for, and the command leaves out the flag.
func translateCompact(r *pb.CompactionRequest) *command.Compact {
	return &command.Compact{Revision: r.GetRevision()}
}

// translateLeaseGrant returns the command of a grant, with the client's id and a TTL of at least minTTL seconds.
func translateLeaseGrant(r *pb.LeaseGrantRequest, minTTL int64) *command.LeaseGrant {
	return &command.LeaseGrant{ID: r.GetID(), TTL: max(r.GetTTL(), minTTL)}
}

// translateLeaseRevoke returns the command of a revocation.
func translateLeaseRevoke(r *pb.LeaseRevokeRequest) *command.LeaseRevoke {
	return &command.LeaseRevoke{ID: r.GetID()}
}
