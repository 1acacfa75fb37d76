package etcd

import (
	"sync"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// reluctant is a replica that accepts no command without waiting.
type reluctant struct {
	*fakeReplica
	err error
}

func (r *reluctant) TrySubmit(command.Caller, command.Command, command.Call, func(state.Result, error)) error {
	return r.err
}

// TestCommandsThatAreNotTaken checks that a command for which there is no space goes the way on which it can wait, and
// that any other reason is told at once.
func TestCommandsThatAreNotTaken(t *testing.T) {
	for _, c := range []struct {
		err  error
		code codes.Code
		text string
	}{
		{command.Overloaded, codes.OK, ""}, {command.DiskFull, codes.ResourceExhausted, "etcdserver: mvcc: database space exceeded"}, {command.Stopped, codes.Unavailable, "etcdserver: server stopped"},
	} {
		s := serve(t, func(o *Options) { o.Replica = &reluctant{o.Replica.(*fakeReplica), c.err} })
		_, err := s.kv.Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
		sameStatus(t, c.err.Error(), err, c.code, c.text)
	}
}

// TestRetriesEnd checks how often a command is proposed that is not done because leaders change.
func TestRetriesEnd(t *testing.T) {
	s := serve(t, nil)
	s.replica.set(func() { s.replica.proposeErr = command.NotDone })
	for name, kv := range map[string]pb.KVClient{"from outside": s.kv, "from inside": pb.NewKVClient(s.server.grpc.Local())} {
		before, _ := s.replica.counts()
		_, err := kv.Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
		sameStatus(t, name, err, codes.Unavailable, "etcdserver: leader changed")
		if after, _ := s.replica.counts(); after-before != attemptsMax {
			t.Errorf("%s: %d proposals, want %d", name, after-before, attemptsMax)
		}
	}
}

// TestDroppedAnswersAreReadAgain checks that an answer that waits for its client keeps no values, if it can read them
// again. The result of a command cannot be computed again, so it stays.
func TestDroppedAnswersAreReadAgain(t *testing.T) {
	f := newFakeReplica()
	f.apply(&command.Put{Key: "k", Value: []byte("v")})
	server := &direct{kv: &kvServer{replica: f}}
	read := &directCall{server: server, cmd: &command.Range{Key: "k"}}
	if err := read.readStore(); err != nil {
		t.Fatal(err)
	}
	want := read.encode(nil)
	if read.Drop(); read.body != nil {
		t.Errorf("a read that waits keeps %v", read.body)
	}
	if err := read.Recompute(); err != nil || string(read.encode(nil)) != string(want) {
		t.Errorf("the second time it is %q, %v; want %q", read.encode(nil), err, want)
	}
	before := f.localReads
	if err := read.Recompute(); err != nil || f.localReads != before {
		t.Errorf("an answer that is there is read again: %v", err)
	}
	f.apply(&command.Compact{Revision: 2})
	read.cmd = &command.Range{Key: "k", Revision: 1}
	if read.Drop(); text(read.Recompute()) != "etcdserver: mvcc: required revision has been compacted" {
		t.Error("a read of what was compacted meanwhile succeeds")
	}
	written := &directCall{server: server, cmd: &command.Put{}, answer: answer{body: &state.PutResult{}}}
	if written.Drop(); written.body == nil || written.Recompute() != nil || written.body == nil {
		t.Error("the result of a command is lost")
	}
}

// TestLargeAnswersWaitForEachOther has clients of one connection that read more at once than may be unread. Each gets
// its whole answer.
func TestLargeAnswersWaitForEachOther(t *testing.T) {
	const size = 3 << 20
	s := serve(t, nil)
	s.apply(t, &command.Put{Key: "k", Value: make([]byte, size)})
	kv := pb.NewKVClient(s.dial(t, grpc.WithStaticStreamWindowSize(1<<16), grpc.WithStaticConnWindowSize(1<<16)))
	get := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}
	var all sync.WaitGroup
	var whole atomic.Int64
	for i := range 6 {
		all.Go(func() {
			var got *pb.RangeResponse
			var err error
			if i%2 == 0 {
				got, err = kv.Range(t.Context(), get)
			} else {
				var txn *pb.TxnResponse
				if txn, err = kv.Txn(t.Context(), &pb.TxnRequest{Success: ops(&pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: proto.Clone(get).(*pb.RangeRequest)}})}); err == nil {
					got = txn.Responses[0].GetResponseRange()
				}
			}
			if err != nil || len(got.Kvs) != 1 || len(got.Kvs[0].Value) != size {
				t.Errorf("call %d: %d keys, %v", i, len(got.GetKvs()), err)
				return
			}
			whole.Add(1)
		})
	}
	all.Wait()
	if whole.Load() != 6 {
		t.Errorf("%d of 6 answers are whole", whole.Load())
	}
}
