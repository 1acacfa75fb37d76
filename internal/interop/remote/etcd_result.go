package remote

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/okapi-kv/okapi/internal/core/state"
)

func keyValue(kv *mvccpb.KeyValue) state.KeyValue {
	return state.KeyValue{
		Key:            string(kv.Key),
		Value:          kv.Value,
		CreateRevision: kv.CreateRevision,
		ModRevision:    kv.ModRevision,
		Version:        kv.Version,
		Lease:          kv.Lease,
	}
}

func keyValues(kvs []*mvccpb.KeyValue) (all []state.KeyValue) {
	for _, kv := range kvs {
		all = append(all, keyValue(kv))
	}
	return all
}

// PutResult returns the result for a response.
func PutResult(a *pb.PutResponse) *state.PutResult {
	if a.GetPrevKv() == nil {
		return &state.PutResult{}
	}
	prev := keyValue(a.PrevKv)
	return &state.PutResult{Prev: &prev}
}

// DeleteResult returns the result for a response.
func DeleteResult(a *pb.DeleteRangeResponse) *state.DeleteRangeResult {
	return &state.DeleteRangeResult{Deleted: a.GetDeleted(), Prev: keyValues(a.GetPrevKvs())}
}

// TxnResult returns the result for a response.
func TxnResult(a *pb.TxnResponse) *state.TxnResult {
	r := &state.TxnResult{Succeeded: a.GetSucceeded()}
	for _, op := range a.GetResponses() {
		var body any
		var header *pb.ResponseHeader
		switch op := op.Response.(type) {
		case *pb.ResponseOp_ResponsePut:
			body, header = PutResult(op.ResponsePut), op.ResponsePut.Header
		case *pb.ResponseOp_ResponseDeleteRange:
			body, header = DeleteResult(op.ResponseDeleteRange), op.ResponseDeleteRange.Header
		case *pb.ResponseOp_ResponseRange:
			a := op.ResponseRange
			body, header = &state.RangeResult{KVs: keyValues(a.Kvs), More: a.More, Count: a.Count}, a.Header
		case *pb.ResponseOp_ResponseTxn:
			body, header = TxnResult(op.ResponseTxn), op.ResponseTxn.Header
		}
		r.Responses, r.Revisions = append(r.Responses, body), append(r.Revisions, header.GetRevision())
	}
	return r
}
