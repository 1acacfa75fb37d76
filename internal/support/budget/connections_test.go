package budget

import (
	"io"
	"net"
	"testing"
)

// closer records that a connection was closed.
type closer struct{ closed bool }

func (c *closer) Close() error { c.closed = true; return nil }

// TestPendingConnectionsGiveWay: if no place is free, the oldest pending connection is closed, at the port that has the
// most of them. Clients never take all places.
func TestPendingConnectionsGiveWay(t *testing.T) {
	const places = 64
	c := New(Options{Connections: places}).Connections
	flooded, quiet := c.Port(1000), c.Port(1000)
	first := &closer{}
	waits := quiet.Enter(first)
	flood := make([]closer, 2*places)
	for i := range flood {
		flooded.Enter(&flood[i])
	}
	open := 0
	for i := range flood {
		if !flood[i].closed {
			open++
		} else if open > 0 {
			t.Fatalf("connection %d is closed before an older one", i)
		}
	}
	if open != places-1 || first.closed {
		t.Errorf("%d connections are open at the flooded port, want %d; the one at the other port is closed: %v", open, places-1, first.closed)
	}
	clients := 0
	if !waits.Admit() {
		t.Error("a pending connection is not admitted because of silent ones")
	}
	for flooded.Enter(&closer{}).Admit() {
		if clients++; clients > places {
			t.Fatal("clients have no bound")
		}
	}
	if want := places - places/pendingPart - 1; clients != want {
		t.Errorf("%d clients are admitted beside one, want %d", clients, want)
	}
	if waits.Leave(); !flooded.Enter(&closer{}).Admit() {
		t.Error("nobody is admitted after a client has gone")
	}
	if waits.Leave(); flooded.Enter(&closer{}).Admit() {
		t.Error("a client that leaves twice makes room twice")
	}
}

// TestPlacesAreCountedOnce: a connection that leaves frees one place, even if it leaves twice. When no place is free,
// the oldest pending connection is closed, and not an older one that was admitted.
func TestPlacesAreCountedOnce(t *testing.T) {
	p := New(Options{Connections: connectionsMin}).Connections.Port(1)
	client, pending := closer{}, [connectionsMin]closer{}
	p.Enter(&client).Admit()
	gone := p.Enter(&closer{})
	gone.Leave()
	gone.Leave()
	for i := range pending {
		if pending[0].closed {
			t.Errorf("with %d connections, one is closed", 1+i)
		}
		p.Enter(&pending[i])
	}
	if client.closed || !pending[0].closed || pending[1].closed {
		t.Errorf("with one more than %d connections, the client is closed: %v; the oldest others: %v, %v", connectionsMin, client.closed, pending[0].closed, pending[1].closed)
	}
}

// TestClientsOfAPort: a port has a limit of clients. The next connection stays pending.
func TestClientsOfAPort(t *testing.T) {
	p := New(Options{}).Connections.Port(1)
	one, two := p.Enter(&closer{}), p.Enter(&closer{})
	first, again := one.Admit(), one.Admit()
	if !first || !again || two.Admit() || p.Clients() != 1 {
		t.Errorf("%d clients", p.Clients())
	}
	if one.Leave(); !two.Admit() {
		t.Error("the second is not admitted after the first has gone")
	}
}

// TestListenerClosesTheMostSilent: if connections are never admitted, a silent one is closed before an older one that
// is used.
func TestListenerClosesTheMostSilent(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	few := New(Options{Connections: connectionsMin}).Connections.Port(0).Listener(l)
	dial := func() (client, server net.Conn) {
		t.Helper()
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		if server, err = few.Accept(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = server.Close() })
		return client, server
	}
	speaks, speaksHere := dial()
	silent, _ := dial()
	for range connectionsMin - 2 {
		dial()
	}
	if _, err := io.WriteString(speaks, "a"); err != nil {
		t.Fatal(err)
	}
	if _, err := speaksHere.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	dial()
	if _, err := silent.Read(make([]byte, 1)); err == nil {
		t.Error("the silent connection is open")
	}
	if _, err := speaksHere.Write([]byte("b")); err != nil {
		t.Errorf("the one that speaks: %v", err)
	}
}

// taker is a connection that accepts everything that is written, and records that it was closed.
type taker struct {
	net.Conn
	closed bool
}

func (c *taker) Write(b []byte) (int, error) { return len(b), nil }
func (c *taker) Close() error                { c.closed = true; return nil }

// TestWhoIsAnsweredIsNotSilent: a connection with a long answer is not closed before an idle one.
func TestWhoIsAnsweredIsNotSilent(t *testing.T) {
	port := New(Options{Connections: connectionsMin}).Connections.Port(0)
	answered, silent := &taker{}, &taker{}
	first := pendingConn{port.Accept(answered)}
	port.Accept(silent)
	for range connectionsMin - 2 {
		port.Accept(&taker{})
	}
	if _, err := first.Write([]byte("a")); err != nil {
		t.Fatal(err)
	}
	port.Accept(&taker{})
	if answered.closed || !silent.closed {
		t.Errorf("the answered connection is closed: %v, the silent one: %v", answered.closed, silent.closed)
	}
}
