package rpc

import (
	"runtime"
	"time"

	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// bufferBytesMax is the size of the largest buffer that is reused.
const bufferBytesMax = 2 * outBytes

// runWriter writes the output until the connection ends.
func (c *conn) runWriter() {
	for range c.wake {
		if c.hasOpenCalls() {
			runtime.Gosched() // Other goroutines can finish their answers, which then share this write.
		}
		for {
			b, next, more := c.takeOut()
			if !more {
				return
			}
			if b == nil {
				break
			}
			if next.bytes > 0 {
				*b = next.appendTo(*b)
			}
			_, err := ports.WriteRecords(c.raw, *b)
			if cap(*b) <= bufferBytesMax {
				*b = (*b)[:0]
				c.server.buffers.Put(b)
			}
			if err != nil {
				c.stopWriting()
				return
			}
			wait.Signal(c.resume)
		}
	}
}

// hasOpenCalls reports whether more answers may follow.
func (c *conn) hasOpenCalls() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.streams) > 0
}

// takeOut takes all output that may be sent, and a message chunk to encode after it. b is nil if there is nothing to
// send now. more is false if there never will be.
func (c *conn) takeOut() (b *[]byte, next messageChunk, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.state >= connFlushed:
		return nil, next, false
	case c.lastID == 0 && c.state == connOpen && !isReady(c.server):
		return nil, next, true
	}
	var gradual *stream
	// A stream with more to send than fits goes back on the list, and out is full then.
	for len(c.ready) > 0 && len(c.out) < outBytes && gradual == nil {
		st := c.ready[0]
		c.ready = c.ready[1:]
		st.listed = false
		if st.hasChunkLocked() {
			gradual = st
		} else {
			st.sendLocked()
		}
	}
	if len(c.ready) == 0 {
		c.ready = nil
	}
	if c.bandwidth.pinged && c.bandwidth.sent == bandwidthBytesMin {
		c.answerBandwidthPingLocked()
	}
	if len(c.out) > 0 || gradual != nil {
		b, _ = c.server.buffers.Get().(*[]byte)
		if b == nil {
			b = new([]byte)
		}
		c.out, *b = *b, c.out
		if gradual != nil {
			next = gradual.nextChunkLocked()
		}
		return b, next, true
	}
	if c.state == connEnding {
		c.state = connFlushed
		// the client closes after reading the reason, or the server does
		_ = c.raw.SetReadDeadline(time.Now().Add(lingerTime))
		return nil, next, false
	}
	return nil, next, true
}

// stopWriting ends a connection whose socket does not take bytes any more.
func (c *conn) stopWriting() {
	c.mu.Lock()
	c.state = connClosed
	c.mu.Unlock()
	c.raw.Close()
	wait.Signal(c.resume)
}
