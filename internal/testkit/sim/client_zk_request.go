package sim

import (
	"fmt"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// zkRequest is a request by a ZooKeeper client.
type zkRequest struct {
	op   jute.OpCode
	xid  int32
	path string
	data string
	// also is the second znode that a multi sets.
	also string
	// acl is the access list for a znode.
	acl []jute.ACL
	// as are the client's identities when it sent the request.
	as []command.Identity
	// watch is true for a read that sets a watch. kind is the mode of an addWatch, the type of the watches to check or
	// to remove, or the flags of a create.
	watch bool
	kind  int32
	// ttlMS is the TTL of a TTL node.
	ttlMS int64
	// again is the body of a setWatches2.
	again *jute.SetWatches
	// floor is the highest position that any client had seen when the request was sent.
	floor uint64
}

// zkReply is a decoded reply.
type zkReply struct {
	jute.ReplyHeader
	path  string // of a new node
	data  string
	stat  jute.Stat
	names []string
	acl   []command.ACL
}

// creates returns whether the request creates a znode.
func (r *zkRequest) creates() bool {
	return r.op == jute.OpCreate2 || r.op == jute.OpCreateContainer || r.op == jute.OpCreateTTL
}

// writes returns whether the request is a command.
func (r *zkRequest) writes() bool {
	switch r.op {
	case jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL, jute.OpDelete, jute.OpSetData, jute.OpSetACL, jute.OpMulti, jute.OpCloseSession:
		return true
	}
	return false
}

// encode returns the frame, without its length.
func (r *zkRequest) encode() []byte {
	b := (&jute.RequestHeader{Xid: r.xid, Op: r.op}).Append(nil)
	switch r.op {
	case jute.OpCreate2, jute.OpCreateContainer:
		return r.create(r.path, r.kind).Append(b)
	case jute.OpCreateTTL:
		return (&jute.CreateTTLRequest{CreateRequest: *r.create(r.path, r.kind), TTL: r.ttlMS}).Append(b)
	case jute.OpDelete:
		return (&jute.PathVersionRequest{Path: r.path, Version: command.AnyVersion}).Append(b)
	case jute.OpSetData:
		return r.set(r.path).Append(b)
	case jute.OpSetACL:
		return (&jute.SetACLRequest{Path: r.path, ACL: r.acl, Version: command.AnyVersion}).Append(b)
	case jute.OpMulti:
		return r.appendMulti(b)
	case jute.OpExists, jute.OpGetData, jute.OpGetChildren2:
		return (&jute.PathWatchRequest{Path: r.path, Watch: r.watch}).Append(b)
	case jute.OpSync, jute.OpGetACL:
		return (&jute.PathRequest{Path: r.path}).Append(b)
	case jute.OpAuth:
		return (&jute.AuthPacket{Scheme: "digest", Auth: []byte(r.data)}).Append(b)
	case jute.OpAddWatch, jute.OpCheckWatches, jute.OpRemoveWatches:
		return (&jute.WatchRequest{Path: r.path, Kind: r.kind}).Append(b)
	case jute.OpSetWatches2:
		return r.again.Append(b, r.op)
	}
	return b // a ping or the end of the session
}

func (r *zkRequest) create(path string, flags int32) *jute.CreateRequest {
	return &jute.CreateRequest{Path: path, Data: []byte(r.data), ACL: r.acl, Flags: flags}
}

func (r *zkRequest) set(path string) *jute.SetDataRequest {
	return &jute.SetDataRequest{Path: path, Data: []byte(r.data), Version: command.AnyVersion}
}

// appendMulti sets two znodes, and between that creates and deletes a child of the first.
func (r *zkRequest) appendMulti(b []byte) []byte {
	next := func(op jute.OpCode) { b = (&jute.MultiHeader{Type: op, Err: -1}).Append(b) }
	next(jute.OpSetData)
	b = r.set(r.path).Append(b)
	next(jute.OpCreate)
	b = r.create(r.path+"/m", command.FlagPersistent).Append(b)
	next(jute.OpDelete)
	b = (&jute.PathVersionRequest{Path: r.path + "/m"}).Append(b)
	next(jute.OpSetData)
	b = r.set(r.also).Append(b)
	end := jute.MultiEnd()
	return end.Append(b)
}

// decode reads the reply behind its header.
func (r *zkRequest) decode(in *jute.Reader, h jute.ReplyHeader) (zkReply, error) {
	a := zkReply{ReplyHeader: h}
	if h.Err != jute.CodeOK {
		return a, in.Err()
	}
	switch r.op {
	case jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		a.path = in.String()
		a.stat.Decode(in)
	case jute.OpGetData:
		a.data = string(in.Bytes())
		a.stat.Decode(in)
	case jute.OpSetData, jute.OpSetACL, jute.OpExists:
		a.stat.Decode(in)
	case jute.OpGetACL:
		var m jute.GetACLResponse
		m.Decode(in)
		a.acl, a.stat = kept(nil, m.ACL), m.Stat
	case jute.OpGetChildren2:
		a.names = in.Strings()
		a.stat.Decode(in)
	case jute.OpMulti:
		a.Err = multiError(in)
	case jute.OpSync:
		a.path = in.String()
	case jute.OpAddWatch:
		a.Err = jute.ErrorCode(in.Int32())
	}
	if in.Err() == nil && in.Remaining() > 0 && r.op != jute.OpMulti {
		return a, fmt.Errorf("%d bytes behind the reply", in.Remaining())
	}
	return a, in.Err()
}

// multiError returns why a multi failed: the first error that is not just the consequence of another one.
func multiError(in *jute.Reader) jute.ErrorCode {
	for {
		var h jute.MultiHeader
		h.Decode(in)
		if h.Type != jute.OpError || h.Done || in.Err() != nil {
			return jute.CodeOK
		}
		var e jute.ErrorResponse
		if e.Decode(in); e.Err != jute.CodeOK {
			return e.Err
		}
	}
}
