package state

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

func similarValue(n int) []byte {
	return fmt.Append(nil, strings.Repeat("spec ", 1000), n, strings.Repeat("status ", 1000))
}

// A machine that packs, and restarts now and then, answers like one that never does either.
func TestPackingChangesNoResult(t *testing.T) {
	effort.Slow(t)
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		packing, whole := newWorld(t, zkSettings()), newWorld(t, zkSettings())
		for i := range 600 {
			key, past := fmt.Sprint("k", r.IntN(3)), whole.m.revision-r.Int64N(300)
			put := &command.Put{Key: key, Value: similarValue(i), PrevKV: true}
			read := &command.Range{Key: "k", End: "l", Revision: past}
			var cmd command.Command = put
			packing.m.SetBounds(Bounds{RecordBytes: 1 << r.IntN(20)})
			switch n := r.IntN(100); {
			case n < 1:
				cmd = &command.Compact{Revision: past}
			case n < 2:
				packing.m = reload(t, packing.m)
			case n < 5:
				cmd = &command.DeleteRange{Key: key}
			case n < 10:
				put.Value, put.IgnoreValue = nil, true
			case n < 15:
				cmd = &command.Txn{Success: []command.Command{put, &command.Put{Key: "refused", Lease: 99}}}
			case n < 40:
				cmd = &command.Txn{Success: []command.Command{read}}
			}
			if !reflect.DeepEqual(packing.apply(command.Caller{}, cmd), whole.apply(command.Caller{}, cmd)) {
				t.Fatalf("seed %d: the results of command %d differ", seed, i)
			}
			packing.m.Reclaim(r.IntN(20), packing.m.seq-r.Uint64N(4))
		}
		packing.m.SetBounds(Bounds{})
		got, _ := packing.m.View().HashKV(0)
		want, _ := whole.m.View().HashKV(0)
		packing.m.hashes, whole.m.hashes = compactedHashes{}, compactedHashes{}
		if got != want || !reflect.DeepEqual(snapshot(t, packing.m), snapshot(t, whole.m)) {
			t.Fatalf("seed %d: the hashes or snapshots differ", seed)
		}
	}
}

func TestSimilarVersionsTakeLittleMemory(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // for pools
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	w, before := newWorld(t, zkSettings()), heap()
	for i := range 4000 {
		w.must(OK, command.Caller{}, &command.Put{Key: fmt.Sprint(i % 20), Value: similarValue(i)})
		w.m.Reclaim(10, w.m.seq)
	}
	for _, when := range []string{"written", "loaded"} {
		if used, all := heap()-before, plainOf(w.m).Sizes().History; used > all/10 {
			t.Errorf("%s: %d bytes of history take %d", when, all, used)
		}
		w.m = reload(t, w.m)
	}
}
