package wal

import (
	"encoding/binary"
	"errors"

	"go.etcd.io/raft/v3/raftpb"
)

// The payload of a batch is a sequence of records. A run has consecutive entries of one term, so that an entry costs
// only its data and one or two bytes.
const (
	recordRun  = 1 // kind, 3 zero bytes, count u32, first index u64, term u64; then the entries
	recordMark = 2 // kind, reset u8, 6 zero bytes, index u64, term u64

	recordHeaderBytes = 24
	// entryTypeBits is how many bits of the length prefix have the entry's type.
	entryTypeBits = 2
)

// change is the effect of one record on the log. Sync and Open apply it in the same way.
type change struct {
	// mark is true for a mark and false for a run of entries.
	mark bool
	// reset is true for a mark whose entry the log did not have. Such a mark removes all entries.
	reset bool
	// first and last are the first and last index of the run. For a mark, both are its index.
	first, last, term uint64
	// payloadOffset is the position of the record in the payload of its batch.
	payloadOffset uint32
	// configuring has the indexes of the run's entries that change raft's configuration.
	configuring []uint64
}

var errRecord = errors.New("records of a batch are malformed")

// appendMark encodes a mark.
func appendMark(b []byte, m Mark, reset bool) []byte {
	kind := uint64(recordMark)
	if reset {
		kind |= 1 << 8
	}
	b = binary.LittleEndian.AppendUint64(b, kind)
	b = binary.LittleEndian.AppendUint64(b, m.Index)
	return binary.LittleEndian.AppendUint64(b, m.Term)
}

// appendRun encodes entries that are consecutive and of one term.
func appendRun(b []byte, entries []*raftpb.Entry) []byte {
	b = binary.LittleEndian.AppendUint64(b, recordRun|uint64(len(entries))<<32)
	b = binary.LittleEndian.AppendUint64(b, entries[0].GetIndex())
	b = binary.LittleEndian.AppendUint64(b, entries[0].GetTerm())
	for _, e := range entries {
		data := e.GetData()
		b = binary.AppendUvarint(b, uint64(len(data))<<entryTypeBits|uint64(e.GetType()))
		b = append(b, data...)
	}
	return b
}

// parseRecords calls visit for each record of a payload that has passed its checksum. It returns errRecord if the
// records do not fill the payload exactly.
func parseRecords(payload []byte, visit func(change) error) error {
	for at := 0; at < len(payload); {
		rest := payload[at:]
		if len(rest) < recordHeaderBytes {
			return errRecord
		}
		le := binary.LittleEndian
		c := change{first: le.Uint64(rest[8:]), term: le.Uint64(rest[16:]), payloadOffset: uint32(at)}
		c.last = c.first
		at += recordHeaderBytes
		switch rest[0] {
		case recordMark:
			c.mark, c.reset = true, rest[1] == 1
		case recordRun:
			count := le.Uint32(rest[4:])
			if count == 0 {
				return errRecord
			}
			c.last = c.first + uint64(count) - 1
			for i := range uint64(count) {
				kind, _, n := parseEntry(payload[at:])
				if n == 0 {
					return errRecord
				}
				if kind != raftpb.EntryNormal {
					c.configuring = append(c.configuring, c.first+i)
				}
				at += n
			}
		default:
			return errRecord
		}
		if err := visit(c); err != nil {
			return err
		}
	}
	return nil
}

// parseEntry returns type, data and encoded length of the first entry in b. The length is 0 if the entry is malformed.
// The data is a part of b.
func parseEntry(b []byte) (raftpb.EntryType, []byte, int) {
	prefix, n := binary.Uvarint(b)
	size := prefix >> entryTypeBits
	if n <= 0 || size > uint64(len(b)-n) {
		return 0, nil, 0
	}
	end := n + int(size)
	return raftpb.EntryType(prefix & (1<<entryTypeBits - 1)), b[n:end:end], end
}

// slot is an entry with the fields that it points to. So one allocation is enough for many entries.
type slot struct {
	entry       raftpb.Entry
	term, index uint64
	kind        raftpb.EntryType
}

// entrySizeBytes returns the size of an entry for size limits: its data and about what raft adds when it is sent.
func entrySizeBytes(data []byte) uint64 { return uint64(len(data)) + 24 }
