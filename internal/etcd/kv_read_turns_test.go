package etcd

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/fair"
)

func TestOnlyLongReadsWaitForATurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := budget.New(budget.Options{})
		r := serve(t, func(o *Options) { o.Budget = shared })
		for i := range 10_000 {
			r.apply(t, &command.Put{Key: fmt.Sprint("k", i)})
		}
		r.replica.set(func() { r.replica.stepsAside = true })
		first := make(chan string, 2)
		read := func(order pb.RangeRequest_SortOrder) {
			got, err := r.kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: 500, SortOrder: order})
			if err != nil {
				t.Error(err)
				return
			}
			first <- string(got.Kvs[0].Key)
		}
		for range max(1, runtime.GOMAXPROCS(0)/2) {
			shared.Scans.BeginLarge(fair.Flow{})
			shared.Memory.BeginLarge(fair.Flow{}) // Large answers of others do not matter.
		}
		go read(pb.RangeRequest_DESCEND)
		synctest.Wait()
		read(pb.RangeRequest_NONE)
		shared.Scans.EndLarge()
		if page, scan := <-first, <-first; page != "k0" || scan != "k9999" {
			t.Errorf("the answers begin with %s and %s, want the page before the scan", page, scan)
		}
		for range 2 * longScansMax { // Each gives back its turn and its token.
			read(pb.RangeRequest_DESCEND)
			<-first
		}
	})
}

// longReads returns a server with 20,000 keys whose turns for long reads are all taken, and a function that scans them.
func longReads(t *testing.T, shared *budget.Budget) (r *running, list func(context.Context) int) {
	r = serve(t, func(o *Options) { o.Budget, o.Gateway = shared, true })
	for i := range 20_000 {
		r.apply(t, &command.Put{Key: fmt.Sprint("k", i)})
	}
	r.replica.set(func() { r.replica.stepsAside = true })
	for range max(1, runtime.GOMAXPROCS(0)/2) {
		shared.Scans.BeginLarge(fair.Flow{})
	}
	return r, func(ctx context.Context) int {
		got, _ := r.kv.Range(ctx, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: 1, SortOrder: pb.RangeRequest_DESCEND})
		return int(got.GetCount())
	}
}

// A read holds its result and a view. So those that a connection has no place for must wait outside the store.
func TestWaitingReadsHoldNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := budget.New(budget.Options{})
		r, list := longReads(t, shared)
		counts := make(chan int)
		for range shortScansMax + 10 {
			go func() { counts <- list(t.Context()) }()
		}
		synctest.Wait()
		if n := r.replica.readers.Load(); n != shortScansMax {
			t.Errorf("%d reads have a view, want %d", n, shortScansMax)
		}
		before := r.replica.localReads
		shared.Scans.EndLarge()
		for range shortScansMax + 10 {
			if n := <-counts; n != 20_000 {
				t.Errorf("a list has %d keys", n)
			}
		}
		if again := r.replica.localReads - before; again > 2*10 {
			t.Errorf("%d reads have begun again, although most could keep their results", again)
		}
	})
}

// timelessRecorder ignores the deadlines that the gateway sets.
type timelessRecorder struct{ *httptest.ResponseRecorder }

func (timelessRecorder) SetReadDeadline(time.Time) error  { return nil }
func (timelessRecorder) SetWriteDeadline(time.Time) error { return nil }

// All HTTP clients have one set of places. One with many ranges must not keep the others out.
func TestHTTPReadsShareTheirPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := budget.New(budget.Options{})
		r, _ := longReads(t, shared)
		const loud = shortScansMax - 1
		answered, web := make(chan string, 2*loud+1), r.server.http.Handler
		list := func(from string, times int) {
			for port := range times {
				go func() {
					body := strings.NewReader(`{"key":"aw==","range_end":"bA==","limit":1,"sort_order":"DESCEND"}`)
					w, request := timelessRecorder{httptest.NewRecorder()}, httptest.NewRequest(http.MethodPost, "http://localhost/v3/kv/range", body)
					request.RemoteAddr = fmt.Sprint(from, ":", port)
					if web.ServeHTTP(w, request); !strings.Contains(w.Body.String(), `"count":"20000"`) {
						t.Errorf("%s gets %s", from, w.Body)
					}
					answered <- from
				}()
			}
			synctest.Wait()
		}
		list("10.0.0.1", 2*loud)
		list("10.0.0.2", 1)
		if n := r.replica.readers.Load(); n != shortScansMax {
			t.Errorf("%d reads have a view, want %d", n, shortScansMax)
		}
		shared.Scans.EndLarge()
		for before := range 2*loud + 1 {
			if <-answered == "10.0.0.2" && before > loud/2 {
				t.Errorf("%d ranges of the loud client were answered before the other one's", before)
			}
		}
	})
}

func TestAbandonedReadEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := budget.New(budget.Options{})
		r, list := longReads(t, shared)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		list(ctx)
		synctest.Wait()
		shared.Scans.EndLarge()
		synctest.Wait()
		if steps := r.replica.steps.Load(); steps > scanFreeSteps+2*scanTurnSteps || r.replica.readers.Load() != 0 {
			t.Errorf("the read has made %d steps without its client, and %d reads go on", steps, r.replica.readers.Load())
		}
	})
}

// A sort takes most of its steps after it has all keys.
func TestAbandonedSortEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := budget.New(budget.Options{})
		r, _ := longReads(t, shared)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _ = r.kv.Range(ctx, &pb.RangeRequest{Key: []byte("k10"), RangeEnd: []byte("k11"), SortTarget: pb.RangeRequest_MOD})
		synctest.Wait()
		shared.Scans.EndLarge()
		synctest.Wait()
		if steps := r.replica.yields.Load(); steps > 2 {
			t.Errorf("the sort has begun %d turns without its client", steps)
		}
	})
}
