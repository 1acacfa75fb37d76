package remote

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// PutRequest returns the request for a command.
func PutRequest(c *command.Put) *pb.PutRequest {
	return &pb.PutRequest{Key: []byte(c.Key), Value: c.Value, Lease: c.Lease, PrevKv: c.PrevKV, IgnoreValue: c.IgnoreValue, IgnoreLease: c.IgnoreLease}
}

// DeleteRequest returns the request for a command.
func DeleteRequest(c *command.DeleteRange) *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: []byte(c.Key), RangeEnd: []byte(c.End), PrevKv: c.PrevKV}
}

func rangeRequest(c *command.Range) *pb.RangeRequest {
	return &pb.RangeRequest{
		Key: []byte(c.Key), RangeEnd: []byte(c.End), Limit: c.Limit, Revision: c.Revision,
		SortOrder: pb.RangeRequest_SortOrder(c.SortOrder), SortTarget: pb.RangeRequest_SortTarget(c.SortTarget),
		KeysOnly: c.KeysOnly, CountOnly: c.CountOnly, MinModRevision: c.MinModRevision, MaxModRevision: c.MaxModRevision,
		MinCreateRevision: c.MinCreateRevision, MaxCreateRevision: c.MaxCreateRevision,
	}
}

// TxnRequest returns the request for a command.
func TxnRequest(c *command.Txn) *pb.TxnRequest {
	r := &pb.TxnRequest{Success: requestOps(c.Success), Failure: requestOps(c.Failure)}
	for i := range c.Compares {
		one := &c.Compares[i]
		p := &pb.Compare{
			Key:      []byte(one.Key),
			RangeEnd: []byte(one.End),
			Target:   pb.Compare_CompareTarget(one.Target),
			Result:   pb.Compare_CompareResult(one.Result),
		}
		switch one.Target {
		case command.CompareVersion:
			p.TargetUnion = &pb.Compare_Version{Version: one.Number}
		case command.CompareCreate:
			p.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: one.Number}
		case command.CompareMod:
			p.TargetUnion = &pb.Compare_ModRevision{ModRevision: one.Number}
		case command.CompareLease:
			p.TargetUnion = &pb.Compare_Lease{Lease: one.Number}
		case command.CompareValue:
			p.TargetUnion = &pb.Compare_Value{Value: one.Value}
		}
		r.Compare = append(r.Compare, p)
	}
	return r
}

func requestOps(cmds []command.Command) (ops []*pb.RequestOp) {
	for _, c := range cmds {
		op := new(pb.RequestOp)
		switch c := c.(type) {
		case *command.Put:
			op.Request = &pb.RequestOp_RequestPut{RequestPut: PutRequest(c)}
		case *command.Range:
			op.Request = &pb.RequestOp_RequestRange{RequestRange: rangeRequest(c)}
		case *command.DeleteRange:
			op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: DeleteRequest(c)}
		case *command.Txn:
			op.Request = &pb.RequestOp_RequestTxn{RequestTxn: TxnRequest(c)}
		}
		ops = append(ops, op)
	}
	return ops
}
