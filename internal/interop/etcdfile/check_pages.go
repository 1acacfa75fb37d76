package etcdfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"go.etcd.io/bbolt"
)

// pages checks the pages of a database before bbolt reads them. bbolt does not check them: in a damaged file it could
// read beyond the end or in circles, and crash the program. The same is true for its own check (bbolt.Tx.Check).
//
// A page has a header, a table of elements, and then the keys and values of these elements. A large page continues in
// the pages after it. The elements of a branch lead to other pages. Those of a leaf are entries. The value of an entry
// can be a bucket: the number of its first page, or 0 followed by the page itself. All numbers have the byte order of
// the machine that wrote them, which must be the same as that of this machine.
type pages struct {
	file io.ReaderAt
	size int64    // size of a page in bytes
	used []bool   // by page number; each page must be used only once
	next []uint64 // pages that are still to be checked
}

const (
	headerBytes       = 16 // number 8, kind 2, elements 2, number of continuation pages 4
	elementBytes      = 16 // branch: offset 4, key bytes 4, page 8; leaf: flags 4, offset 4, key bytes 4, value bytes 4
	bucketHeaderBytes = 16 // first page 8, sequence 8

	kindBranch = 1
	kindLeaf   = 2
	flagBucket = 1
)

var (
	errCut     = errors.New("the end of the file is missing: copy it again")
	errDamaged = errors.New("the file is damaged, or was copied while etcd wrote to it: copy it again")
)

// checkPages returns an error if bbolt could not safely read everything that tx sees of a file.
func checkPages(name string, tx *bbolt.Tx) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() < tx.Size() {
		return fmt.Errorf("%w: it has %d of %d bytes", errCut, info.Size(), tx.Size())
	}
	p := &pages{file: f, size: int64(tx.DB().Info().PageSize), next: []uint64{uint64(tx.Cursor().Bucket().Root())}}
	p.used = make([]bool, tx.Size()/p.size)
	for len(p.next) > 0 {
		id := p.next[len(p.next)-1]
		p.next = p.next[:len(p.next)-1]
		if err := p.page(id); err != nil {
			return fmt.Errorf("%w (page %d: %w)", errDamaged, id, err)
		}
	}
	return nil
}

var (
	errPlace   = errors.New("it is not there, or has two places")
	errHeader  = errors.New("its header is wrong")
	errElement = errors.New("an element is not within the page")
)

// page checks one page with its continuation pages.
func (p *pages) page(id uint64) error {
	if id >= uint64(len(p.used)) {
		return errPlace
	}
	var header [headerBytes]byte
	if _, err := p.file.ReadAt(header[:], int64(id)*p.size); err != nil {
		return err
	}
	more := uint64(binary.NativeEndian.Uint32(header[12:]))
	if binary.NativeEndian.Uint64(header[:]) != id || more >= uint64(len(p.used))-id {
		return errHeader
	}
	for i := id; i <= id+more; i++ {
		if p.used[i] {
			return errPlace
		}
		p.used[i] = true
	}
	return p.elements(io.NewSectionReader(p.file, int64(id)*p.size, int64(more+1)*p.size), false)
}

// elements checks the elements of a page. inline says that the page is in the value of a bucket. Such a page does not
// refer to others.
func (p *pages) elements(page *io.SectionReader, inline bool) error {
	var header [headerBytes]byte
	if _, err := page.ReadAt(header[:], 0); err != nil {
		return errHeader
	}
	kind, table := binary.NativeEndian.Uint16(header[8:]), make([]byte, elementBytes*int(binary.NativeEndian.Uint16(header[10:])))
	if kind != kindLeaf && (kind != kindBranch || inline || len(table) == 0) {
		return errHeader
	}
	if _, err := page.ReadAt(table, headerBytes); err != nil && len(table) > 0 {
		return errElement
	}
	for i := 0; i < len(table); i += elementBytes {
		field := func(n int) int64 { return int64(binary.NativeEndian.Uint32(table[i+4*n:])) }
		at := headerBytes + int64(i)
		if kind == kindBranch {
			if at+field(0)+field(1) > page.Size() {
				return errElement
			}
			p.next = append(p.next, binary.NativeEndian.Uint64(table[i+8:]))
			continue
		}
		value, bytes := at+field(1)+field(2), field(3)
		if value+bytes > page.Size() {
			return errElement
		}
		if field(0)&flagBucket == 0 {
			continue
		}
		if err := p.bucket(io.NewSectionReader(page, value, bytes), inline); err != nil {
			return err
		}
	}
	return nil
}

// bucket checks the value of a bucket. inline is as for elements.
func (p *pages) bucket(value *io.SectionReader, inline bool) error {
	var header [bucketHeaderBytes]byte
	if _, err := value.ReadAt(header[:], 0); err != nil || inline {
		return errElement
	}
	if first := binary.NativeEndian.Uint64(header[:]); first != 0 {
		p.next = append(p.next, first)
		return nil
	}
	return p.elements(io.NewSectionReader(value, bucketHeaderBytes, value.Size()-bucketHeaderBytes), true)
}
