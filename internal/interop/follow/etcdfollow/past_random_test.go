package etcdfollow

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// okapi accepts a snapshot exactly if it has the keys of the copy at the copy's revision. If that revision is
// compacted, later writes must explain the oldest state in the snapshot.
func TestRandomRestores(t *testing.T) {
	for seed := range effort.Seeds(100, 3000) {
		random := rand.New(rand.NewPCG(seed, 0))
		backup, lost, later := randomWrites(random, 6), randomWrites(random, random.IntN(3)), randomWrites(random, 8)
		here, there := copied(written(slices.Concat(backup, lost)...)), written(slices.Concat(backup, later)...)
		position, newest := here.Published().Revision, there.Published().Revision
		if newest < position { // okapi asks for no snapshot.
			continue
		}
		compacted := 1 + random.Int64N(newest)
		there.Must(&command.Compact{Revision: compacted})
		own, oldest := keysAt(t, here, position), keysAt(t, there, max(position, compacted))
		if compacted > position {
			maps.DeleteFunc(oldest, func(key string, kv state.KeyValue) bool {
				wasPutLater := kv.CreateRevision == own[key].CreateRevision && kv.ModRevision > position && kv.Version > own[key].Version
				return wasPutLater || kv.CreateRevision > position
			})
			maps.DeleteFunc(own, func(key string, _ state.KeyValue) bool { return oldest[key].Version == 0 })
		}
		var want error
		if len(lost) > 0 && !reflect.DeepEqual(own, oldest) {
			want = errOtherEtcd
		}
		if err := checkSnapshot(t, here, there, 1); !errors.Is(err, want) {
			t.Fatalf("seed %d: %v, want %v\nbackup %v, lost %v, later %v, compacted at %d", seed, err, want, backup, lost, later, compacted)
		}
	}
}

// randomWrites returns arguments for written.
func randomWrites(random *rand.Rand, count int) (texts []string) {
	for range count {
		text := []string{"a", "b", "c"}[random.IntN(3)]
		if random.IntN(5) > 0 {
			text += fmt.Sprint(random.Uint32())
		}
		texts = append(texts, text)
	}
	return texts
}

func keysAt(t *testing.T, m *followtest.Member, revision int64) map[string]state.KeyValue {
	t.Helper()
	keys := map[string]state.KeyValue{}
	err := eachKey(m, &command.Range{Revision: revision}, func(kvs []state.KeyValue) error {
		for _, kv := range kvs {
			keys[kv.Key] = kv
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}
