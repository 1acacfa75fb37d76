package snapshot

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
)

// packer is a frame that is being written. Its memory is reused for later ones.
type packer struct {
	raw, packed []byte
	err         error
	zstd        *zstd.Encoder
	// packing has the goroutine that owns the frame, if there is one. It does no I/O, so after an error it ends alone.
	packing sync.WaitGroup
}

// packersAhead is enough for packing to keep up with a disk.
const packersAhead = 2

// PackAhead packs the remaining frames on other CPUs, which clients then lack. The file is the same.
func (e *Encoder) PackAhead() {
	for len(e.ahead) < packersAhead {
		e.ahead = append(e.ahead, new(packer))
	}
}

// nextFrame packs the collected records or begins to, and writes the oldest frame.
func (e *Encoder) nextFrame() error {
	if len(e.ahead) == 0 {
		e.open.pack(e.Quick)
	} else {
		e.open.runPack(e.Quick)
		e.open, e.ahead = e.ahead[0], append(e.ahead[1:], e.open)
	}
	p := e.open
	if p.packing.Wait(); p.err != nil {
		return fmt.Errorf("write snapshot: %w", p.err)
	}
	if len(p.raw) == 0 {
		return nil
	}
	e.offsets = append(e.offsets, uint64(e.at))
	err := e.put(p.packed)
	if p.raw = p.raw[:0]; cap(p.raw)+cap(p.packed) > frameKept {
		p.raw, p.packed = nil, nil
	}
	return err
}

func (p *packer) runPack(quick bool) { p.packing.Go(func() { p.pack(quick) }) }

// pack sets packed to the whole frame, unless there are no records.
func (p *packer) pack(quick bool) {
	if !quick && p.zstd == nil {
		p.zstd, p.err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	}
	if len(p.raw) == 0 || p.err != nil {
		return
	}
	b := append(p.packed[:0], make([]byte, frameHeader)...)
	if quick {
		b = slices.Grow(b, s2.MaxEncodedLen(len(p.raw)))
		b = b[:frameHeader+len(s2.Encode(b[frameHeader:cap(b)], p.raw))]
	} else {
		b = p.zstd.EncodeAll(p.raw, b)
	}
	binary.LittleEndian.PutUint32(b, uint32(len(p.raw)))
	binary.LittleEndian.PutUint32(b[4:], uint32(len(b)-frameHeader))
	binary.LittleEndian.PutUint32(b[8:], frameSum(b))
	p.packed = b
}
