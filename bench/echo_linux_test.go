package bench

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// The echo server is an ordinary Go server that does nothing but answer. A request to it costs only what the kernel and
// Go's runtime take for one read and one write.

// A request and its answer are about as large as those of a get.
const echoRequestBytes, echoAnswerBytes = 64, 350

// echoVariable is the environment variable with the address of an echo server.
const echoVariable = "OKAPI_ECHO"

// besideEcho compares the gets of many clients with the requests to an echo server.
func besideEcho() pair {
	return pair{
		name: "okapi beside an echo server", awake: true,
		rows:  []row{echoRow(ofMany("etcd get", "get"), false), echoRow(byGRPCGo(ofMany("etcd get", "get")), false), echoRow(ofMany("ZooKeeper get", "get"), true)},
		start: func(t *testing.T) [2]*contestant { return [2]*contestant{startOkapi(t, build(t), false), startEcho(t)} },
	}
}

// echoRow sends the requests to okapi, in ZooKeeper's protocol or etcd's. The echo server gets as many clients.
func echoRow(q requests, zooKeeper bool) row {
	q.show = counted(perSecond, serverCPU)
	return row{q.name, func(t *testing.T, who *contestant, round int) sample {
		if who.name == "okapi" {
			return q.measure(t, &contestant{name: who.name, members: who.members, zooKeeper: zooKeeper}, round)
		}
		o := askEcho(t, who.members)
		return o.sample(o.each(), q.show)
	}}
}

// startEcho starts this program as three echo servers.
func startEcho(t *testing.T) *contestant {
	t.Helper()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	members, _ := newMembers(t, compareMembers)
	for _, m := range members {
		m.start("env", echoVariable+"="+m.client, program, "-test.run=^TestEchoServer$")
	}
	return &contestant{name: "echo", members: members}
}

// TestEchoServer is not a test. It is the process that startEcho starts.
func TestEchoServer(t *testing.T) {
	address := os.Getenv(echoVariable)
	if address == "" {
		t.Skip("TestCompare starts it")
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	for {
		socket, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		go serveEcho(socket)
	}
}

func serveEcho(socket net.Conn) {
	defer socket.Close()
	b := make([]byte, echoAnswerBytes)
	for {
		if _, err := io.ReadFull(socket, b[:echoRequestBytes]); err != nil {
			return
		}
		if _, err := socket.Write(b); err != nil {
			return
		}
	}
}

// askEcho makes the requests of many clients to echo servers, and returns their cost.
func askEcho(t *testing.T, members []*member) outcome {
	t.Helper()
	sockets := make([]net.Conn, manyClients)
	for i := range sockets {
		sockets[i] = dialEcho(t, members[i%len(members)].client)
		defer sockets[i].Close()
	}
	var answered atomic.Int64
	o := count(members, func() {
		var wg sync.WaitGroup
		end := time.Now().Add(manyTime)
		for _, socket := range sockets {
			wg.Go(func() {
				for b := make([]byte, echoAnswerBytes); time.Now().Before(end); answered.Add(1) {
					if err := exchangeEcho(socket, b); err != nil {
						t.Errorf("ask the echo server: %v", err)
						return
					}
				}
			})
		}
		wg.Wait()
	})
	o.requests = int(answered.Load())
	return o
}

// dialEcho returns a connection on which the server has answered. The server may not listen yet.
func dialEcho(t *testing.T, address string) net.Conn {
	t.Helper()
	socket, err := net.Dial("tcp", address)
	for deadline := time.Now().Add(readyTimeout); err != nil && time.Now().Before(deadline); socket, err = net.Dial("tcp", address) {
		time.Sleep(pollInterval)
	}
	if err == nil {
		err = exchangeEcho(socket, make([]byte, echoAnswerBytes))
	}
	if err != nil {
		t.Fatalf("connect to the echo server: %v", err)
	}
	return socket
}

// exchangeEcho makes one request, and reads the answer into b.
func exchangeEcho(socket net.Conn, b []byte) error {
	if _, err := socket.Write(b[:echoRequestBytes]); err != nil {
		return err
	}
	_, err := io.ReadFull(socket, b)
	return err
}
