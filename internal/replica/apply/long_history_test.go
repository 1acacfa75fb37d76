package apply

import (
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// TestLongHistoryIsReadInPieces: to read a snapshot takes the memory of what is in it, and little more, though all of
// it is the history of one key.
func TestLongHistoryIsReadInPieces(t *testing.T) {
	effort.Slow(t)
	const versions, bytes = 96, 512 << 10 // far more than the frames that are read ahead
	f := newFeeder(t)
	f.apply(command.Caller{}, &command.SetLevel{Level: command.LevelLongHistory})
	chance := rand.NewChaCha8([32]byte{})
	value := make([]byte, bytes) // that cannot be packed
	for range versions {
		_, _ = chance.Read(value) // which never fails
		f.apply(command.Caller{}, &command.Put{Key: "hot", Value: value})
	}
	fs := vfs.NewMem(1)
	done, err := WriteSnapshot(fs, "snap", f.applier.store)
	if err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	m, _, err := ReadSnapshot(fs, snapshot.Name("snap", done.Index, done.Term), 1)
	runtime.ReadMemStats(&after)
	if err != nil {
		t.Fatal(err)
	}
	if m.Digest() != f.applier.store.machine.Digest() {
		t.Error("the state that was read is another one")
	}
	if took := after.TotalAlloc - before.TotalAlloc; took > versions*bytes*3/2 {
		t.Errorf("%d bytes were allocated for %d bytes of history", took, versions*bytes)
	}
}
