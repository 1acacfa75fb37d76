package transport

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// The size in bytes of the largest frame on a link, for the current version of the protocol and for version 1. A
// receiver refuses larger ones.
const (
	FrameBytesMax   = 128 << 20
	FrameBytesMaxV1 = 16 << 20
)

const (
	// frameHeaderBytes is the size of the length (4 bytes, big endian) and the CRC32C (4 bytes) of the length and the
	// payload. A length of zero is a ping, or the answer to one.
	frameHeaderBytes = 8
	// chunkBytes is the most that is written to the socket with one deadline. So a slow link that still moves does not
	// look dead.
	chunkBytes = 64 << 10
)

var (
	errFrameSize     = errors.New("frame is larger than the limit")
	errFrameChecksum = errors.New("frame is damaged: its checksum does not match")
)

// castagnoli is only read. The package crc32 has its own copy of this table.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendFrameHeader(b, payload []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(payload)))
	sum := crc32.Update(crc32.Checksum(b[len(b)-4:], castagnoli), castagnoli, payload)
	return binary.BigEndian.AppendUint32(b, sum)
}

// writeFrame writes one frame. An empty payload is a ping.
func writeFrame(w *bufio.Writer, payload []byte) error {
	// If the buffer has space, the header is made there, so that a frame needs no allocation.
	if _, err := w.Write(appendFrameHeader(w.AvailableBuffer(), payload)); err != nil {
		return err
	}
	if len(payload) == 0 {
		return nil
	}
	_, err := w.Write(payload)
	return err
}

// writeFrameNow writes one small frame without a buffer.
func writeFrameNow(w io.Writer, payload []byte) error {
	_, err := w.Write(append(appendFrameHeader(nil, payload), payload...))
	return err
}

// readFrame reads one frame of at most limit bytes, into new memory. It returns nil for a ping. It returns io.EOF only
// between frames.
func readFrame(r *bufio.Reader, limit int) ([]byte, error) {
	return readFrameInto(r, limit, nil)
}

// readFrameInto is readFrame that uses the memory of spare if the frame fits.
func readFrameInto(r *bufio.Reader, limit int, spare []byte) ([]byte, error) {
	h, err := r.Peek(frameHeaderBytes)
	if err != nil {
		if len(h) > 0 {
			err = unexpected(err)
		}
		return nil, err
	}
	length, want := binary.BigEndian.Uint32(h), binary.BigEndian.Uint32(h[4:])
	sum := crc32.Checksum(h[:4], castagnoli)
	if _, err := r.Discard(frameHeaderBytes); err != nil {
		return nil, err
	}
	if uint64(length) > uint64(limit) {
		return nil, fmt.Errorf("%w: %d bytes, at most %d", errFrameSize, length, limit)
	}
	payload, err := readPayload(r, int(length), spare)
	if err != nil {
		return nil, unexpected(err)
	}
	if crc32.Update(sum, castagnoli, payload) != want {
		return nil, errFrameChecksum
	}
	return payload, nil
}

// growth limits the memory for a frame to this many times the bytes that have arrived.
const growth = 8

// readPayload reads n bytes, into spare if they fit. Otherwise the memory grows with the bytes that have arrived. So a
// header that claims a large frame costs nothing.
func readPayload(r *bufio.Reader, n int, spare []byte) ([]byte, error) {
	if n <= cap(spare) {
		_, err := io.ReadFull(r, spare[:n])
		return spare[:n], err
	}
	arrived, err := r.Peek(min(n, r.Size()))
	if err != nil {
		return nil, err
	}
	payload := make([]byte, 0, min(n, growth*len(arrived)))
	for {
		read := len(payload)
		payload = payload[:cap(payload)]
		if _, err := io.ReadFull(r, payload[read:]); err != nil || len(payload) == n {
			return payload, err
		}
		payload = append(make([]byte, 0, min(n, growth*len(payload))), payload...)
	}
}

// unexpected turns the end of a stream within a frame into an error.
func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
