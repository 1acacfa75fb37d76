package replica

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// acknowledged are the keys of puts that were reported as done.
type acknowledged struct {
	mu   sync.Mutex
	keys map[string]bool
}

func (a *acknowledged) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.keys)
}

// write puts one key after the other, through any member that runs, until ctx is done.
func (a *acknowledged) write(ctx context.Context, c *cluster, writer int) {
	for i := 0; ctx.Err() == nil; i++ {
		m := c.member(uint64(1 + (writer+i)%3))
		if m == nil {
			continue
		}
		key := fmt.Sprintf("k%02d-%06d", writer, i)
		limited, cancel := context.WithTimeout(ctx, time.Second)
		r, err := m.Propose(limited, command.Caller{}, &command.Put{Key: key, Value: make([]byte, 1+i*37%900)})
		cancel()
		if err == nil && r.Code == state.OK { // a cluster that is being founded refuses commands
			a.mu.Lock()
			a.keys[key] = true
			a.mu.Unlock()
		}
	}
}

// missing lists the keys that a member lacks.
func (a *acknowledged) missing(m *running) []string {
	rest := maps.Clone(a.keys)
	m.Store().Read(func(v state.View) {
		var r state.RangeResult
		v.Range(&command.Caller{}, &command.Range{Key: "k", End: "l"}, &r)
		for i := range r.KVs {
			delete(rest, string(r.KVs[i].Key))
		}
	})
	return slices.Sorted(maps.Keys(rest))
}

// cutPower ends a member at one of the next operations of its disk, of which what was not synced survives in part. A
// member that has nothing to write is ended soon.
func (c *cluster) cutPower(id uint64, rng *rand.Rand) {
	m, disk := c.member(id), c.disks[id]
	disk.SetFaults(vfs.Faults{StopAt: 1 + rng.IntN(4)})
	select {
	case <-m.ended:
	case <-time.After(20 * time.Millisecond):
		m.stop()
		<-m.ended
	}
	c.mu.Lock()
	delete(c.members, id)
	c.mu.Unlock()
	c.disks[id] = disk.Clone(vfs.Survival{Percent: rng.IntN(101), Seed: rng.Uint64()})
}

// TestPowerCuts cuts the power of one member or of all, again and again, while clients write: with the goroutines of
// production, which the simulator does without. All that was acknowledged is everywhere in the end.
func TestPowerCuts(t *testing.T) {
	defer goleak.VerifyNone(t)
	seed := effort.Seed()
	t.Log("seed", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	c, stop := newCluster(t, 3)
	defer stop()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	acked := acknowledged{keys: make(map[string]bool)}
	var writers sync.WaitGroup
	for w := range 8 {
		writers.Go(func() { acked.write(ctx, c, w) })
	}
	all := []uint64{1, 2, 3}
	for range effort.Pick(5, 100) {
		enough := acked.count() + 20
		waittest.Until(c.t, "more writes", func() bool { return acked.count() >= enough })
		victims := []uint64{1 + rng.Uint64N(3)}
		if rng.IntN(4) == 0 {
			victims = all
		}
		for _, id := range victims {
			c.cutPower(id, rng)
		}
		for _, id := range victims {
			c.start(id)
		}
	}
	cancel()
	writers.Wait()
	for _, id := range all {
		c.catchUp(id)
		if lost := acked.missing(c.member(id)); len(lost) > 0 {
			t.Errorf("member %d lacks %d of %d acknowledged writes: %q", id, len(lost), acked.count(), lost[:min(10, len(lost))])
		}
	}
	sameDigest(c, all)
}
