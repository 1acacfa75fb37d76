package zkfollow

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// The last leader has just closed its connection, and the first digest of this one matches. Neither proves that a
// later epoch follows without a gap. The next connection asks for a snapshot with zxid 0.
func TestLogGaps(t *testing.T) {
	const last, none, right, wrong = copyEnd + 1, -1, 0, 1
	for name, c := range map[string]struct {
		next, digest    int64
		pinged, wantGap bool
	}{
		"the next zxid":         {next: last + 1, digest: none},
		"a missing zxid":        {next: last + 2, digest: right, wantGap: true},
		"no digest":             {next: 3<<32 + 1, digest: none, wantGap: true},
		"a matching digest":     {next: 4<<32 + 1, digest: right},
		"another digest":        {next: 3<<32 + 1, digest: wrong, wantGap: true},
		"after the catch-up":    {next: 4<<32 + 1, digest: none, pinged: true},
		"another okapi's epoch": {next: 0x10003<<32 + 1, digest: right, wantGap: true},
	} {
		t.Run(name, func(t *testing.T) {
			following(t, func(_ *testing.T, _ *followtest.Member, f *Follower, s *source) {
				l := s.reconnect(copyEnd)
				checksum, next, want := f.o.following().Checksum(), refusedCreate(c.next), c.next
				if c.digest != none {
					next = withDigest(next, checksum+c.digest)
				}
				if c.wantGap {
					want = 0
				}
				l.inform(withDigest(refusedCreate(last), checksum))
				if l.commit(); c.pinged {
					l.ping(last)
				}
				l.inform(next)
				synctest.Wait()
				_ = l.Close()
				_ = s.accept(want).Close()
			})
		})
	}
}

// Clients wait for the new copy, so okapi asks for it without the usual pause.
func TestSnapshotFollowsGapAtOnce(t *testing.T) {
	following(t, func(t *testing.T, _ *followtest.Member, _ *Follower, s *source) {
		l := s.reconnect(copyEnd)
		l.inform(created(3<<32+1, "/b"))
		l.commit()
		began := time.Now()
		_ = s.accept(0).Close()
		if waited := time.Since(began); waited > fastRetryInterval {
			t.Errorf("okapi has waited %v", waited)
		}
	})
}

// A leader sends no transaction after a copy of epoch 2.
func TestGapAtEndOfLog(t *testing.T) {
	const servers = "server.1=zk1:2888:3888"
	for name, c := range map[string]struct {
		epoch, announced, want int64
		servers                string
	}{
		"3.5 announces more":      {epoch: 4, announced: 4 << 32, servers: servers, want: 0},
		"3.5 after an idle epoch": {epoch: 4, announced: copyEnd, servers: servers, want: copyEnd},
		"3.4 skips an epoch":      {epoch: 4, announced: copyEnd, want: 0},
		"3.4 in the next epoch":   {epoch: 3, announced: copyEnd, want: copyEnd},
	} {
		t.Run(name, func(t *testing.T) {
			following(t, func(_ *testing.T, _ *followtest.Member, _ *Follower, s *source) {
				_ = s.reconnect(copyEnd).Close()
				l, _ := s.handshake(c.epoch << 32)
				l.send(quorum.TypeDiff, c.announced, nil)
				l.send(quorum.TypeNewLeader, c.epoch<<32, []byte(c.servers))
				l.skip(4 + 8 + 4 + 4)
				l.send(quorum.TypeUpToDate, -1, nil)
				synctest.Wait()
				_ = l.Close()
				_ = s.accept(c.want).Close()
			})
		})
	}
}
