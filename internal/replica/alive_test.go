package replica

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestSessionsLiveWhileHeardOf: a session lives as long as its client pings, at whichever member, and ends soon after
// the last ping.
func TestSessionsLiveWhileHeardOf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := newCluster(t, 3)
		defer stop()
		const timeout = 1200 * time.Millisecond
		leader := c.leader()
		for i, id := range []uint64{leader, c.others(leader)[0]} {
			<-c.member(id).Serving()
			waittest.Until(c.t, "a leader that confirms", func() bool { return c.member(id).Status().ConfirmedMS >= 0 })
			session, heard := int64(i+1), new(consensus.RecentTouches)
			if err := c.try(id, &command.OpenSession{ID: session, Timeout: int32(timeout.Milliseconds())}); err != nil {
				t.Fatal(err)
			}
			lives := func() (n int) {
				c.member(id).Store().Read(func(v state.View) { n = v.Count().Sessions })
				return n
			}
			for ping := range 12 {
				if sure := c.member(id).Touch(session, timeout.Milliseconds(), heard); !sure || lives() != 1 {
					t.Fatalf("leader %v, ping %d: the member is sure of the session: %v; there are %d", id == leader, ping, sure, lives())
				}
				time.Sleep(timeout / 3)
			}
			if time.Sleep(2 * timeout); lives() != 0 {
				t.Errorf("leader %v: the session lives on without its client", id == leader)
			}
		}
	})
}

// TestLowDiskHasASnapshotTaken: a member whose disk is low takes a snapshot long before it would otherwise, because
// that lets it drop the log.
func TestLowDiskHasASnapshotTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reserve = 4 << 20
		c := &cluster{t: t, founders: 1, disks: map[uint64]*vfs.Mem{1: vfs.NewMem(1)}, members: map[uint64]*running{}, reserve: reserve}
		r := c.open(1)
		r.opts.SnapshotBytes = 1 << 40
		c.run(1, r)
		defer c.stop(1)
		<-r.Serving()
		c.limit(1, reserve-1)
		waittest.Until(c.t, "a low disk", func() bool { return r.Status().DiskLow })
		before := newestSnapshot(t, c.disks[1])
		for range 4 { // a quarter of the reserve, and a little
			if err := c.try(1, &command.DeleteRange{Key: strings.Repeat("x", reserve/4/4)}); err != nil {
				t.Fatal(err)
			}
		}
		waittest.Until(c.t, "a snapshot", func() bool { return newestSnapshot(t, c.disks[1]) > before })
		c.limit(1, -1)
		waittest.Until(c.t, "enough space", func() bool { return !r.Status().DiskFull })
	})
}
