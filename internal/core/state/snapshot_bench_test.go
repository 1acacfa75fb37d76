package state

import (
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// numberedNodes returns multis that create a thousand parents, and then a million numbered children. The children go
// to the parents in turn.
func numberedNodes() (multis []*command.Multi) {
	const parents = 1000
	open, data := openList(), make([]byte, 256)
	for i := range parents + benchKeys {
		path := fmt.Sprintf("/queue-%04d", i%parents)
		if i >= parents {
			path += fmt.Sprintf("/element-%010d", i/parents)
		}
		if i%benchBatch == 0 {
			multis = append(multis, new(command.Multi))
		}
		last := multis[len(multis)-1]
		last.Ops = append(last.Ops, &command.Create{Path: path, Data: data, ACL: open, TTL: command.NoTTL})
	}
	return multis
}

// replayMultis applies each multi as an entry to a new machine.
func replayMultis(b *testing.B, multis []*command.Multi) *Machine {
	x := newBench(b)
	x.m.settings.TreeHistory = 1 << 40
	for _, c := range multis {
		x.entry.Batch.Proposals[0] = command.Proposal{Caller: command.Caller{Protocol: command.ZooKeeper}, Command: c}
		x.apply(b, 1)
	}
	return x.m
}

// BenchmarkRestartFromLog builds a million znodes from their commands.
func BenchmarkRestartFromLog(b *testing.B) {
	multis := numberedNodes()
	for b.Loop() {
		replayMultis(b, multis)
	}
}

// BenchmarkRestartFromSnapshot builds the same million znodes from a snapshot.
func BenchmarkRestartFromSnapshot(b *testing.B) {
	var records tape
	m := replayMultis(b, numberedNodes())
	m.sumTables()
	if err := m.Export(m.View(), &records); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		records.next = 0
		if _, err := Load(&records, 1); err != nil {
			b.Fatal(err)
		}
	}
}
