package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/vfs"
)

// A follower is short of space, and may become the leader before the next file of the backups.
func TestFollowerKeepsRecentLogForBackups(t *testing.T) {
	for _, hasBackups := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := &cluster{t: t, founders: 3, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}, reserve: 16 << 20}
			c.changeOptions = func(o *Options) { o.HasBackups, o.SnapshotBytes = hasBackups, 1<<30 }
			defer c.found()()
			id := c.leader()%3 + 1
			m := c.member(id)
			c.put(id, "k", 1)
			time.Sleep(time.Minute)
			sent := m.Point().Index
			for range 20 {
				c.put(id, "k", 32<<10)
			}
			m.snapshots.write(t.Context())
			c.limit(id, c.reserve-256<<10)
			time.Sleep(4 * time.Second)
			if _, _, err := m.EntriesAfter(sent, m.Point()); (err == nil) != hasBackups {
				t.Errorf("with backups %t, the recent log: %v", hasBackups, err)
			}
			time.Sleep(patienceTime)
			if s := m.Status(); s.DiskFree < c.reserve || s.DiskLow {
				t.Errorf("%d bytes are free, and low is %t", s.DiskFree, s.DiskLow)
			}
		})
	}
}
