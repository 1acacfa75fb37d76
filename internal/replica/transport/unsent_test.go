//go:build linux

package transport

import (
	"context"
	"net"
	"testing"
	"time"
)

// TestSystemTakesLittleOfWhatIsNotSent connects to a member that reads nothing. The bytes that the system takes anyway
// are those that a slow link must carry before the next write can end.
func TestSystemTakesLittleOfWhatIsNotSent(t *testing.T) {
	listener := listen(t, "127.0.0.1:0")
	defer listener.Close()
	var o Options
	o.setDefaults()
	conn, err := o.Dial(context.Background(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	taken, chunk := 0, make([]byte, chunkBytes)
	for err == nil {
		var n int
		if err = conn.SetWriteDeadline(time.Now().Add(200 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		n, err = conn.Write(chunk)
		taken += n
	}
	if timeout, ok := err.(net.Error); !ok || !timeout.Timeout() {
		t.Fatal(err)
	}
	if taken > 1<<20 {
		t.Errorf("the system took %d bytes for a member that reads nothing", taken)
	}
}
