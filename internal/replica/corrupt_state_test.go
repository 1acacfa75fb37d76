package replica

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// corrupt writes the key k, and flips a bit of its value in the memory of a member.
func (c *cluster) corrupt(id uint64) (right string) {
	c.t.Helper()
	right = strings.Repeat("right", 10)
	if _, err := c.propose(id, command.Caller{}, &command.Put{Key: "k", Value: []byte(right)}); err != nil {
		c.t.Fatal(err)
	}
	synctest.Wait()
	c.member(id).Store().Read(func(v state.View) {
		var r state.RangeResult
		v.Range(&command.Caller{}, &command.Range{Key: "k"}, &r)
		r.KVs[0].Value[0] ^= 1
	})
	return right
}

// TestCorruptStateIsNotSaved: a member stores no snapshot of a corrupt state, and says so. A start gives the right one.
func TestCorruptStateIsNotSaved(t *testing.T) {
	for _, members := range []uint64{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c, stop := newCluster(t, members)
			defer stop()
			id := c.leader()
			m, right := c.member(id), c.corrupt(id)
			saved := m.Saved()
			for range 10 {
				c.put(id, "large", int(m.snapshots.enough()))
				time.Sleep(2 * time.Second)
			}
			if !m.Store().IsCorrupt() || m.Saved() != saved {
				t.Errorf("it is corrupt: %v, and has a snapshot of entry %d", m.Store().IsCorrupt(), m.Saved().Index)
			}
			c.stop(id)
			c.start(id)
			c.catchUp(id)
			if got := c.valueAt(id); got != right {
				t.Errorf("after the start it has %q, want %q", got, right)
			}
		})
	}
}

// TestCorruptLeaderTransfers: a new member needs a snapshot, which a corrupt leader cannot write.
func TestCorruptLeaderTransfers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := newCluster(t, 3)
		defer stop()
		id := c.leader()
		right := c.corrupt(id)
		c.change(id, state.OK, add(4, command.Learner))
		c.disks[4] = vfs.NewMem(4)
		c.start(4)
		time.Sleep(time.Minute)
		if c.leader() == id {
			t.Fatal("the corrupt member still leads")
		}
		c.catchUp(4)
		if got := c.valueAt(4); got != right {
			t.Errorf("the new member has %q, want %q", got, right)
		}
	})
}
