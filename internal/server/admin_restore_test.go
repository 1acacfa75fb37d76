package server

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// A subtree is restored while clients write to it. Afterwards it is as it was, except for what they have written since.
// None of that is lost, and all of it is reported.
func TestRestoreAmongWriters(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	address := freeAddress(t)
	flags := []string{"data-dir=" + t.TempDir(), "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t)}
	runMember(t, address, flags, func(conn *grpc.ClientConn) {
		s := &subtree{t: t, kv: pb.NewKVClient(conn), wrote: map[string]written{}}
		n := effort.Pick(4_000, 40_000)
		s.fill(n, "then")
		then := s.revision
		s.fill(n/2, "now")
		s.remove(n / 4)
		s.fill(2*n, "") // new keys, and keys that stay
		ctx, stop := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		for writer := range uint64(4) {
			writers.Go(func() { s.write(ctx, rand.New(rand.NewPCG(effort.Seed(), writer)), 2*n) })
		}
		time.Sleep(effort.Pick(0, 5*time.Second)) // to see how long writes take without a restore
		calm := s.slowest()
		began := time.Now()
		progress, left := restoreSubtree(t, address, then)
		took := time.Since(began)
		stop()
		writers.Wait()
		t.Logf("%d changes in %d steps took %v; the slowest of %d writes took %v meanwhile, and %v before", progress[len(progress)-1].Total, progress[len(progress)-1].Steps, took, len(s.wrote), s.slowest(), calm)
		s.check(n, progress[0].Revision, left)
	})
}

// subtree is a subtree to which clients write.
type subtree struct {
	t        *testing.T
	kv       pb.KVClient
	revision int64 // after fill and remove

	mu    sync.Mutex
	wrote map[string]written
	most  time.Duration
}

// written is what a writer has put.
type written struct {
	value    string
	revision int64
}

func keyAt(i int) string { return fmt.Sprintf("/zk/app/%03d/%d", i%100, i) }

// fill puts keys, 100 at once. An empty value leaves existing keys alone.
func (s *subtree) fill(n int, value string) {
	for from := 0; from < n; from += 100 {
		txn := &pb.TxnRequest{}
		for i := from; i < from+100; i++ {
			put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(keyAt(i)), Value: []byte(value)}}}
			if value == "" {
				absent := &pb.Compare{Key: []byte(keyAt(i)), Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{}}
				put = &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Compare: []*pb.Compare{absent}, Success: []*pb.RequestOp{put}}}}
			}
			txn.Success = append(txn.Success, put)
		}
		r, err := s.kv.Txn(s.t.Context(), txn)
		if err != nil {
			s.t.Fatal(err)
		}
		s.revision = r.Header.Revision
	}
}

// remove deletes the first n keys, 100 at once.
func (s *subtree) remove(n int) {
	for from := 0; from < n; from += 100 {
		txn := &pb.TxnRequest{}
		for i := from; i < from+100; i++ {
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(keyAt(i))}}})
		}
		if _, err := s.kv.Txn(s.t.Context(), txn); err != nil {
			s.t.Fatal(err)
		}
	}
}

// write puts keys, each once, until ctx ends.
func (s *subtree) write(ctx context.Context, random *rand.Rand, n int) {
	for i := 0; ctx.Err() == nil; i++ {
		key := keyAt(random.IntN(n))
		s.mu.Lock()
		_, taken := s.wrote[key]
		if !taken {
			s.wrote[key] = written{}
		}
		s.mu.Unlock()
		if taken {
			continue
		}
		value, began := fmt.Sprintf("of a writer: %d", i), time.Now()
		r, err := s.kv.Put(s.t.Context(), &pb.PutRequest{Key: []byte(key), Value: []byte(value)})
		if err != nil {
			s.t.Error(err)
			return
		}
		s.mu.Lock()
		s.wrote[key], s.most = written{value, r.Header.Revision}, max(s.most, time.Since(began))
		s.mu.Unlock()
		time.Sleep(time.Millisecond)
	}
}

// slowest returns the time of the slowest write since the last call.
func (s *subtree) slowest() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	most := s.most
	s.most = 0
	return most
}

// restoreSubtree restores the subtree over HTTP. It returns the lines about the progress, and what was left as it was.
func restoreSubtree(t *testing.T, address string, then int64) (progress []api.Progress, left map[string]string) {
	t.Helper()
	left = map[string]string{}
	r, err := httpClient(t).Post("http://"+address+"/okapi/v1/restore", "application/json", strings.NewReader(fmt.Sprintf(`{"name":"/app","recursive":true,"rev":%d}`, then)))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	for lines := json.NewDecoder(r.Body); ; {
		var line api.JobLine
		if err := lines.Decode(&line); err != nil {
			break
		}
		if line.Left != nil {
			left["/zk"+line.Left.Name.Path] = line.Left.Why
		}
		if line.Progress != nil {
			progress = append(progress, *line.Progress)
		}
	}
	if len(progress) == 0 || !progress[len(progress)-1].Done {
		t.Fatalf("status %s, and it does not end: %+v", r.Status, progress)
	}
	return progress, left
}

// check compares the subtree with its former state: n keys with their former values, and the keys that clients have
// written after a revision.
func (s *subtree) check(n int, began int64, left map[string]string) {
	r, err := s.kv.Range(s.t.Context(), &pb.RangeRequest{Key: []byte("/zk/app/"), RangeEnd: []byte("/zk/app0")})
	if err != nil {
		s.t.Fatal(err)
	}
	is := map[string]string{}
	for _, kv := range r.Kvs {
		if strings.Count(string(kv.Key), "/") == 4 {
			is[string(kv.Key)] = string(kv.Value)
		}
	}
	later, told := 0, 0
	for i := range 2 * n {
		key, want := keyAt(i), ""
		if i < n {
			want = "then"
		}
		if w := s.wrote[key]; w.revision > began {
			want = w.value
			later++
		}
		if is[key] != want {
			s.t.Errorf("%s is %q, want %q; a writer wrote %+v, the restore began at revision %d and told %q", key, is[key], want, s.wrote[key], began, left[key])
		}
		if left[key] != "" {
			told++
		}
	}
	if s.t.Logf("%d keys were written since, and %d were told as left", later, told); later == 0 {
		s.t.Error("nobody wrote meanwhile")
	}
}
