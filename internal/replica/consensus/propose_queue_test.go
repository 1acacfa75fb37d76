package consensus

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// TestCommandQueue compares with a list that is built again at each step.
func TestCommandQueue(t *testing.T) {
	t.Parallel()
	proptest.Check(t, func(t *rapid.T) {
		sizes := Limits{BatchBytes: 1 << 10, BatchCommands: 32}
		b := commandQueue{sizes: &sizes}
		var want []EncodedCommand
		number := uint64(0)
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				for range rapid.IntRange(1, 2*sizes.BatchCommands).Draw(t, "n") {
					number++
					p := EncodedCommand{Number: number, Encoded: make([]byte, number%3)}
					b.add(p)
					want = append(want, p)
				}
			},
			"add large": func(t *rapid.T) {
				number++
				p := EncodedCommand{Number: number, Encoded: make([]byte, rapid.IntRange(sizes.BatchBytes/2, 2*sizes.BatchBytes).Draw(t, "size"))}
				b.add(p)
				want = append(want, p)
			},
			"drop batch": func(*rapid.T) {
				n := len(b.batch())
				b.drop(n)
				want = want[n:]
			},
			"keep": func(t *rapid.T) {
				odd := uint64(rapid.IntRange(0, 1).Draw(t, "odd"))
				b.keep(func(p EncodedCommand) bool { return p.Number%2 == odd })
				want = slices.DeleteFunc(slices.Clone(want), func(p EncodedCommand) bool { return p.Number%2 != odd })
			},
			"": func(t *rapid.T) {
				checkBacklog(t, &b, want)
			},
		})
	})
}

func checkBacklog(t *rapid.T, b *commandQueue, want []EncodedCommand) {
	same := func(a, b EncodedCommand) bool { return a.Number == b.Number && bytes.Equal(a.Encoded, b.Encoded) }
	if !slices.EqualFunc(b.waiting(), want, same) {
		t.Fatalf("%d commands wait, want %d", len(b.waiting()), len(want))
	}
	size := 0
	for _, p := range want {
		size += len(p.Encoded)
	}
	if b.bytes != size {
		t.Fatalf("they have %d bytes, want %d", b.bytes, size)
	}
	batch, size, most := b.batch(), 0, b.sizes
	for _, p := range batch {
		size += len(p.Encoded)
	}
	switch {
	case len(want) > 0 && len(batch) == 0:
		t.Fatal("the batch is empty, and commands wait")
	case len(batch) > most.BatchCommands || len(batch) > 1 && size > most.BatchBytes:
		t.Fatalf("a batch of %d commands and %d bytes", len(batch), size)
	case len(batch) < min(len(want), most.BatchCommands) && size+len(want[len(batch)].Encoded) <= most.BatchBytes:
		t.Fatalf("a batch of %d commands and %d bytes, and one more would fit", len(batch), size)
	}
	for _, p := range slices.Concat(b.all[:b.gone], b.all[len(b.all):cap(b.all)]) {
		if p.Encoded != nil {
			t.Fatal("a command that has left is held")
		}
	}
}

// TestCommandQueueMemory: what comes and goes without end takes no new memory, also if there is always something left.
func TestCommandQueueMemory(t *testing.T) {
	b := commandQueue{sizes: new(Limits)}
	encoded := []byte{1}
	b.add(EncodedCommand{Encoded: encoded})
	for range 1000 {
		for range 100 {
			b.add(EncodedCommand{Encoded: encoded})
		}
		b.drop(100)
	}
	if cap(b.all) > 500 {
		t.Errorf("room for %d commands, where 101 have waited at most", cap(b.all))
	}
}
