package snapshot

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
)

// Encoder writes a snapshot to an io.Writer. It is not safe for concurrent use. It cannot be used after an error.
type Encoder struct {
	// FrameBytes is how many bytes of records are collected before they are packed. The default is 1 MiB.
	FrameBytes int
	// Quick packs frames with S2 instead of zstd. That takes a third of the time, and about half as much space again.
	Quick bool

	out     io.Writer
	at      int64
	pack    *zstd.Encoder
	raw     []byte
	packed  []byte
	offsets []uint64
	records uint64
}

// NewEncoder begins a snapshot and writes its header.
func NewEncoder(out io.Writer, meta Meta) (*Encoder, error) {
	if len(meta.Payload) > metaMax-24 {
		return nil, fmt.Errorf("create snapshot: a payload of %d bytes is over the limit", len(meta.Payload))
	}
	pack, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, fmt.Errorf("create snapshot: %w", err)
	}
	e := &Encoder{FrameBytes: frameBytes, out: out, pack: pack}
	b := append([]byte(magicHead), 0, 0, 0, 0, 0, 0, 0, 0)
	binary.LittleEndian.PutUint32(b[8:], max(meta.Format, FirstFormat))
	body := binary.LittleEndian.AppendUint64(nil, meta.Index)
	body = binary.LittleEndian.AppendUint64(body, meta.Term)
	if meta.Format >= clusterFormat {
		body = binary.LittleEndian.AppendUint64(body, meta.Cluster)
	}
	body = append(body, meta.Payload...)
	binary.LittleEndian.PutUint32(b[12:], uint32(len(body)))
	return e, e.put(appendSum(append(b, body...), 0))
}

// Record adds one record of at most 1 GiB. data is copied.
func (e *Encoder) Record(kind uint8, data []byte) error { return e.RecordOf(kind, nil, data) }

// RecordOf is Record for data in two pieces.
func (e *Encoder) RecordOf(kind uint8, head, rest []byte) error {
	size := len(head) + len(rest)
	if size > recordMax {
		return fmt.Errorf("write snapshot: a record of %d bytes is over the limit", size)
	}
	e.raw = append(e.raw, kind)
	e.raw = binary.AppendUvarint(e.raw, uint64(size))
	e.raw = append(append(e.raw, head...), rest...)
	e.records++
	if len(e.raw) < e.FrameBytes {
		return nil
	}
	return e.frame()
}

// frame packs and writes the collected records.
func (e *Encoder) frame() error {
	if len(e.raw) == 0 {
		return nil
	}
	e.offsets = append(e.offsets, uint64(e.at))
	b := append(e.packed[:0], make([]byte, frameHeader)...)
	if e.Quick {
		b = slices.Grow(b, s2.MaxEncodedLen(len(e.raw)))
		b = b[:frameHeader+len(s2.Encode(b[frameHeader:cap(b)], e.raw))]
	} else {
		b = e.pack.EncodeAll(e.raw, b)
	}
	binary.LittleEndian.PutUint32(b, uint32(len(e.raw)))
	binary.LittleEndian.PutUint32(b[4:], uint32(len(b)-frameHeader))
	binary.LittleEndian.PutUint32(b[8:], frameSum(b))
	e.packed, e.raw = b, e.raw[:0]
	if cap(e.raw)+cap(e.packed) > frameKept {
		e.packed, e.raw = nil, nil
	}
	return e.put(b)
}

// Finish writes the last frame, the table and the trailer. Without the trailer, a reader refuses the file.
func (e *Encoder) Finish() error {
	if err := e.frame(); err != nil {
		return err
	}
	tableAt := e.at
	var table []byte
	for _, o := range e.offsets {
		table = binary.LittleEndian.AppendUint64(table, o)
	}
	table = appendSum(table, 0)
	from := len(table)
	table = binary.LittleEndian.AppendUint64(table, uint64(tableAt))
	table = binary.LittleEndian.AppendUint32(table, uint32(len(e.offsets)))
	table = binary.LittleEndian.AppendUint64(table, e.records)
	return e.put(append(appendSum(table, from), magicTail...))
}

func (e *Encoder) put(b []byte) error {
	if _, err := e.out.Write(b); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	e.at += int64(len(b))
	return nil
}

// castagnoli is the CRC32C table. It is never changed.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendSum appends the checksum of b[from:] to b.
func appendSum(b []byte, from int) []byte {
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[from:], castagnoli))
}

// frameSum returns the checksum of a frame. It covers both lengths and the packed bytes.
func frameSum(frame []byte) uint32 {
	return crc32.Update(crc32.Checksum(frame[:8], castagnoli), castagnoli, frame[frameHeader:])
}
