package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcd/rpc"
)

// read calls fn once with a view of the local state. The view contains everything that was acknowledged anywhere before
// the call, unless the read is serializable. fn returns the result code.
func (k *kvServer) read(ctx context.Context, serializable bool, fn func(state.View) state.Code) error {
	if !serializable {
		if err := k.readIndex(ctx, k.replica.ReadIndex); err != nil {
			return err
		}
	}
	code := state.OK
	k.replica.Read(func(v state.View) { code = fn(v) })
	return refusal(code, "")
}

// readAs is read for the caller of ctx.
func (k *kvServer) readAs(ctx context.Context, serializable bool, fn func(v state.View, who *command.Caller) state.Code) error {
	who, err := identify(ctx, k.authn)
	if err != nil {
		return err
	}
	return k.read(ctx, serializable, func(v state.View) state.Code { return fn(v, &who) })
}

// readAnswer is read for an answer that may be large. bytes estimates the size of the answer after the read. If the
// client has too many unread answers, forget drops this one, and the read runs again when there is a place for it.
func (k *kvServer) readAnswer(ctx context.Context, serializable bool, t *scanTurns, bytes func() int, forget func()) error {
	if err := k.readInTurns(ctx, serializable, t, forget); err != nil {
		return err
	}
	size := bytes()
	if rpc.TryReserve(ctx, size) {
		return nil
	}
	forget()
	if err := rpc.Reserve(ctx, size); err != nil {
		return err
	}
	return k.readInTurns(ctx, true, t, forget)
}

// rangeBytes returns an upper estimate of a range's encoded size.
func rangeBytes(r *state.RangeResult) int {
	size := 0
	for i := range r.KVs {
		size += keyValueBytes(&r.KVs[i])
	}
	return size
}

// txnBytes returns an upper estimate of the encoded size of a read-only txn's result.
func txnBytes(r *state.TxnResult) int {
	if r == nil {
		return 0
	}
	size := 0
	for _, response := range r.Responses {
		switch response := response.(type) {
		case *state.RangeResult:
			size += rangeBytes(response)
		case *state.TxnResult:
			size += txnBytes(response)
		}
	}
	return size
}

// readIndex waits until the local state contains everything that was acknowledged before, at most for the request
// timeout. ask is a method of the Replica.
func (k *kvServer) readIndex(ctx context.Context, ask func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, k.requestTimeout)
	defer cancel()
	if err := ask(limited); err != nil {
		return readError(ctx, err)
	}
	return nil
}

// rangeRead is the result of a range, and the revision of the store at which it was read.
type rangeRead struct {
	state.RangeResult
	revision int64
	kvs      [1]state.KeyValue // most ranges have one key
	list     []state.KeyValue  // memory for the others
}

// read reads a range. It may be called again, and then replaces the result.
func (f *rangeRead) read(v state.View, who *command.Caller, cmd *command.Range) state.Code {
	f.revision, f.RangeResult = v.Revision(), state.RangeResult{KVs: f.kvs[:0]}
	if f.list != nil {
		f.KVs = f.list
	}
	return v.Range(who, cmd, &f.RangeResult)
}

// readRange reads the result of a range request.
func (k *kvServer) readRange(ctx context.Context, r *pb.RangeRequest) (*rangeRead, error) {
	who, err := identify(ctx, k.authn)
	if err != nil {
		return nil, err
	}
	cmd, one := translateRange(r), new(rangeRead)
	if cmd.End != "" && !cmd.CountOnly {
		one.list = k.emptyList(cmd.Limit)
	}
	err = k.readAnswer(ctx, r.Serializable, k.inTurns(ctx, &who, func(v state.View) state.Code {
		took, began := k.metrics.RangeDone, k.clock.Now()
		code := one.read(v, &who, cmd)
		if code != state.OK {
			took = k.metrics.RangeFailed
		}
		if code != scanStopped {
			took.Observe(sinceSeconds(k.clock, began))
		}
		return code
	}),
		func() int { return len(one.KVs)*referenceBytes + rangeBytes(&one.RangeResult) }, func() { k.recycle(one) })
	if err == nil {
		k.metrics.Ranges.Inc()
	}
	return one, err
}

