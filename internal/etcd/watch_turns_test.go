package etcd

import (
	"runtime"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/fair"
)

func TestOnlyWatchesThatAreBehindWaitForATurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := budget.New(budget.Options{})
		r := serve(t, func(o *Options) { o.Budget = shared })
		for range 3 * batchEntries {
			r.apply(t, put1("other", ""))
		}
		for range max(1, runtime.GOMAXPROCS(0)/2) {
			shared.Watches.BeginLarge(fair.Flow{})
			shared.Scans.BeginLarge(fair.Flow{}) // Scans of others do not matter.
		}
		behind, current := r.watch(t), r.watch(t)
		behind.created(&pb.WatchCreateRequest{Key: []byte("k"), StartRevision: 1})
		current.created(&pb.WatchCreateRequest{Key: []byte("k")})
		r.apply(t, put1("k", "v"))
		want := current.next()
		got := make(chan *pb.WatchResponse, 1)
		go func() { got <- behind.next() }()
		if synctest.Wait(); len(got) > 0 {
			t.Error("history was read without a turn")
		}
		shared.Watches.EndLarge()
		if r := <-got; r.String() != want.String() {
			t.Errorf("got %v, want %v", r, want)
		}
	})
}

func TestEventOvertakesTheStreamsOfAnotherClient(t *testing.T) {
	f := newHubFixture(t)
	join := func(client string) *watchStream {
		f.stream = &watchStream{work: make(chan struct{}, 1), watches: newWatchSet()}
		f.join(client, false, 2).caller.Connection = client
		return f.stream
	}
	quiet, loud := join("quiet"), make([]*watchStream, 4*wakeRound)
	for i := range loud {
		loud[i] = join("loud")
	}
	for _, key := range []string{"loud", "quiet"} {
		f.apply(put1(key, ""))
		f.hub.step()
	}
	if len(quiet.work) == 0 || len(loud[len(loud)-1].work) > 0 {
		t.Error("the quiet stream has waited for all loud ones")
	}
	for len(f.hub.signal) > 0 {
		<-f.hub.signal
		f.hub.step()
	}
	for i, s := range loud {
		if len(s.work) == 0 {
			t.Fatalf("stream %d is never woken", i)
		}
	}
}
