package etcd

import (
	"bytes"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// TestEncodedAnswersAreThoseOfTheMessages draws results, and compares their encoded answers with protobuf's.
func TestEncodedAnswersAreThoseOfTheMessages(t *testing.T) {
	number := rapid.OneOf(rapid.Just(int64(0)), rapid.Int64Range(1, 200), rapid.Int64())
	kv := rapid.Custom(func(t *rapid.T) state.KeyValue {
		return state.KeyValue{
			Key: rapid.StringN(0, 200, 200).Draw(t, "key"), CreateRevision: number.Draw(t, "create"), ModRevision: number.Draw(t, "mod"),
			Version: number.Draw(t, "version"), Lease: number.Draw(t, "lease"), Value: rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "value"),
		}
	})
	kvs := rapid.SliceOfN(kv, 0, 3)
	var body func(t *rapid.T, depth int) any
	body = func(t *rapid.T, depth int) any {
		switch rapid.IntRange(0, 2+min(depth, 1)).Draw(t, "kind") {
		case 0:
			r := &state.PutResult{}
			if one := kv.Draw(t, "prev"); rapid.Bool().Draw(t, "has prev") {
				r.Prev = &one
			}
			return r
		case 1:
			return &state.RangeResult{KVs: kvs.Draw(t, "kvs"), More: rapid.Bool().Draw(t, "more"), Count: number.Draw(t, "count")}
		case 2:
			return &state.DeleteRangeResult{Deleted: number.Draw(t, "deleted"), Prev: kvs.Draw(t, "prev")}
		}
		r := &state.TxnResult{Succeeded: rapid.Bool().Draw(t, "succeeded")}
		for range rapid.IntRange(0, 3).Draw(t, "operations") {
			r.Responses, r.Revisions = append(r.Responses, body(t, depth-1)), append(r.Revisions, number.Draw(t, "revision"))
		}
		return r
	}
	server := &kvServer{metrics: telemetry.NewMetrics(telemetry.Labels{})}
	proptest.Check(t, func(t *rapid.T) {
		s := Status{ClusterID: uint64(number.Draw(t, "cluster")), MemberID: uint64(number.Draw(t, "member")), Term: uint64(number.Draw(t, "term"))}
		revision, result := number.Draw(t, "revision"), body(t, 2)
		var want proto.Message
		switch r := result.(type) {
		case *state.PutResult:
			want = replyPut(header(s, revision), r)
		case *state.RangeResult:
			want = replyRange(header(s, revision), r)
		case *state.DeleteRangeResult:
			want = replyDeleteRange(header(s, revision), r)
		case *state.TxnResult:
			want = replyTxn(header(s, revision), r)
		}
		got := appendBody(appendHeader([]byte("before"), &s, revision), result)[len("before"):]
		if len(got) > headerBytesMax+answerBytes(result) {
			t.Fatalf("%d bytes, estimated %d", len(got), headerBytesMax+answerBytes(result))
		}
		if r, ok := result.(*state.RangeResult); ok {
			one := &rangeRead{revision: revision, RangeResult: *r}
			one.KVs = slices.Clone(r.KVs) // its memory is reused
			m := newRangeMessage(&s, one, server)
			size, sent := m.size, []byte(nil)
			for len(sent) < size {
				sent = m.AppendNext(sent, rapid.IntRange(1, size-len(sent)).Draw(t, "piece"))
			}
			if !bytes.Equal(sent, got) {
				t.Fatalf("the message of a range is %x of %d bytes, want %x", sent, size, got)
			}
		}
		decoded := want.ProtoReflect().New().Interface()
		if err := proto.Unmarshal(got, decoded); err != nil || !proto.Equal(want, decoded) {
			t.Fatalf("%v\nwant %v\ngot  %v", err, want, decoded)
		}
		if expected, _ := (proto.MarshalOptions{Deterministic: true}).Marshal(want); string(expected) != string(got) {
			t.Fatalf("want %x\ngot  %x", expected, got)
		}
	})
}

// opHeader returns the header of a response inside a txn: etcd only sets the revision.
func opHeader(revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{Revision: revision}
}

// replyPut returns the response to a put.
func replyPut(h *pb.ResponseHeader, r *state.PutResult) *pb.PutResponse {
	out := &pb.PutResponse{Header: h}
	if r.Prev != nil {
		out.PrevKv = keyValues([]state.KeyValue{*r.Prev})[0]
	}
	return out
}

// replyRange returns the response to a range.
func replyRange(h *pb.ResponseHeader, r *state.RangeResult) *pb.RangeResponse {
	return &pb.RangeResponse{Header: h, Kvs: keyValues(r.KVs), More: r.More, Count: r.Count}
}

// replyDeleteRange returns the response to a delete.
func replyDeleteRange(h *pb.ResponseHeader, r *state.DeleteRangeResult) *pb.DeleteRangeResponse {
	return &pb.DeleteRangeResponse{Header: h, Deleted: r.Deleted, PrevKvs: keyValues(r.Prev)}
}

// replyTxn returns the response to a txn. A nested one has an empty header, without a revision, as in etcd
// (server/etcdserver/txn/txn.go, newTxnResp).
func replyTxn(h *pb.ResponseHeader, r *state.TxnResult) *pb.TxnResponse {
	invariant.Assert(len(r.Responses) == len(r.Revisions), "every response of a txn has its revision")
	out := &pb.TxnResponse{Header: h, Succeeded: r.Succeeded}
	if len(r.Responses) > 0 {
		out.Responses = make([]*pb.ResponseOp, len(r.Responses))
		for i, response := range r.Responses {
			out.Responses[i] = replyOp(r.Revisions[i], response)
		}
	}
	return out
}

// replyOp returns the response to one operation of a txn. revision is that of the store after the operation.
func replyOp(revision int64, response any) *pb.ResponseOp {
	switch r := response.(type) {
	case *state.PutResult:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: replyPut(opHeader(revision), r)}}
	case *state.RangeResult:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: replyRange(opHeader(revision), r)}}
	case *state.DeleteRangeResult:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseDeleteRange{
			ResponseDeleteRange: replyDeleteRange(opHeader(revision), r)}}
	case *state.TxnResult:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: replyTxn(&pb.ResponseHeader{}, r)}}
	}
	invariant.Assert(false, "an operation of a txn is answered by the result of its kind", response)
	return nil
}

// replyCompact returns the response to a compaction.
func replyCompact(h *pb.ResponseHeader) *pb.CompactionResponse {
	return &pb.CompactionResponse{Header: h}
}
