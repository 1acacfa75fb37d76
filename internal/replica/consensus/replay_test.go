package consensus

import (
	"runtime"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// A member that starts with a long log has a small part of it in memory at any time, whatever the log holds.
func TestLongLogStaysOnDisk(t *testing.T) {
	effort.Slow(t)
	const commands, commandBytes = 24, 512 << 10
	c := newStepped(t, Limits{TailBytes: 1 << 20, ApplyBytes: 1 << 20})
	c.start(1)
	c.start(2)
	leader := c.leader()
	for range commands {
		c.propose(leader, &command.DeleteRange{Key: strings.Repeat("k", commandBytes)}) // leaves nothing in the state
	}
	c.storeCommit(leader)
	had, id := leader.applied, leader.id
	c.stop(1)
	c.stop(2)
	leader = nil
	before := heap()
	most, applies := before, 0
	c.watch = func() {
		applies++
		most = max(most, heap())
	}
	m := c.start(id)
	if most = max(most, heap()); most-before > commands*commandBytes/4 {
		t.Errorf("%d bytes of memory are in use during the start more than before, for a log of %d", most-before, commands*commandBytes)
	}
	if m.applied != had || applies < commands/4 {
		t.Errorf("%d entries of %d are applied, in %d steps", m.applied, had, applies)
	}
}

// The applier of a member that starts with a long log never waits for the log to be read: there is more for it when it
// has done a part.
func TestReplayReadsAhead(t *testing.T) {
	c := newStepped(t, Limits{TailBytes: 4 << 10, ApplyBytes: 8 << 10})
	c.start(1)
	c.start(2)
	leader := c.leader()
	for range 100 {
		c.propose(leader, &command.DeleteRange{Key: strings.Repeat("k", 1000)})
	}
	c.storeCommit(leader)
	id := leader.id
	c.stop(1)
	c.stop(2)
	c.watch = func() { c.members[id].busy = true }
	m := c.start(id)
	for more := true; more; {
		at := m.behind[len(m.behind)-1]
		if more = at.Entries[len(at.Entries)-1].GetIndex() < leader.applied; more && len(m.behind) < 2 {
			t.Fatalf("the applier is at its last job, which ends with entry %d of %d", at.Entries[len(at.Entries)-1].GetIndex(), leader.applied)
		}
		m.busy = false
		c.apply(m)
		c.step(id, Tick{})
	}
}

// storeCommit has the log of a member store how far it is committed.
func (c *stepped) storeCommit(m *steppedMember) {
	c.t.Helper()
	_, err := m.persister.Write(&Append{Hard: m.hard})
	c.must(err)
	c.must(m.persister.Idle())
}

// heap is how much memory is in use.
func heap() uint64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}
