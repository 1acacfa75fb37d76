package consensus

import (
	"encoding/binary"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// Prepare asks a member to prepare a large deletion, or says that it has done so. A Node ignores these frames: nothing
// but speed depends on them, so the Replica handles them.
type Prepare struct {
	// Number is chosen by the member that asks, and repeated in the answer.
	Number uint64
	// Done is set in the answer, which has no Deletion.
	Done     bool
	Deletion state.Deletion
}

// Encode returns the frame.
func (p *Prepare) Encode() []byte {
	d := &p.Deletion
	b := appendUvarints([]byte{byte(framePrepare)}, p.Number, flagBits(p.Done, d.PrevKV), uint64(d.Lease))
	b = append(binary.AppendUvarint(b, uint64(len(d.Key))), d.Key...)
	return append(binary.AppendUvarint(b, uint64(len(d.End))), d.End...)
}

// DecodePrepare decodes a frame. It returns false if the frame is of another kind, or malformed.
func DecodePrepare(frame []byte) (p Prepare, ok bool) {
	if len(frame) == 0 || frameKind(frame[0]) != framePrepare {
		return p, false
	}
	r, d := frameReader{rest: frame[1:]}, &p.Deletion
	p.Number = r.uvarint()
	r.flags(&p.Done, &d.PrevKV)
	d.Lease, d.Key, d.End = int64(r.uvarint()), string(r.bytes()), string(r.bytes())
	return p, r.done() == nil
}
