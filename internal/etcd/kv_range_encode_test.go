package etcd

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// A list that waits for the next range must not keep data that the store has dropped, however the range before has used
// it.
func TestKeptListsReferToNothing(t *testing.T) {
	replica := newFakeReplica()
	for i := range 2000 {
		replica.apply(put1(fmt.Sprint("k", i), "v"))
	}
	k := &kvServer{replica: replica, authn: deskAt(replica), metrics: telemetry.NewMetrics(telemetry.Labels{}), requestTimeout: time.Minute, clock: clock.Real{}}
	for name, ask := range map[string]*pb.RangeRequest{
		"all":        {},
		"the first":  {Limit: 100},
		"the newest": {Limit: 100, SortTarget: pb.RangeRequest_MOD, SortOrder: pb.RangeRequest_DESCEND},
	} {
		ask.Key, ask.RangeEnd = []byte("k"), []byte("l")
		var kept *[]state.KeyValue
		for kept == nil { // a pool may drop its content
			one, err := k.readRange(t.Context(), ask)
			if err != nil || len(one.KVs) == 0 {
				t.Fatalf("%s: %v", name, err)
			}
			k.recycle(one)
			kept, _ = k.lists.Get().(*[]state.KeyValue)
		}
		for i, kv := range (*kept)[:cap(*kept)] {
			if kv.Key != "" {
				t.Fatalf("%s: %q is left at place %d of %d", name, kv.Key, i, cap(*kept))
			}
		}
	}
}

// Ranges at the same time on one connection share memory for lists and for output. Each must get its own keys, also if
// others are cancelled.
func TestRangesBesideEachOther(t *testing.T) {
	const clients, keys, rounds = 6, 200, 40
	s := serve(t, nil)
	value := func(client int) []byte { return bytes.Repeat([]byte{byte('a' + client)}, 600) }
	for client := range clients {
		for i := range keys {
			s.apply(t, put1(fmt.Sprintf("%c%03d", 'a'+client, i), string(value(client))))
		}
	}
	var under sync.WaitGroup
	for client := range clients {
		ask := &pb.RangeRequest{Key: []byte{byte('a' + client)}, RangeEnd: []byte{byte('b' + client)}, Limit: int64(client % 2 * (keys - 1))}
		want := int(ask.Limit)
		if want == 0 {
			want = keys
		}
		under.Go(func() {
			for round := range rounds {
				ctx, cancel := context.WithCancel(t.Context())
				if round%4 == 1 {
					go cancel()
				}
				answer, err := s.kv.Range(ctx, ask)
				givenUp := ctx.Err() != nil
				cancel()
				if err != nil && givenUp {
					continue
				}
				if err != nil || len(answer.Kvs) != want || answer.Count != keys {
					t.Errorf("client %d: %d of %d keys, %v", client, len(answer.GetKvs()), answer.GetCount(), err)
					return
				}
				for i, kv := range answer.Kvs {
					if string(kv.Key) != fmt.Sprintf("%c%03d", 'a'+client, i) || !slices.Equal(kv.Value, value(client)) {
						t.Errorf("client %d is told %q with %.10q at place %d", client, kv.Key, kv.Value, i)
						return
					}
				}
			}
		})
	}
	under.Wait()
}

// TestReadsOfARound checks reads of one round. The store prefetches their keys in batches, and each read gets its own
// key.
func TestReadsOfARound(t *testing.T) {
	const reads = 2*prefetchReads + 1 // the last batch has one
	s, hold := serve(t, nil), make(chan struct{})
	for i := range reads {
		s.apply(t, put1(fmt.Sprint("k", i), fmt.Sprint("v", i)))
	}
	s.replica.set(func() { s.replica.hold = hold })
	var under sync.WaitGroup
	get := func(i int) {
		under.Go(func() {
			answer, err := s.kv.Range(t.Context(), &pb.RangeRequest{Key: fmt.Append(nil, "k", i)})
			if err != nil || len(answer.Kvs) != 1 || string(answer.Kvs[0].Value) != fmt.Sprint("v", i) {
				t.Errorf("read %d: %v, %v", i, answer, err)
			}
		})
	}
	get(0)
	<-s.replica.holding // its round has started, and the others wait for the next one
	for i := range reads {
		get(i)
	}
	waittest.Until(t, "all reads have come", func() bool {
		_, _, metrics := s.fetch(t, "GET", "/metrics")
		return strings.Contains(metrics, fmt.Sprintf(`grpc_server_started_total{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"} %d`, reads+1))
	})
	before := 0
	s.replica.set(func() { before, s.replica.hold = s.replica.localReads, nil })
	close(hold)
	under.Wait()
	s.replica.set(func() {
		if got, want := s.replica.localReads-before, 1+reads+2; got != want {
			t.Errorf("the store was asked %d times, want %d: once for each read, and once for each lot", got, want)
		}
	})
}
