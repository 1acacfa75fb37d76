package zkfollow

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// A leader that closes the connection during a network cut may have transactions that never arrive.
func TestEndAfterUnansweredBarrier(t *testing.T) {
	for silence, want := range map[time.Duration]error{350 * time.Millisecond: nil, 600 * time.Millisecond: errMissedEnd} {
		following(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
			l := s.accept(0)
			l.snapshot(1<<32+5, "/a")
			l.join(1<<32 + 5)
			l.send(quorum.TypeUpToDate, -1, nil)
			s.conns <- nil // no more connections
			time.Sleep(barrierInterval + silence)
			_ = l.Close()
			synctest.Wait()
			if err := f.Cutover.Do(t.Context(), follow.Finish, nil); fmt.Sprint(err) != fmt.Sprint(want) {
				t.Errorf("after a silence of %v, the cutover returns %v", silence, err)
			}
		})
	}
}
