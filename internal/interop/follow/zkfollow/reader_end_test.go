package zkfollow

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// A leader that closes the connection during a network cut may have transactions that never arrive.
func TestEndAfterUnansweredBarrier(t *testing.T) {
	const one, two = "server.1=zk1:2888:3888", "server.1=zk1:2888:3888\nserver.2=zk2:2888:3888"
	for _, c := range []struct {
		servers string
		silence time.Duration
		want    error
	}{
		{two, 350 * time.Millisecond, nil},
		{two, 600 * time.Millisecond, errMissedEnd},
		{one, time.Second, nil},
	} {
		afterTrial(t, func(t *testing.T, _ *followtest.Member, f *Follower, s *source) {
			l := s.accept(0)
			l.snapshot(1<<32+5, "/a")
			l.commitWith(c.servers)
			l.ping(1<<32 + 5)
			s.conns <- nil // no more connections
			time.Sleep(barrierInterval + c.silence)
			_ = l.Close()
			synctest.Wait()
			if err := f.Cutover.Do(t.Context(), follow.Finish, nil); fmt.Sprint(err) != fmt.Sprint(c.want) {
				t.Errorf("%+v: the cutover returns %v", c, err)
			}
		})
	}
}
