package consensus

import (
	"errors"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// damageLog flips a bit in the second segment of a member's log.
func damageLog(t *testing.T, fs *vfs.Mem) (segment string) {
	t.Helper()
	segment = "data/wal/0000000000000002.wal"
	if err := fs.FlipBit(segment, 8*(16<<10)); err != nil {
		t.Fatal(err)
	}
	return segment
}

// The disk of a leader damages a part of the log that a member lacks. That member is sent a snapshot instead, the
// leader says what is damaged, and the damaged part goes: the leader can be started again.
func TestSnapshotInPlaceOfDamagedLog(t *testing.T) {
	c := newStepped(t, Limits{TailBytes: 4 << 10})
	c.start(1)
	c.start(2)
	c.start(3)
	leader := c.leader()
	away := leader.id%3 + 1
	c.stop(away)
	c.put(leader, 60)
	segment := damageLog(t, c.disks[leader.id])
	c.start(away)
	c.until("a member that has caught up", func() bool {
		c.deliver(true)
		return c.members[away].applied == leader.applied
	})
	if said := leader.logged.String(); strings.Count(said, segment+" is damaged at offset 16384") != 1 {
		t.Errorf("the leader says %q", said)
	}
	c.stop(leader.id)
	c.start(leader.id)
}

// The disk of a member damages a part of the log that it has yet to apply. It stops, and says where the damage is and
// what to do.
func TestDamagedLogStopsAMember(t *testing.T) {
	c := newStepped(t, Limits{TailBytes: 4 << 10, ApplyBytes: 2 << 10})
	c.start(1)
	c.start(2)
	leader := c.leader()
	other := c.members[3-leader.id]
	other.busy, other.mayStop = true, true
	c.put(leader, 60)
	segment := damageLog(t, c.disks[other.id])
	other.busy = false
	c.apply(other)
	c.ticks(1)
	var corrupt *wal.CorruptError
	if !errors.As(other.stopped, &corrupt) || corrupt.File != segment || corrupt.Offset != 16<<10 {
		t.Fatalf("the member stops with %v, and %s is damaged", other.stopped, segment)
	}
	if said := other.stopped.Error(); !errors.Is(other.stopped, ErrUnreadable) || !strings.Contains(said, "replace this member") {
		t.Errorf("no advice in %q", said)
	}
}
