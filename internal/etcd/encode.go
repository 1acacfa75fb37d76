package etcd

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// The functions of this file append encoded responses. The bytes are the same as those of the messages in reply.go; a
// test compares the two. Field numbers come from etcd's rpc.proto. All tags have one byte.

// answer is the response to a command or read: its result, and the revision of the store.
type answer struct {
	status   Status
	revision int64
	body     any
}

// SizeMax returns at least the length of the encoded response.
func (a *answer) SizeMax() int { return headerBytesMax + answerBytes(a.body) }

// encode appends the encoded response.
func (a *answer) encode(b []byte) []byte {
	return appendBody(appendHeader(b, &a.status, a.revision), a.body)
}

// header returns the header of the response as a message.
func (a *answer) header() *pb.ResponseHeader { return header(a.status, a.revision) }

// openMessage starts a field that is a message. Pass the returned position to closeMessage when the whole message was
// appended.
func openMessage(b []byte, field protowire.Number) (_ []byte, at int) {
	b = append(protowire.AppendTag(b, field, protowire.BytesType), 0)
	return b, len(b)
}

// closeMessage writes the length of the message that starts at a position. To make space for it, it moves a long
// message by a few bytes.
func closeMessage(b []byte, at int) []byte {
	size := len(b) - at
	if size < 0x80 {
		b[at-1] = byte(size)
		return b
	}
	var room [10]byte
	length := protowire.AppendVarint(room[:0], uint64(size))
	b = append(b, length[1:]...)
	copy(b[at+len(length)-1:], b[at:at+size])
	copy(b[at-1:], length)
	return b
}

// appendHeader appends the header of a member's response at a revision of the store.
func appendHeader(b []byte, s *Status, revision int64) []byte {
	b, at := openMessage(b, fieldHeader)
	b = appendNumber(b, fieldClusterID, s.ClusterID)
	b = appendNumber(b, fieldMemberID, s.MemberID)
	b = appendNumber(b, fieldRevision, uint64(revision))
	b = appendNumber(b, fieldRaftTerm, s.Term)
	return closeMessage(b, at)
}

// appendKeyValues appends one field for each key-value. It computes their lengths first, so that long values need not
// be moved.
func appendKeyValues(b []byte, field protowire.Number, kvs []state.KeyValue) []byte {
	for i := range kvs {
		b = appendNested(b, field, &kvs[i], keyValueSize(&kvs[i]))
	}
	return b
}

// appendNested appends a field with a key-value. size is the encoded size of the key-value.
func appendNested(b []byte, field protowire.Number, kv *state.KeyValue, size int) []byte {
	return appendKeyValue(appendVarint(append(b, byte(field)<<3|byte(protowire.BytesType)), uint64(size)), kv)
}

// appendNumber appends a number field, unless it is 0, which is the default. The tag has one byte.
func appendNumber(b []byte, field protowire.Number, n uint64) []byte {
	if n == 0 {
		return b
	}
	return appendVarint(append(b, byte(field)<<3|byte(protowire.VarintType)), n)
}

// appendVarint is protowire.AppendVarint, but faster for small numbers.
func appendVarint(b []byte, n uint64) []byte {
	for ; n >= 0x80; n >>= 7 {
		b = append(b, byte(n)|0x80)
	}
	return append(b, byte(n))
}

// appendFlag appends a bool field, unless it is false.
func appendFlag(b []byte, field protowire.Number, is bool) []byte {
	if is {
		b = appendNumber(b, field, 1)
	}
	return b
}

// appendBody appends what follows the header in the response to a command or read. body is the result.
func appendBody(b []byte, body any) []byte {
	switch r := body.(type) {
	case nil:
	case *state.PutResult:
		if r.Prev != nil {
			b = appendKeyValues(b, 2, []state.KeyValue{*r.Prev})
		}
	case *state.RangeResult:
		b = appendRangeEnd(appendKeyValues(b, fieldRangeKVs, r.KVs), r)
	case *state.DeleteRangeResult:
		b = appendNumber(b, 2, uint64(r.Deleted))
		b = appendKeyValues(b, 3, r.Prev)
	case *state.LeaseResult:
		b = appendNumber(b, 2, uint64(r.ID))
		b = appendNumber(b, 3, uint64(r.TTL))
	case *state.TxnResult:
		invariant.Assert(len(r.Responses) == len(r.Revisions), "every response of a txn has its revision")
		b = appendFlag(b, 2, r.Succeeded)
		for i, response := range r.Responses {
			b = appendOp(b, r.Revisions[i], response)
		}
	default:
		invariant.Assert(false, "the result of a command is one that etcd has a response for", body)
	}
	return b
}

// appendRangeEnd appends what follows the key-values in the response to a range.
func appendRangeEnd(b []byte, r *state.RangeResult) []byte {
	return appendNumber(appendFlag(b, 3, r.More), 4, uint64(r.Count))
}

// appendOp appends the response to one operation of a txn. revision is that of the store after the operation. A nested
// txn has an empty header.
func appendOp(b []byte, revision int64, response any) []byte {
	var kind protowire.Number
	switch response.(type) {
	case *state.RangeResult:
		kind = 1
	case *state.PutResult:
		kind = 2
	case *state.DeleteRangeResult:
		kind = 3
	case *state.TxnResult:
		kind, revision = 4, 0
	}
	b, op := openMessage(b, 3)
	b, at := openMessage(b, kind)
	b = appendHeader(b, &Status{}, revision)
	b = appendBody(b, response)
	return closeMessage(closeMessage(b, at), op)
}

// The largest size of a header, and of what a response has besides header and key-values.
const (
	headerBytesMax = 2 + 4*11
	restBytesMax   = 2 * 11
)

// answerBytes returns an upper estimate of what appendBody appends.
func answerBytes(body any) int {
	size := restBytesMax
	switch r := body.(type) {
	case *state.PutResult:
		if r.Prev != nil {
			size += keyValueBytes(r.Prev)
		}
	case *state.RangeResult:
		size += rangeBytes(r)
	case *state.DeleteRangeResult:
		for i := range r.Prev {
			size += keyValueBytes(&r.Prev[i])
		}
	case *state.TxnResult:
		for _, response := range r.Responses {
			size += 2*11 + headerBytesMax + answerBytes(response)
		}
	}
	return size
}
