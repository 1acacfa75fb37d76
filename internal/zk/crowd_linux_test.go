package zk

import (
	"net"
	"runtime"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/support/ports"
)

// BenchmarkEventFloor is the time that the system needs to send an event to each of 4,000 clients on this machine. No
// server can be faster. It counts the processor time of the thread that writes, which includes the client's half of the
// connection until the bytes are there.
func BenchmarkEventFloor(b *testing.B) {
	const crowd = 4000
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	all, got := make([]*ports.Direct, crowd), make(chan struct{}, crowd)
	event := appendNotice(nil, watch.NodeDataChanged, "/a/node/with/a/name/of/32/bytes", 1)
	for i := range all {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			b.Fatal(err)
		}
		server, err := l.Accept()
		if err != nil {
			b.Fatal(err)
		}
		defer func() { _, _ = client.Close(), server.Close() }()
		all[i] = ports.DirectTo(server)
		go func() {
			for {
				if _, err := readFrame(client); err != nil {
					return
				}
				got <- struct{}{}
			}
		}()
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	used, events := int64(0), 0
	for b.Loop() {
		before := threadNS(b)
		for _, d := range all {
			if n := d.Write(event); n != len(event) {
				b.Fatalf("%d bytes were written", n)
			}
		}
		used += threadNS(b) - before
		events += crowd
		for range all {
			<-got
		}
	}
	b.ReportMetric(float64(used)/float64(events)/1e3, "us/event")
}

// threadNS is the processor time that this thread has used.
func threadNS(b *testing.B) int64 {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_THREAD, &r); err != nil {
		b.Fatal(err)
	}
	return r.Utime.Nano() + r.Stime.Nano()
}
