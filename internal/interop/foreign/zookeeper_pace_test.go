package foreign

import (
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestPace: the number of requests under way grows to its limit while a server is fast. Slow answers halve it once for
// each time that requests were sent, and never to less than the least number.
func TestPace(t *testing.T) {
	var p zkPace
	now := time.Unix(1, 0)
	batch := func(took time.Duration) int {
		sent := now
		now = now.Add(took)
		for range p.most() {
			p.answered(sent, now)
		}
		now = now.Add(time.Millisecond)
		return p.most()
	}
	for range 10 * zkRequestsMax {
		batch(time.Millisecond)
	}
	for _, want := range []int{zkRequestsMax / 2, zkRequestsMax / 4, zkRequestsMin, zkRequestsMin} {
		if got := batch(zkSlow + 2*time.Millisecond); got != want {
			t.Errorf("after slow answers %d requests may be under way, want %d", got, want)
		}
	}
}

// TestPaceOfASlowCaller: a server is not slow because the caller looks at its answers late.
func TestPaceOfASlowCaller(t *testing.T) {
	x, err := openZooKeeper(t, startZooKeeper(t)).exchange(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer x.end()
	for i := range 5 {
		x.send(&zkRequest{op: jute.OpExists, path: "/"})
		if i > 0 { // The first answer shows how fast the server is.
			time.Sleep(3 * zkSlow)
		}
		x.pace.now = zkRequestsFirst
		began := time.Now()
		if err := x.all(t.Context()); err != nil {
			t.Fatal(err)
		}
		// On a busy machine an answer can really be slow.
		if got := x.pace.most(); got < zkRequestsFirst && time.Since(began) <= zkSlow {
			t.Errorf("%d requests may be under way, want %d or more", got, zkRequestsFirst)
		}
	}
}
