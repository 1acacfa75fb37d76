package etcdfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"testing"
)

// pageOf returns a page with elements, each of which has four numbers. more is what comes after them.
func pageOf(id uint64, kind uint16, continued uint32, size int, elements [][4]uint32, more ...uint64) []byte {
	b := binary.NativeEndian.AppendUint64(nil, id)
	b = binary.NativeEndian.AppendUint16(b, kind)
	b = binary.NativeEndian.AppendUint16(b, uint16(len(elements)))
	b = binary.NativeEndian.AppendUint32(b, continued)
	for _, e := range elements {
		for _, n := range e {
			b = binary.NativeEndian.AppendUint32(b, n)
		}
	}
	for _, n := range more {
		b = binary.NativeEndian.AppendUint64(b, n)
	}
	return append(b, make([]byte, size-len(b))...)
}

// TestElements has pages whose only element ends at the end of the page, or a byte later. The element begins at byte
// 16.
func TestElements(t *testing.T) {
	inPage := func(kind uint16) uint64 { // the second number of a page without elements
		return binary.NativeEndian.Uint64(pageOf(0, kind, 0, 16, nil)[8:])
	}
	one := func(e ...uint32) [][4]uint32 { return [][4]uint32{[4]uint32(e)} }
	for _, c := range []struct {
		name   string
		page   []byte
		inline bool
		next   []uint64
		want   error
	}{
		{"an empty leaf", pageOf(1, kindLeaf, 0, 16, nil), false, nil, nil},
		{"an empty leaf in a bucket", pageOf(1, kindLeaf, 0, 16, nil), true, nil, nil},
		{"an entry", pageOf(1, kindLeaf, 0, 64, one(0, 16, 4, 28)), false, nil, nil},
		{"an entry beyond the end", pageOf(1, kindLeaf, 0, 64, one(0, 16, 4, 29)), false, nil, errElement},
		{"a branch", pageOf(1, kindBranch, 0, 64, one(16, 32, 7, 0)), false, []uint64{7}, nil},
		{"a branch beyond the end", pageOf(1, kindBranch, 0, 64, one(16, 33, 7, 0)), false, nil, errElement},
		{"a branch that leads nowhere", pageOf(1, kindBranch, 0, 64, nil), false, nil, errHeader},
		{"a branch in a bucket", pageOf(1, kindBranch, 0, 64, one(16, 32, 7, 0)), true, nil, errHeader},
		{"another kind", pageOf(1, 4, 0, 64, one(16, 32, 7, 0)), false, nil, errHeader},
		{"a table beyond the end", pageOf(1, kindLeaf, 0, 64, one(0, 16, 0, 0))[:31], false, nil, errElement},
		{"half a header", pageOf(1, kindLeaf, 0, 16, nil)[:15], false, nil, errHeader},
		{"a bucket", pageOf(1, kindLeaf, 0, 64, one(flagBucket, 16, 0, 16), 9, 0), false, []uint64{9}, nil},
		{"a bucket without its sequence", pageOf(1, kindLeaf, 0, 64, one(flagBucket, 16, 0, 15), 9, 0), false, nil, errElement},
		{"a bucket in a bucket's own page", pageOf(1, kindLeaf, 0, 64, one(flagBucket, 16, 0, 16), 9, 0), true, nil, errElement},
		{"a bucket with its page", pageOf(1, kindLeaf, 0, 64, one(flagBucket, 16, 0, 32), 0, 0, 0, inPage(kindLeaf)), false, nil, nil},
		{"a bucket with a branch", pageOf(1, kindLeaf, 0, 64, one(flagBucket, 16, 0, 32), 0, 0, 0, inPage(kindBranch)), false, nil, errHeader},
	} {
		p := &pages{}
		err := p.elements(io.NewSectionReader(bytes.NewReader(c.page), 0, int64(len(c.page))), c.inline)
		if !errors.Is(err, c.want) || !slices.Equal(p.next, c.next) {
			t.Errorf("%s: %v, want %v; it leads to the pages %d, want %d", c.name, err, c.want, p.next, c.next)
		}
	}
}

// TestPlacesOfPages has pages that say where they are, and in how many others they continue.
func TestPlacesOfPages(t *testing.T) {
	const size = 32
	for _, c := range []struct {
		name      string
		number    uint64
		continued uint32
		used      []bool
		want      error
	}{
		{"a page", 1, 0, make([]bool, 4), nil},
		{"one that continues to the end", 1, 2, make([]bool, 4), nil},
		{"one that continues beyond it", 1, 3, make([]bool, 4), errHeader},
		{"one from another place", 2, 0, make([]bool, 4), errHeader},
		{"one with two places", 1, 0, []bool{false, true, false, false}, errPlace},
		{"one that continues in another", 1, 2, []bool{false, false, false, true}, errPlace},
		{"one behind the end", 1, 0, make([]bool, 1), errPlace},
	} {
		file := append(make([]byte, size), pageOf(c.number, kindLeaf, c.continued, 3*size, nil)...)
		p := &pages{file: bytes.NewReader(file), size: size, used: c.used}
		if err := p.page(1); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}
