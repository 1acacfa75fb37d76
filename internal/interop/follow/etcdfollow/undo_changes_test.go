package etcdfollow

import (
	"context"
	"errors"
	"net"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// countingEtcd takes transactions, and counts their revisions.
type countingEtcd struct {
	pb.UnimplementedKVServer
	revision int64
	requests []*pb.TxnRequest
}

func (e *countingEtcd) Txn(_ context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	e.revision++
	e.requests = append(e.requests, r)
	return &pb.TxnResponse{Header: &pb.ResponseHeader{Revision: e.revision}, Succeeded: true}, nil
}

// serveKV returns the address where a server listens until the test ends.
func serveKV(t *testing.T, kv pb.KVServer) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterKVServer(server, kv)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

// TestUndoNoticesOthers: a write of somebody else has a revision that okapi expects for its own.
func TestUndoNoticesOthers(t *testing.T) {
	etcd := &countingEtcd{revision: 9}
	source, err := dialEtcd("http://"+serveKV(t, etcd), &Servers{})
	if err != nil {
		t.Fatal(err)
	}
	defer source.close()
	u := &etcdUndo{source: source, reached: 9}
	change := func(revision int64) error {
		return u.writeRevision(t.Context(), &revisionChanges{revision: revision, changes: []keyChange{{key: "a"}}})
	}
	if err := errors.Join(u.fill(t.Context(), 11), change(12)); err != nil || u.reached != 12 {
		t.Fatalf("at revision %d: %v", u.reached, err)
	}
	etcd.revision++
	if err := change(13); !errors.Is(err, errForeignWrites) {
		t.Errorf("after a write of somebody else: %v", err)
	}
}

// TestRequestFor: a key that is put and deleted in one revision needs two nested transactions. So do more changes than
// an etcd takes in one.
func TestRequestFor(t *testing.T) {
	many := make([]keyChange, 2*opsMax+1)
	for i := range many {
		many[i] = keyChange{key: string(rune('a' + i)), deleted: true}
	}
	for _, c := range []struct {
		changes []keyChange
		nested  []int // the changes in each nested transaction
	}{
		{[]keyChange{{key: "a"}, {key: "b", deleted: true}}, nil},
		{[]keyChange{{key: "a"}, {key: "b"}, {key: "a", deleted: true}}, []int{2, 1}},
		{many, []int{opsMax, opsMax, 1}},
	} {
		r := requestFor(c.changes)
		if c.nested == nil {
			if len(r.Success) != len(c.changes) || r.Success[0].GetRequestTxn() != nil {
				t.Errorf("%v became %v", c.changes, r)
			}
			continue
		}
		for i, op := range r.Success {
			if n := len(op.GetRequestTxn().GetSuccess()); n != c.nested[i] {
				t.Errorf("part %d of %d changes has %d, want %d", i, len(c.changes), n, c.nested[i])
			}
		}
	}
}

// operations returns how many operations an etcd counts in a request, as its checkTxnRequest does.
func operations(r *pb.TxnRequest) int {
	deepest := 0
	for _, op := range r.Success {
		if nested := op.GetRequestTxn(); nested != nil {
			deepest = max(deepest, operations(nested))
		}
	}
	return len(r.Success) + deepest
}

// TestRequestForLimits: the end of a lease can delete many keys with others between them. An etcd takes a request with
// as many changes. It refuses one that puts a key and deletes its range on one level.
func TestRequestForLimits(t *testing.T) {
	const etcdMax = 128 // --max-txn-ops
	for _, n := range []int{1, opsMax + 1, 5000, opsMax * groupMax * groupMax} {
		if got := operations(requestFor(make([]keyChange, n))); got > etcdMax {
			t.Errorf("the request with %d changes has %d operations for an etcd", n, got)
		}
	}
	if r := requestFor([]keyChange{{key: "b"}, {key: "a", end: "c", deleted: true}}); len(r.Success) != 2 || r.Success[0].GetRequestTxn() == nil {
		t.Errorf("a range is deleted beside a put: %v", r)
	}
}
