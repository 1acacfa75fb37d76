package server

import (
	"testing"
	"time"
)

// Writes go on when a rollback ends, at any point of the follower's retry interval.
func TestWritesRightAfterUndo(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newCutoverSearch(t, 1, "etcd")
		for i := range 4 {
			leader := s.awaitSettled()
			isFinished := s.ask(leader, "finish")
			time.Sleep(time.Duration(i) * 250 * time.Millisecond)
			if !isFinished || !s.ask(leader, "undo") || !s.tryWrite(leader) {
				t.Errorf("round %d has no write after its rollback", i)
			}
		}
		s.stop()
	})
}
