package zkfollow

import (
	"errors"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// A leader at zxid 0 sends an empty difference, and no snapshot.
func TestFirstCopyNeedsASnapshot(t *testing.T) {
	w := &writer{f: New(withRecords(Options{})), reader: new(reader)}
	if err := w.handle(t.Context(), &quorum.Event{Type: quorum.TypeUpToDate}, time.Now()); !errors.Is(err, errNoSnapshotSent) {
		t.Errorf("got %v, want %v", err, errNoSnapshotSent)
	}
}

// ZooKeeper 3.4 queues pings while it writes a snapshot. A setData after such a ping can be in the snapshot too.
func TestPingDuringSnapshot(t *testing.T) {
	following(t, func(t *testing.T, m *followtest.Member, _ *Follower, s *source) {
		l := s.accept(0)
		l.snapshotWith(5, tree{"/a": {czxid: 1, mzxid: 6, version: 1}}, "/a")
		l.send(quorum.TypeNewLeader, 0, nil)
		l.skip(4 + 8 + 4 + 4)
		l.ping(5)
		l.inform(updated(6, "/a", 1))
		l.send(quorum.TypeUpToDate, -1, nil)
		l.ping(6)
		m.Want(t, "after the copy", "/a= at 0x6")
		m.Read(func(v state.View) {
			if z, _ := v.ZnodeAt("/a"); z.Version != 1 {
				t.Errorf("the version is %d, want 1", z.Version)
			}
		})
	})
}
