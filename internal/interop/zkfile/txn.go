package zkfile

import (
	"encoding/binary"
	"fmt"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// txn is a decoded transaction.
type txn struct {
	command.Replay
	// numbers has a number for each change: the new version of the data or of the access list, or the new counter of
	// the parent for a node that is created. They matter if the node or its parent is already newer.
	numbers []int32
	// owned are the nodes of a session that ends. Servers before 3.6 do not log them.
	owned []string
	// failedAt is the index of the operation that made a multi fail.
	failedAt int
}

// Outcome is a transaction as the client sees it whose request it was.
type Outcome struct {
	command.Replay
	// Numbers has the new version for each change of data or of an access list.
	Numbers []int32
	// FailedAt is the index of the operation that made a multi fail.
	FailedAt int
}

// DecodeOutcome is DecodeTransaction for the server of the client.
func DecodeOutcome(b []byte) (*Outcome, error) {
	x, err := decodeTxn(b)
	if err != nil {
		return nil, err
	}
	return &Outcome{x.Replay, x.numbers, x.failedAt}, nil
}

// DecodeTransaction decodes a transaction as ZooKeeper logs it, and as it sends it to its other servers. The result
// refers to b.
func DecodeTransaction(b []byte) (*command.Replay, error) {
	x, err := decodeTxn(b)
	if err != nil {
		return nil, err
	}
	return &x.Replay, nil
}

// decodeTxn decodes a header (org.apache.zookeeper.txn.TxnHeader), a record whose type depends on the header, and the
// checksum of the tree.
func decodeTxn(b []byte) (*txn, error) {
	r := &jute.Reader{}
	r.Reset(b)
	x := &txn{Replay: command.Replay{Session: r.Int64(), Request: r.Int32(), Zxid: r.Int64(), Time: r.Int64()}}
	op := jute.OpCode(r.Int32())
	if r.Err() != nil {
		return nil, r.Err()
	}
	switch op {
	case jute.OpCreateSession:
		id := password(x.Session)
		x.add(command.Change{Kind: command.ChangeOpen, Owner: x.Session, Data: id[:], Timeout: r.Int32()}, 0)
	case jute.OpCloseSession:
		if !isOnlyDigest(b[len(b)-r.Remaining():]) {
			x.owned = r.Strings()
		}
		x.add(command.Change{Kind: command.ChangeClose, Owner: x.Session}, 0)
		if r.Err() != nil { // Servers before 3.6 log only the id, and so do others if they are configured to.
			x.owned = nil
			return x, nil
		}
	case jute.OpMulti:
		if err := x.multi(r); err != nil {
			return nil, err
		}
	default:
		if err := x.record(op, r); err != nil {
			return nil, err
		}
	}
	if r.Err() != nil {
		return nil, r.Err()
	}
	if r.Remaining() == digestBytes {
		x.HasDigest = r.Int32() == digestVersion
		x.Digest = r.Int64()
	}
	return x, nil
}

// digestBytes is the length of the digest at the end of a transaction, with its version.
const digestBytes = 4 + 8

// isOnlyDigest reports whether the record of a closeSession has a digest and no paths. As a list, it would have two
// paths, and those need more bytes.
func isOnlyDigest(record []byte) bool {
	return len(record) == digestBytes && binary.BigEndian.Uint32(record) == digestVersion
}

func (x *txn) add(c command.Change, number int32) {
	x.Changes, x.numbers = append(x.Changes, c), append(x.numbers, number)
}

// multi decodes the operations of a multi. In a failed one, every operation is an error, and some have the records of
// others.
func (x *txn) multi(r *jute.Reader) error {
	const smallest = 4 + 4
	type part struct {
		op     jute.OpCode
		record []byte
	}
	var parts []part
	for i := range max(r.Count(smallest), 0) {
		one := part{jute.OpCode(r.Int32()), r.Bytes()}
		if one.op == jute.OpError && len(one.record) == 4 && x.Error == 0 {
			in := &jute.Reader{}
			in.Reset(one.record)
			x.Error, x.failedAt = in.Int32(), i
		}
		parts = append(parts, one)
	}
	for _, one := range parts {
		if one.op == jute.OpError {
			return nil
		}
	}
	for _, one := range parts {
		in := &jute.Reader{}
		in.Reset(one.record)
		if err := x.record(one.op, in); err != nil {
			return err
		}
	}
	return nil
}

// record decodes an operation that may be part of a multi.
func (x *txn) record(op jute.OpCode, r *jute.Reader) error {
	switch op {
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		x.create(op, r)
	case jute.OpDelete, jute.OpDeleteContainer:
		x.add(command.Change{Kind: command.ChangeDelete, Path: r.String()}, 0)
	case jute.OpSetData, jute.OpReconfig:
		x.add(command.Change{Kind: command.ChangeData, Path: r.String(), Data: r.Bytes()}, r.Int32())
	case jute.OpSetACL:
		x.add(command.Change{Kind: command.ChangeACL, Path: r.String(), ACL: accessList(jute.DecodeACLs(r))}, r.Int32())
	case jute.OpCheck:
		_ = r.String()
		r.Int32()
	case jute.OpError:
		x.Error = r.Int32()
	default:
		return fmt.Errorf("a transaction of the unknown kind %d", op)
	}
	return r.Err()
}

// create decodes the creation of a node of any kind.
func (x *txn) create(op jute.OpCode, r *jute.Reader) {
	c := command.Change{Kind: command.ChangeCreate, Path: r.String(), Data: r.Bytes(), ACL: accessList(jute.DecodeACLs(r))}
	if (op == jute.OpCreate || op == jute.OpCreate2) && r.Bool() {
		c.Owner = x.Session
	}
	creates := nextCreates
	if op != jute.OpCreate || r.Remaining() > 0 { // Servers before 3.4 do not write it (CreateTxnV0).
		creates = r.Int32()
	}
	switch op {
	case jute.OpCreateContainer:
		c.Owner = (&state.Znode{Container: true}).OwnerMark()
	case jute.OpCreateTTL:
		c.Owner = (&state.Znode{TTL: r.Int64()}).OwnerMark()
	}
	x.add(c, creates)
}

// replay applies a transaction as DataTree.processTxn does after a start. If a later transaction has already changed
// the node, the result is the same in the end, because that one follows in the log.
func (t *tree) replay(x *txn) {
	for i := range x.Changes {
		c, number := &x.Changes[i], x.numbers[i]
		n := t.nodes[c.Path]
		switch c.Kind {
		case command.ChangeOpen:
			t.sessions[c.Owner] = c.Timeout
		case command.ChangeClose:
			t.closeSession(c.Owner, x.owned, x.Zxid)
		case command.ChangeCreate:
			made := stat{czxid: x.Zxid, mzxid: x.Zxid, pzxid: x.Zxid, ctime: x.Time, mtime: x.Time, owner: c.Owner}
			t.create(c.Path, &node{data: c.Data, acl: c.ACL, stat: made}, number)
		case command.ChangeDelete:
			t.remove(c.Path, x.Zxid)
		case command.ChangeData:
			if n != nil {
				n.data, n.stat.version, n.stat.mzxid, n.stat.mtime = c.Data, number, x.Zxid, x.Time
			}
		case command.ChangeACL:
			if n != nil {
				n.acl, n.stat.aversion = c.ACL, number
			}
		}
	}
}
