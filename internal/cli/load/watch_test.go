package load

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestBusyWatchPings checks that a session that receives events all the time is also kept alive.
func TestBusyWatchPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		f := &watchLoad{plan: &Plan{}, allNotified: make(chan struct{}, 1), fail: func(err error) { t.Error(err) }}
		f.left.Store(1000)
		w := watcher{watchLoad: f, tally: &tally{times: make([]Histogram, 1)}, link: &link{socket: ours, wire: &zooKeeperWire{sent: make([]int, 1)}}}
		stop, ended, sent := make(chan struct{}), make(chan struct{}), make(chan struct{})
		go func() {
			w.listen(stop)
			close(ended)
		}()
		event := jute.EndFrame((&jute.ReplyHeader{Xid: jute.XidNotification}).Append(jute.BeginFrame(nil)), 0)
		go func() {
			defer close(sent)
			for err := error(nil); err == nil; time.Sleep(time.Second) {
				_, err = theirs.Write(event)
			}
		}()
		for range 3 {
			_ = theirs.SetReadDeadline(time.Now().Add(sessionTimeout / 2))
			if _, err := io.ReadFull(theirs, make([]byte, 4+8)); err != nil {
				t.Errorf("no ping: %v", err)
			}
		}
		_ = theirs.SetReadDeadline(time.Time{})
		go func() { _, _ = io.Copy(io.Discard, theirs) }() // The deadline can cause one more ping, and a pipe has no buffer.
		close(stop)
		_ = ours.SetReadDeadline(time.Now())
		<-ended
		_ = theirs.Close()
		<-sent
	})
}
