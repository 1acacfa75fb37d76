//go:build linux

package transport

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/support/ports"
)

// Frames arrive complete and in order, whether they are written directly, gather in the queue, or are taken only in
// part by the system.
func TestFramesWrittenDirectlyKeepTheirOrder(t *testing.T) {
	reader, socket, err := os.Pipe() // A pipe takes a part of a frame that is larger than a page.
	if err != nil {
		t.Fatal(err)
	}
	raw := ports.DirectTo(socket)
	p := newPeer(1, nil)
	q := p.bulk
	p.up(&link{frameBytesMax: FrameBytesMax})
	sent := byte(0)
	send := func(size int, after time.Duration) {
		t.Helper()
		q.wroteAt = time.Now().Add(-after)
		sent++
		if err := p.enqueue(q, bytes.Repeat([]byte{sent}, size), 1<<20); err != nil {
			t.Fatal(err)
		}
	}
	send(1, time.Hour)
	if len(q.frames) != 1 {
		t.Fatal("a frame is written while the writer has the connection")
	}
	var out bytes.Buffer
	write := func() {
		t.Helper()
		w, to := &linkWriter{peer: p, queue: q}, bufio.NewWriter(&out)
		if err := w.writeBatch(to, p.take(q, nil)); err != nil || to.Flush() != nil {
			t.Fatal(err)
		}
	}
	write()
	if !p.setIdle(q, raw) {
		t.Fatal("the writer does not rest when all is written")
	}
	written := 0
	for sent < 100 && len(q.rest) == 0 {
		send(directBytesMax, time.Hour)
		written += frameHeaderBytes + directBytesMax
	}
	if len(q.rest) == 0 || len(q.frames) > 0 || len(q.wake) != 1 {
		t.Fatalf("%d bytes of a frame are left, %d frames wait, woken: %d", len(q.rest), len(q.frames), len(q.wake))
	}
	if _, err := io.CopyN(&out, reader, int64(written-len(q.rest))); err != nil { // There is space again.
		t.Fatal(err)
	}
	send(1, time.Hour)
	if len(q.frames) != 1 {
		t.Fatal("a frame passes what is left of the one before")
	}
	write()
	in := bufio.NewReader(&out)
	for want := byte(1); want <= sent; want++ {
		frame, err := readFrame(in, FrameBytesMax)
		if err != nil || frame[0] != want {
			t.Fatalf("frame %d: %v, %v", want, frame[:min(len(frame), 1)], err)
		}
	}
	if n := p.framesSent.Load(); n != uint64(sent) || q.bytes.Load() != 0 {
		t.Errorf("%d frames were sent, want %d; %d bytes wait", n, sent, q.bytes.Load())
	}
}

// A frame that comes right after another one is left to the writer, and so is a large one.
func TestFramesThatComeAtOnceGather(t *testing.T) {
	_, socket, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	raw := ports.DirectTo(socket)
	for _, step := range []struct {
		size   int
		after  time.Duration
		queued int
	}{{1, time.Hour, 0}, {1, -time.Hour, 1}, {directBytesMax + 1, time.Hour, 1}} {
		p := newPeer(1, nil)
		p.up(&link{frameBytesMax: FrameBytesMax})
		p.setIdle(p.bulk, raw)
		p.bulk.wroteAt = time.Now().Add(-step.after)
		if err := p.enqueue(p.bulk, make([]byte, step.size), 1<<20); err != nil || len(p.bulk.frames) != step.queued {
			t.Errorf("%d bytes, %v after the last: %d are left to the writer, want %d; %v", step.size, step.after, len(p.bulk.frames), step.queued, err)
		}
		p.bulk.wroteAt = time.Time{}
		if err := p.enqueue(p.bulk, []byte("x"), 1<<20); err != nil || len(p.bulk.frames) != 2*step.queued {
			t.Errorf("the next frame passes the one of %d bytes: %d are left to the writer, want %d; %v", step.size, len(p.bulk.frames), 2*step.queued, err)
		}
	}
}
