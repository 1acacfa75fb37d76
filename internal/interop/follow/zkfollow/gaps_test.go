package zkfollow

import (
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

func TestLogGaps(t *testing.T) {
	for name, c := range map[string]struct {
		next                              int64
		digest, election, pinged, wantGap bool
	}{
		"the next zxid":         {next: 1<<32 + 6},
		"a missing zxid":        {next: 1<<32 + 7, digest: true, wantGap: true},
		"a missed election":     {next: 2<<32 + 1, wantGap: true},
		"a digest":              {next: 2<<32 + 1, digest: true},
		"a seen election":       {next: 2<<32 + 1, election: true},
		"two elections":         {next: 3<<32 + 1, election: true, wantGap: true},
		"after the catch-up":    {next: 3<<32 + 1, pinged: true},
		"another okapi's epoch": {next: 0x10002<<32 + 1, digest: true, wantGap: true},
	} {
		w := writer{servers: []string{"zk1:2888"}, last: 1<<32 + 5, followsElection: c.election, pinged: c.pinged}
		if got := w.hasGap(c.next) || w.mayHideGap(&command.Replay{Zxid: c.next, HasDigest: c.digest}); got != c.wantGap {
			t.Errorf("%s: got %t, want %t", name, got, c.wantGap)
		}
	}
}

// ZooKeeper 3.5 announces a catch-up to its last zxid, and sends none of it if its log ends earlier.
func TestGapAtEndOfLog(t *testing.T) {
	following(t, func(t *testing.T, a *followtest.Member, _ *Follower, s *source) {
		l := s.accept(0)
		l.snapshot(1<<32+5, "/a")
		l.join(1<<32 + 5)
		a.Want(t, "after the snapshot", "/a=old at 0x100000005")
		_ = l.Close()

		l = s.accept(1<<32 + 5)
		l.send(quorum.TypeDiff, 3<<32, nil)
		l.send(quorum.TypeNewLeader, 3<<32, nil)
		l.skip(4 + 8 + 4 + 4)
		l.send(quorum.TypeUpToDate, -1, nil)
		synctest.Wait()
		_ = l.Close()
		_ = s.accept(0).Close() // Zxid 0 asks for a snapshot.
	})
}
