package zk

import (
	"testing"
	"time"
)

func TestValidityCountsOnlyWhatTheLeaderKnows(t *testing.T) {
	start := time.Now()
	at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
	var v validity
	write := func(seconds int) {
		v.answered(at(seconds))
		v.committed(at(seconds))
	}
	want := func(what string, seconds int) {
		t.Helper()
		if _, until, _ := v.current(); !until.Equal(at(seconds)) {
			t.Errorf("%s: valid until second %v, want %d", what, until.Sub(start).Seconds(), seconds)
		}
	}
	v.connected(at(0), 20*time.Second) // The margin is 1 s, and a report takes 5 s.
	write(1)
	want("after the handshake", 19)
	v.answered(at(6))
	v.answered(at(11))
	want("after pings, which a follower answers alone", 19)
	write(12)
	want("after a write, which proves the ping at second 6", 25)
	v.connected(at(13), 20*time.Second)
	want("after a handshake, which an old leader may have accepted", 25)
	write(30)
	want("after a silence", 32)
}
