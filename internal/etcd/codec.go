package etcd

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/etcd/rpc"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// wireMessage is an encoded message. Its parts may be shared with other messages, so they must not be changed.
type wireMessage struct {
	parts [][]byte
	size  int
}

// codec encodes and decodes the messages of all calls, whatever content type they name, as etcd's does
// (v3rpc/codec.go). It also counts their bytes. Some messages are encoded before: an event of a watch is encoded once,
// however many clients get it.
type codec struct{ metrics *telemetry.Metrics }

// Size implements rpc.Codec.
func (c codec) Size(m any) int {
	switch m := m.(type) {
	case *wireMessage:
		return m.size
	case *rangeMessage:
		return m.size
	case *answer:
		return m.SizeMax()
	case proto.Message:
		return proto.Size(m)
	}
	return 0 // Encode returns the error
}

// Encode implements rpc.Codec.
func (c codec) Encode(m any) ([][]byte, error) {
	switch m := m.(type) {
	case *wireMessage:
		c.metrics.BytesSent.Add(float64(m.size))
		return m.parts, nil
	case *rangeMessage:
		return [][]byte{m.AppendNext(make([]byte, 0, m.size), m.size)}, nil
	case *answer:
		b := m.encode(make([]byte, 0, m.SizeMax()))
		c.metrics.BytesSent.Add(float64(len(b)))
		return [][]byte{b}, nil
	case *rpc.Batch:
		c.metrics.BytesSent.Add(float64(m.Size()))
		return [][]byte{m.Bytes}, nil
	case proto.Message:
		b, err := proto.MarshalOptions{UseCachedSize: true}.Marshal(m)
		c.metrics.BytesSent.Add(float64(len(b)))
		return [][]byte{b}, err
	}
	return nil, fmt.Errorf("%T is no message", m)
}

// Decode implements rpc.Codec.
func (c codec) Decode(b []byte, into any) error {
	c.metrics.BytesReceived.Add(float64(len(b)))
	m, ok := into.(proto.Message)
	if !ok {
		return fmt.Errorf("%T is no message", into)
	}
	return proto.Unmarshal(b, m)
}

// shareBytes is the size from which a piece becomes a part of its own. Below it, copying is cheaper.
const shareBytes = 1 << 10

// builder builds a message from encoded pieces.
type builder struct {
	parts [][]byte
	tail  []byte // copied pieces for the next part
	size  int
}

// grow allocates memory for the pieces that add will copy, and for the parts.
func (b *builder) grow(headBytes int, pieces [][]byte) {
	shared := 0
	for _, p := range pieces {
		if len(p) >= shareBytes {
			shared++
		} else if shared == 0 {
			headBytes += len(p)
		}
	}
	b.tail = make([]byte, 0, headBytes)
	b.parts = make([][]byte, 0, 2*shared+1)
}

// add appends a piece. The piece must not change afterwards.
func (b *builder) add(piece []byte) {
	b.size += len(piece)
	if len(piece) < shareBytes {
		b.tail = append(b.tail, piece...)
		return
	}
	b.cut()
	b.parts = append(b.parts, piece)
}

// cut makes a part of the copied pieces.
func (b *builder) cut() {
	if len(b.tail) > 0 {
		b.parts = append(b.parts, b.tail)
		b.tail = nil
	}
}

// message returns the message, and empties the builder.
func (b *builder) message() *wireMessage {
	b.cut()
	m := &wireMessage{b.parts, b.size}
	*b = builder{}
	return m
}
