package rpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/status"
)

// prefixBytes is the length of gRPC's message prefix: a flag for compression, and the size.
const prefixBytes = 5

// Codec encodes and decodes messages.
type Codec interface {
	// Size returns at least the length of an encoded message, and exactly that of a ChunkedMessage. Encode is called
	// right after it, and returns the encoded message in parts. The parts may be shared, so they must not be changed.
	Size(m any) int
	Encode(m any) ([][]byte, error)
	// Decode keeps nothing of b.
	Decode(b []byte, into any) error
}

// ChunkedMessage is a message that is encoded while it is sent. So a large one needs little memory, and no extra copy.
// Small messages, and those to be compressed, go through Codec.Encode.
type ChunkedMessage interface {
	// AppendNext appends the next n bytes of the encoded message. Its whole length is what Codec.Size returned. It must
	// not block, and is never called concurrently.
	AppendNext(b []byte, n int) []byte
}

// message is a message to send.
type message struct {
	chunked  ChunkedMessage // nil if the message is already encoded
	prefix   [prefixBytes]byte
	parts    [][]byte
	sent     int  // bytes of the current part; the prefix is the first part
	next     int  // index of the current part; -1 for the prefix
	left     int  // bytes to send
	held     int  // bytes in the send budget
	borrowed bool // the caller uses the memory again after the send
}

// compressorOf returns the compressor with a name, or nil if the server does not have it. Only gzip is known, as in
// etcd.
func compressorOf(name string) encoding.Compressor {
	if name != gzip.Name {
		return nil
	}
	return encoding.GetCompressor(name)
}

// encodeMessage encodes a message, after waiting for a place in the send budget. It compresses the message if the
// client compresses its own.
func (st *stream) encodeMessage(ctx context.Context, m any) (message, error) {
	codec := st.conn.server.opts.Codec
	size := codec.Size(m)
	held, err := st.acquireFor(ctx, size)
	if err != nil {
		return message{}, err
	}
	if g, ok := m.(ChunkedMessage); ok && size > SmallBytes && st.head.compressor == nil {
		out, err := framed(size)
		out.chunked, out.held = g, held
		return out, err
	}
	parts, err := codec.Encode(m)
	if err != nil {
		return message{}, status.Errorf(codes.Internal, "grpc: error while marshaling: %v", err)
	}
	out, err := encoded(parts, st.head.compressor)
	out.held = held
	return out, err
}

// encoded returns a message of encoded parts. It compresses them unless compressor is nil.
func encoded(parts [][]byte, compressor encoding.Compressor) (message, error) {
	size := 0
	for _, p := range parts {
		size += len(p)
	}
	compresses := compressor != nil && size > 0
	if compresses {
		b, err := compress(parts, compressor)
		if err != nil {
			return message{}, status.Errorf(codes.Internal, "grpc: error while compressing: %v", err)
		}
		parts, size = [][]byte{b}, len(b)
	}
	out, err := framed(size)
	out.parts = parts
	if compresses {
		out.prefix[0] = 1
	}
	return out, err
}

// framed returns a message with its prefix, but without content.
func framed(size int) (message, error) {
	if uint64(size) > 1<<32-1 {
		return message{}, status.Errorf(codes.ResourceExhausted, "grpc: message too large (%d bytes)", size)
	}
	out := message{left: prefixBytes + size, next: -1}
	binary.BigEndian.PutUint32(out.prefix[1:], uint32(size))
	return out, nil
}

func compress(parts [][]byte, compressor encoding.Compressor) ([]byte, error) {
	var b bytes.Buffer
	w, err := compressor.Compress(&b)
	if err != nil {
		return nil, err
	}
	for _, p := range parts {
		if _, err := w.Write(p); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// moveTo appends the next n bytes to b.
func (m *message) moveTo(b []byte, n int) []byte {
	for n > 0 {
		part := m.prefix[:]
		if m.next >= 0 {
			part = m.parts[m.next]
		}
		take := min(n, len(part)-m.sent)
		b = append(b, part[m.sent:m.sent+take]...)
		n -= take
		if m.sent += take; m.sent == len(part) {
			m.sent, m.next = 0, m.next+1
		}
	}
	return b
}

// unpack decodes a received message, after decompressing it if necessary.
func (s *Server) unpack(body []byte, flag byte, encodingName string, into any) error {
	switch {
	case flag > 1:
		return status.Errorf(codes.Internal, "grpc: received unexpected payload format %d", flag)
	case flag == 1 && (encodingName == "" || encodingName == encoding.Identity):
		return status.Error(codes.Internal, "grpc: compressed flag set with identity or empty encoding")
	case flag == 1:
		var err error
		if body, err = s.decompress(body, compressorOf(encodingName)); err != nil {
			return err
		}
	}
	if err := s.opts.Codec.Decode(body, into); err != nil {
		return status.Errorf(codes.Internal, "grpc: error unmarshalling request: %v", err)
	}
	return nil
}

// decompress decompresses a message, up to the size limit of messages.
func (s *Server) decompress(body []byte, compressor encoding.Compressor) ([]byte, error) {
	r, err := compressor.Decompress(bytes.NewReader(body))
	if err != nil {
		return nil, status.Errorf(codes.Internal, "grpc: failed to decompress the message: %v", err)
	}
	bytesMax := s.opts.MessageBytesMax
	out, err := io.ReadAll(io.LimitReader(r, int64(bytesMax)+1))
	if err != nil {
		return nil, status.Errorf(codes.Internal, "grpc: failed to read decompressed data: %v", err)
	}
	if len(out) > bytesMax {
		return nil, status.Errorf(codes.ResourceExhausted, "grpc: received message after decompression larger than max %d", bytesMax)
	}
	return out, nil
}

// tooLarge returns the error for a message above the size limit, or nil if it is not larger.
func (s *Server) tooLarge(size uint32) *status.Status {
	if uint64(size) <= uint64(s.opts.MessageBytesMax) {
		return nil
	}
	return status.Newf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", size, s.opts.MessageBytesMax)
}

// sizeOf returns the size of the message whose prefix b begins with.
func sizeOf(b []byte) uint32 { return binary.BigEndian.Uint32(b[1:prefixBytes]) }

// receivedGrowth limits the memory of an incomplete message to this many times the bytes that have arrived.
const receivedGrowth = 8

// appendReceived appends the data of a frame to b, which begins with a message. It makes room for the rest of that
// message, so that a large one is not copied again with each frame.
func appendReceived(b, data []byte) []byte {
	head, n := b, len(b)+len(data)
	if len(b) == 0 {
		head = data
	}
	if n > cap(b) && len(head) >= prefixBytes {
		if want := min(prefixBytes+int64(sizeOf(head)), receivedGrowth*int64(n)); want > int64(n) {
			b = append(make([]byte, 0, want), b...)
		}
	}
	return append(b, data...)
}
