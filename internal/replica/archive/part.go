package archive

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
)

// Span is the entries behind From, up to To. Of From, the file of a part has only the position and the time.
type Span struct {
	From, To apply.Point
	// HasEdits says that okapi's commands may have made changes in it, which a user may want to undo.
	HasEdits bool
	// Cluster is the random id of the cluster, or 0 if it is unknown.
	Cluster uint64
}

// Pages calls fn with consecutive entries, some at a time, until fn returns an error.
type Pages func(fn func([]*raftpb.Entry) error) error

const (
	// entryRecord is the kind of a record with an entry.
	entryRecord = 1
	// pageBytes is how much of the log is in memory at once.
	pageBytes = 4 << 20
	// headerNumbers is how many numbers a part has in its header, and headerNumbersMin how many it must have. Those
	// that are missing count as 0.
	headerNumbers, headerNumbersMin = 10, 6
)

// errNotPart says that a file is no part of a log.
var errNotPart = errors.New("it has no part of a log")

// WritePart writes a part of the log. It has the format of a snapshot's file, with an entry in each record. It is
// packed quickly, because each write of a client pays for that.
func WritePart(to io.Writer, s Span, entries Pages) error {
	var header []byte
	edits := uint64(0)
	if s.HasEdits {
		edits = 1
	}
	for _, n := range [headerNumbers]uint64{
		s.From.Index, s.From.Term, uint64(s.From.TimeMS), uint64(s.To.TimeMS),
		uint64(s.To.Revision), s.To.Change, uint64(s.To.Zxid), s.To.Digest, edits, s.Cluster,
	} {
		header = binary.LittleEndian.AppendUint64(header, n)
	}
	w, err := snapshot.NewEncoder(to, snapshot.Meta{Index: s.To.Index, Term: s.To.Term, Payload: header})
	if err != nil {
		return err
	}
	w.Quick = true
	var head []byte
	err = entries(func(page []*raftpb.Entry) error {
		for _, e := range page {
			head = appendEntryHead(head[:0], e)
			if err := w.RecordOf(entryRecord, head, e.GetData()); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return w.Finish()
}

// appendEntryHead appends the protobuf of an entry, except for the bytes of its data, which come last. So these are
// copied only once.
func appendEntryHead(b []byte, e *raftpb.Entry) []byte {
	for i, n := range [...]uint64{uint64(e.GetType()), e.GetTerm(), e.GetIndex()} {
		b = protowire.AppendVarint(protowire.AppendTag(b, protowire.Number(i+1), protowire.VarintType), n)
	}
	const dataField = 4
	return protowire.AppendVarint(protowire.AppendTag(b, dataField, protowire.BytesType), uint64(len(e.GetData())))
}

// ReadPart returns what an open part has. The entries can be read once.
func ReadPart(r *snapshot.Reader) (s Span, entries Pages, err error) {
	meta := r.Meta()
	if len(meta.Payload) < 8*headerNumbersMin {
		return s, nil, errNotPart
	}
	var header [8 * headerNumbers]byte
	copy(header[:], meta.Payload)
	number := func(i int) uint64 { return binary.LittleEndian.Uint64(header[8*i:]) }
	s.From.Index, s.From.Term, s.From.TimeMS = number(0), number(1), int64(number(2))
	s.To.Index, s.To.Term, s.To.TimeMS, s.To.Revision = meta.Index, meta.Term, int64(number(3)), int64(number(4))
	s.To.Change, s.To.Zxid, s.To.Digest, s.HasEdits = number(5), int64(number(6)), number(7), number(8) != 0
	s.Cluster = number(9)
	return s, func(fn func([]*raftpb.Entry) error) error { return readEntries(r, s, fn) }, nil
}

// readEntries calls fn with the entries of a part. It is an error if they are not those of the span.
func readEntries(r *snapshot.Reader, s Span, fn func([]*raftpb.Entry) error) error {
	var page []*raftpb.Entry
	for index, bytes := s.From.Index+1, 0; index <= s.To.Index; index++ {
		kind, text, err := r.Next()
		if err != nil && err != io.EOF {
			return err
		}
		e := new(raftpb.Entry)
		if kind != entryRecord || proto.Unmarshal(text, e) != nil || e.GetIndex() != index {
			return fmt.Errorf("entry %d is missing", index)
		}
		page, bytes = append(page, e), bytes+len(text)
		if index == s.To.Index || bytes >= pageBytes {
			if err := fn(page); err != nil {
				return err
			}
			page, bytes = page[:0], 0
		}
	}
	return nil
}
