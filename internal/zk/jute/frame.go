package jute

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// FrameHeaderBytes is the size of the length in front of each message.
const FrameHeaderBytes = 4

// BeginFrame adds room for the length of a message to b. EndFrame is given the length that b had before.
func BeginFrame(b []byte) []byte { return append(b, 0, 0, 0, 0) }

// EndFrame writes the length of the message that began at offset start of b.
func EndFrame(b []byte, start int) []byte {
	n := len(b) - start - FrameHeaderBytes
	invariant.Assert(n >= 0, "a frame ends after it began")
	binary.BigEndian.PutUint32(b[start:], uint32(n))
	return b
}

// ReadFrame reads one message. It refuses one of more than limit bytes before it allocates memory.
func ReadFrame(r io.Reader, limit uint32) ([]byte, error) {
	var size [FrameHeaderBytes]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > limit {
		return nil, fmt.Errorf("a message has %d bytes, and okapi reads up to %d", n, limit)
	}
	frame := make([]byte, n)
	_, err := io.ReadFull(r, frame)
	return frame, err
}
