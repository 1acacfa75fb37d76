package learners

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// header begins a transaction (org.apache.zookeeper.txn.TxnHeader).
type header struct {
	// session is the client that has sent the request, and cxid its number there; 0 if no observer waits for it.
	session    int64
	cxid       int32
	zxid, time int64
}

// append appends the header and the record of a transaction. It has no checksum of the tree: observers do without.
func (h *header) append(b []byte, one operation) []byte {
	b = jute.AppendInt64(jute.AppendInt64(jute.AppendInt32(jute.AppendInt64(b, h.session), h.cxid), h.zxid), h.time)
	return append(jute.AppendInt32(b, int32(one.op)), one.record...)
}

// operation is a transaction without its header, or a part of a multi.
type operation struct {
	op     jute.OpCode
	record []byte
}

// answering returns the operation for a client that has asked for it by a request of this type. The answer to
// jute.OpCreate2 has the Stat of the znode. A ZooKeeper has that only if the transaction has this type too.
func (o operation) answering(asked jute.OpCode) operation {
	if o.op == jute.OpCreate && asked == jute.OpCreate2 {
		o.op = asked
	}
	return o
}

// operationOf returns what a ZooKeeper logs for a change.
func operationOf(c *state.ZnodeChange) operation {
	b := jute.AppendString(nil, c.Path)
	switch c.Kind {
	case command.ChangeDelete:
		return operation{jute.OpDelete, b}
	case command.ChangeData:
		return operation{jute.OpSetData, jute.AppendInt32(jute.AppendBytes(b, c.Data), c.Number)}
	case command.ChangeACL:
		return operation{jute.OpSetACL, jute.AppendInt32(jute.AppendACLs(b, accessList(c.ACL)), c.Number)}
	}
	b = jute.AppendACLs(jute.AppendBytes(b, c.Data), accessList(c.ACL))
	z := state.Znode{}
	switch z.SetOwnerMark(c.Owner); {
	case z.Container:
		return operation{jute.OpCreateContainer, jute.AppendInt32(b, c.Number)}
	case z.TTL != 0:
		return operation{jute.OpCreateTTL, jute.AppendInt64(jute.AppendInt32(b, c.Number), z.TTL)}
	}
	return operation{jute.OpCreate, jute.AppendInt32(jute.AppendBool(b, c.Owner != 0), c.Number)}
}

func accessList(acl []command.ACL) []jute.ACL {
	out := make([]jute.ACL, len(acl))
	for i, a := range acl {
		out[i] = jute.ACL{Perms: int32(a.Perms), Scheme: a.Scheme, ID: a.ID}
	}
	return out
}

// multi joins operations to one transaction. They take effect together.
func multi(parts []operation) operation {
	b := jute.AppendInt32(nil, int32(len(parts)))
	for _, one := range parts {
		b = jute.AppendBytes(jute.AppendInt32(b, int32(one.op)), one.record)
	}
	return operation{jute.OpMulti, b}
}

// refusal is the transaction of a request that was refused. It changes only the zxid.
func refusal(code jute.ErrorCode) operation {
	return operation{jute.OpError, jute.AppendInt32(nil, int32(code))}
}

// fitOneTransaction reports whether a ZooKeeper can apply these changes together. DataTree.processTxn silently drops
// the rest of a multi that changes an ACL.
func fitOneTransaction(changes []state.ZnodeChange) bool {
	return !slices.ContainsFunc(changes, func(c state.ZnodeChange) bool {
		return c.HasNoRecord || c.Kind == command.ChangeACL && len(changes) > 1
	})
}

// needsNewServer reports whether a transaction creates a container or TTL node. ZooKeeper 3.4 silently drops the rest
// of such a multi.
func needsNewServer(transaction []byte) bool {
	x, err := zkfile.DecodeTransaction(transaction)
	if err != nil {
		return true
	}
	for i := range x.Changes {
		var z state.Znode
		if z.SetOwnerMark(x.Changes[i].Owner); z.Container || z.TTL != 0 {
			return true
		}
	}
	return false
}

// ownerOf returns the session that owns the ephemeral znodes among the changes, or 0. A transaction has only one
// session. single is false if there are several owners: then an observer needs a new snapshot. That happens if an etcd
// client creates znodes with several leases in one txn.
func ownerOf(changes []state.ZnodeChange) (owner int64, single bool) {
	for i := range changes {
		z := state.Znode{}
		z.SetOwnerMark(changes[i].Owner)
		if z.Owner == 0 || z.Owner == owner {
			continue
		}
		if owner != 0 {
			return 0, false
		}
		owner = z.Owner
	}
	return owner, true
}