// readTxn answers a read-only txn.
func (k *kvServer) readTxn(ctx context.Context, r *pb.TxnRequest, cmd *command.Txn) (*answer, error) {
	who, err := identify(ctx, k.authn)
	if err != nil {
		return nil, err
	}
	var result *state.TxnResult
	revision := int64(0)
	err = k.readAnswer(ctx, serializable(r), k.inTurns(ctx, &who, func(v state.View) (code state.Code) {
		revision = v.Revision()
		result, code = v.Txn(&who, cmd)
		return code
	}), func() int { return txnBytes(result) }, func() { result = nil })
	if err != nil {
		return nil, err
	}
	k.metrics.Ranges.Add(float64(len(result.Responses)))
	if len(result.Responses) > 1 {
		k.metrics.Txns.Inc()
	}
	return &answer{k.replica.Status(), revision, result}, nil
}

// readOnly reports whether a txn can be answered from a view: all operations of both branches are ranges. A txn with a
// nested one is not read-only, even if that one only reads, as in etcd (server/etcdserver/txn/txn.go, IsTxnReadonly).
func readOnly(r *pb.TxnRequest) bool {
	for _, branch := range [2][]*pb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		for _, op := range branch {
			if op.GetRequestRange() == nil {
				return false
			}
		}
	}
	return true
}

// serializable reports whether a read-only txn may be answered from the local state as it is: all its ranges say so.
// etcd also counts a txn without operations as serializable, and then its compares may see an old state. Here such a
// txn is linearizable. No client can tell that from an etcd that happens to be up to date.
func serializable(r *pb.TxnRequest) bool {
	if len(r.GetSuccess())+len(r.GetFailure()) == 0 {
		return false
	}
	for _, branch := range [2][]*pb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		for _, op := range branch {
			if !op.GetRequestRange().GetSerializable() {
				return false
			}
		}
	}
	return true
}

// sendChunks sends the answer to a range in messages of about chunkBytes each. Header, count and more come with the
// last one. So all messages merged are the response that Range would have sent.
//
// The whole result was read at one view, as references to data that the store keeps anyway. etcd reads each chunk
// separately at a pinned revision, and fails with "compacted" if a compaction passes that revision. Here a stream that
// has started cannot end like that, and the range is read only once.
func sendChunks(stream pb.KV_RangeStreamServer, h *pb.ResponseHeader, r *state.RangeResult, chunkBytes int) error {
	rest := r.KVs
	for {
		n := chunkLen(rest, chunkBytes)
		chunk := &pb.RangeResponse{Kvs: keyValues(rest[:n])}
		rest = rest[n:]
		if len(rest) == 0 {
			chunk.Header, chunk.More, chunk.Count = h, r.More, r.Count
		}
		if err := stream.Send(&pb.RangeStreamResponse{RangeResponse: chunk}); err != nil {
			return err
		}
		if len(rest) == 0 {
			return nil
		}
	}
}

// keyValueOverheadBytes is the most that a KeyValue takes besides key and value: tags, lengths, and four numbers.
const keyValueOverheadBytes = 64

func keyValueBytes(kv *state.KeyValue) int {
	return len(kv.Key) + len(kv.Value) + keyValueOverheadBytes
}

// chunkLen returns how many of kvs go into one message: as many as fit in chunkBytes, and at least one.
func chunkLen(kvs []state.KeyValue, chunkBytes int) int {
	size := 0
	for i := range kvs {
		size += keyValueBytes(&kvs[i])
		if size > chunkBytes && i > 0 {
			return i
		}
	}
	return len(kvs)
}
