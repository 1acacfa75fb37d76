package replica

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/apply"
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

// TestCorruptStateIsReloaded: a member stores no snapshot of a corrupt state, and gets the right one from its own disk.
func TestCorruptStateIsReloaded(t *testing.T) {
	for _, members := range []uint64{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c, stop := newCluster(t, members)
			defer stop()
			id := c.leader()
			m, right := c.member(id), c.corrupt(id)
			saved := m.Saved()
			c.put(id, "large", 2*int(m.snapshots.enough()))
			if err := <-m.ended; !errors.Is(err, ErrCorrupt) || m.Saved() != saved {
				t.Errorf("it ends with %v, and has a snapshot of entry %d", err, m.Saved().Index)
			}
			c.start(id)
			c.catchUp(id)
			if got := c.valueAt(id); got != right {
				t.Errorf("after the start it has %q, want %q", got, right)
			}
		})
	}
}

// TestCorruptStateStays: a member keeps a corrupt state if a start would fail, or has not helped.
func TestCorruptStateStays(t *testing.T) {
	for what, hinder := range map[string]func(*cluster) error{
		"it has reloaded too often": func(c *cluster) error { c.givenUp.Store(true); return nil },
		"its snapshot is gone":      func(c *cluster) error { return c.disks[1].Remove(newestSnapshot(c.t, c.disks[1])) },
		"its snapshot is damaged": func(c *cluster) error {
			return c.disks[1].WriteFile(newestSnapshot(c.t, c.disks[1]), []byte("damaged"))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := newCluster(t, 1)
			m := c.member(c.leader())
			c.corrupt(1)
			if err := hinder(c); err != nil {
				t.Fatal(err)
			}
			if err := apply.WriteBackup(io.Discard, m.Store()); !errors.Is(err, state.ErrCorrupt) || !m.IsCorrupt() {
				t.Errorf("%s: a backup ends with %v", what, err)
			}
			time.Sleep(time.Minute)
			if err := m.ReadIndex(t.Context()); err != nil {
				t.Errorf("%s: a read ends with %v", what, err)
			}
			m.stop()
			<-m.ended
		})
	}
}
