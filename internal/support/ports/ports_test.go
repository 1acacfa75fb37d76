package ports

import (
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// rest is a connection with some input left.
type rest struct {
	net.Conn
	left io.Reader
}

func (r rest) Read(p []byte) (int, error) { return r.left.Read(p) }

// TestOf: a listener for clear text and for TLS is one port. The order stays the same.
func TestOf(t *testing.T) {
	listeners := make([]net.Listener, 4)
	for i := range listeners {
		listeners[i] = &net.TCPListener{}
	}
	got := Of(listeners[:3], []net.Listener{listeners[3], listeners[1]})
	want := []Port{{listeners[0], true, false}, {listeners[1], true, true}, {listeners[2], true, false}, {listeners[3], false, true}}
	if !slices.Equal(got, want) {
		t.Errorf("the ports are %v, want %v", got, want)
	}
}

// TestBegunLosesNothing: the bytes that were read ahead come first and are complete, however small the reads are.
func TestBegunLosesNothing(t *testing.T) {
	begun := &PrefixedConn{Conn: rest{left: strings.NewReader(" and goes on")}, Head: []byte("it begins")}
	got, err := io.ReadAll(iotest.OneByteReader(begun))
	if want := "it begins and goes on"; err != nil || string(got) != want {
		t.Errorf("%q was read (%v), want %q", got, err, want)
	}
}
