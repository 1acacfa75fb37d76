package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// TestTraffic: the answer has the requests of the given time, in groups, the busiest first.
func TestTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var traffic telemetry.Traffic
		note := func(protocol, kind, name, client string, took time.Duration) {
			traffic.Note(telemetry.Request{Protocol: protocol, Kind: kind, Name: name, Client: client, Took: took})
		}
		w, done := httptest.NewRecorder(), make(chan struct{})
		go func() {
			defer close(done)
			handlers{cluster: new(slowCluster)}.trafficOf(&traffic)(w, httptest.NewRequest("GET", "/okapi/v1/traffic?for=3s", nil), nobody)
		}()
		synctest.Wait()
		note(telemetry.ProtocolZooKeeper, "getData", "/a", "10.0.0.2", 1500*time.Microsecond)
		note(telemetry.ProtocolEtcd, "Put", "k", "10.0.0.1", 2*time.Millisecond)
		note(telemetry.ProtocolEtcd, "Put", "k", "10.0.0.1", 4*time.Millisecond)
		note(telemetry.ProtocolEtcd, "Status", "", "10.0.0.1", time.Millisecond)
		<-done
		const want = `{"seconds":3,"requests":[{"door":"etcd","name":"Put","count":2,"total_ms":6,"longest_ms":4},{"door":"ZooKeeper","name":"getData","count":1,"total_ms":1.5,"longest_ms":1.5},` +
			`{"door":"etcd","name":"Status","count":1,"total_ms":1,"longest_ms":1}],` +
			`"names":[{"door":"etcd","name":"key:k","count":2,"total_ms":6,"longest_ms":4},{"door":"ZooKeeper","name":"/a","count":1,"total_ms":1.5,"longest_ms":1.5}],` +
			`"clients":[{"door":"etcd","name":"10.0.0.1","count":3,"total_ms":7,"longest_ms":4},{"door":"ZooKeeper","name":"10.0.0.2","count":1,"total_ms":1.5,"longest_ms":1.5}],` +
			`"slowest":[{"door":"etcd","kind":"Put","name":"key:k","client":"10.0.0.1","took_ms":4},{"door":"etcd","kind":"Put","name":"key:k","client":"10.0.0.1","took_ms":2},` +
			`{"door":"ZooKeeper","kind":"getData","name":"/a","client":"10.0.0.2","took_ms":1.5},{"door":"etcd","kind":"Status","client":"10.0.0.1","took_ms":1}]}` + "\n"
		if diff := cmp.Diff(want, w.Body.String()); w.Code != http.StatusOK || diff != "" {
			t.Errorf("status %d, (-want +got)\n%s", w.Code, diff)
		}
		if traffic.Wants(0) {
			t.Error("requests are recorded after the answer")
		}
	})
}

// TestTimeOfTraffic: the requests are recorded for the given time, for 2 seconds by default, or until the client goes.
func TestTimeOfTraffic(t *testing.T) {
	for span, want := range map[string]time.Duration{"": 2 * time.Second, "1ms": time.Millisecond, "1m": time.Minute, "x": 0, "0s": 0, "-1s": 0, "60001ms": 0} {
		synctest.Test(t, func(t *testing.T) {
			w, began := httptest.NewRecorder(), time.Now()
			handlers{cluster: new(slowCluster)}.trafficOf(new(telemetry.Traffic))(w, httptest.NewRequest("GET", "/okapi/v1/traffic?for="+span, nil), nobody)
			if took := time.Since(began); took != want {
				t.Errorf("for %q: it took %v, want %v", span, took, want)
			}
			if refused := w.Code == http.StatusBadRequest && strings.Contains(w.Body.String(), "want a time span up to 1m0s"); refused != (want == 0) {
				t.Errorf("for %q: status %d, %s", span, w.Code, w.Body)
			}
		})
	}
	gone, leave := context.WithCancel(t.Context())
	leave()
	w := httptest.NewRecorder()
	handlers{cluster: new(slowCluster)}.trafficOf(new(telemetry.Traffic))(w, httptest.NewRequestWithContext(gone, "GET", "/okapi/v1/traffic?for=1m", nil), nobody)
	if w.Code != http.StatusOK {
		t.Errorf("status %d for a client that has gone", w.Code)
	}
}

// TestNamesOfTraffic: keys have the names that other requests accept, and a long list is cut.
func TestNamesOfTraffic(t *testing.T) {
	for name, want := range map[[2]string]string{
		{telemetry.ProtocolEtcd, "a"}: "key:a", {telemetry.ProtocolEtcd, ""}: "", {telemetry.ProtocolEtcd, telemetry.Others}: telemetry.Others, {telemetry.ProtocolZooKeeper, "/a"}: "/a",
	} {
		if got := ItemName(name[0], name[1]); got != want {
			t.Errorf("%q is %q, want %q", name, got, want)
		}
	}
	many := map[telemetry.TallyKey]*telemetry.Tally{}
	for i := range 2 * trafficNames {
		many[telemetry.TallyKey{Protocol: telemetry.ProtocolEtcd, Name: fmt.Sprint(i)}] = &telemetry.Tally{Count: int64(i), Bytes: int64(1000 - i)}
	}
	if got := busiest(many); len(got) != trafficNames+trafficLargest || got[trafficNames].Bytes != 1000 || got[0].Count != 2*trafficNames-1 || got[trafficNames-1].Count != trafficNames {
		t.Errorf("of %d names, it lists %+v", len(many), got)
	}
}
