package snapshot

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
)

// Encoder writes a snapshot to an io.Writer. It is not safe for concurrent use. It cannot be used after an error.
type Encoder struct {
	// FrameBytes is how many bytes of records are collected before they are packed. The default is 1 MiB.
	FrameBytes int
	// Quick packs frames with S2 instead of zstd. That takes a third of the time, and about half as much space again.
	Quick bool

	out     io.Writer
	at      int64
	open    *packer   // collects records
	ahead   []*packer // earlier frames, oldest first; some may be empty
	offsets []uint64
	records uint64
}

// NewEncoder begins a snapshot and writes its header.
func NewEncoder(out io.Writer, meta Meta) (*Encoder, error) {
	if len(meta.Payload) > metaMax-24 {
		return nil, fmt.Errorf("create snapshot: a payload of %d bytes is over the limit", len(meta.Payload))
	}
	e := &Encoder{FrameBytes: frameBytes, out: out, open: new(packer)}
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
	raw := binary.AppendUvarint(append(e.open.raw, kind), uint64(size))
	e.open.raw = append(append(raw, head...), rest...)
	e.records++
	if len(e.open.raw) < e.FrameBytes {
		return nil
	}
	return e.nextFrame()
}

// Finish writes the last frames, the table and the trailer. Without the trailer, a reader refuses the file.
func (e *Encoder) Finish() error {
	for range 1 + len(e.ahead) {
		if err := e.nextFrame(); err != nil {
			return err
		}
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
