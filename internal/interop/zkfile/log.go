package zkfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/adler32"
	"io"
	"os"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// In a log, each transaction is behind its checksum and its length, and an end mark follows it. Behind the last
// transaction, the file ends or is full of zeros, because the server reserves space in advance.
const (
	frameBytes = 8 + 4
	endMark    = 'B'
)

// lengthMax is more than the length of any transaction.
const lengthMax = 256 << 20

var (
	errEmpty  = errors.New("it is empty, but later logs exist: use the files of another server, or a backup")
	errHeader = errors.New("it is shorter than its header, and ZooKeeper does not start with it either: it has no transactions, so move it to another place")
)

// logReader reads the transactions of one log, which may be much larger than the tree.
type logReader struct {
	name string
	in   *bufio.Reader
	// at is the offset of the next transaction, and size is the length of the file.
	at, size int64
	// torn says that the log ends within a transaction.
	torn bool
}

// replayLog calls do for each transaction of a log, in order. If the log ends within a transaction, torn is the offset
// where that begins, and otherwise 0.
func replayLog(name string, do func(*txn) error) (torn int64, err error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	l := &logReader{name: name, in: bufio.NewReaderSize(f, 256<<10), size: info.Size()}
	if err := l.replay(do); err != nil || !l.torn {
		return 0, err
	}
	return l.at, nil
}

func (l *logReader) replay(do func(*txn) error) error {
	if err := l.header(); err != nil {
		return fmt.Errorf("read %s: %w", l.name, err)
	}
	for {
		at := l.at
		body, err := l.next()
		if err != nil || body == nil {
			return err
		}
		x, err := decodeTxn(body)
		if err != nil {
			err = fmt.Errorf("okapi cannot replay this transaction: use the files of another server, or a backup: %w", err)
		} else {
			err = do(x)
		}
		if err != nil {
			return fmt.Errorf("%s, offset %d: %w", l.name, at, err)
		}
	}
}

// header reads the header.
func (l *logReader) header() error {
	b := make([]byte, headerBytes)
	n, err := io.ReadFull(l.in, b)
	if l.at = int64(n); err != nil && !isEOF(err) {
		return err
	}
	r := &jute.Reader{}
	r.Reset(b)
	switch {
	case n == 0:
		return errEmpty
	case n < headerBytes:
		return errHeader
	case !readHeader(r, logMagic):
		return fmt.Errorf("%w: use the files of another server, or a backup", errMagic)
	}
	return nil
}

func isEOF(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// next returns the next transaction, or nil at the end. The caller owns it.
//
// A crash can leave the beginning of a transaction, which was never acknowledged. After it, the server begins another
// log, and uses the zxid again. So a transaction without its end mark does not count, even if it looks complete. But a
// mark that is only damaged has more transactions behind it.
func (l *logReader) next() ([]byte, error) {
	var frame [frameBytes]byte
	n, err := io.ReadFull(l.in, frame[:])
	if err != nil && !isEOF(err) {
		return nil, fmt.Errorf("read %s: %w", l.name, err)
	}
	sum, length := binary.BigEndian.Uint64(frame[:]), int64(int32(binary.BigEndian.Uint32(frame[8:])))
	switch {
	case length < 0 || length > lengthMax:
		return nil, l.damaged()
	case n < frameBytes || length == 0 || length >= l.size-l.at-frameBytes:
		return nil, l.checkEnd(frame[:n])
	}
	body := make([]byte, length+1)
	if _, err := io.ReadFull(l.in, body); err != nil {
		return nil, fmt.Errorf("read %s: %w", l.name, err)
	}
	mark, isWhole := body[length], uint64(adler32.Checksum(body[:length])) == sum
	if !isWhole && mark == endMark {
		return nil, l.damaged()
	}
	if !isWhole || mark == 0 && !l.continues() {
		return nil, l.checkEnd(append(frame[:], body...))
	}
	l.at += frameBytes + length + 1
	return body[:length], nil
}

// continues reports whether another transaction follows.
func (l *logReader) continues() bool {
	following, _ := l.in.Peek(frameBytes) // An error comes again when it is read.
	return len(bytes.Trim(following, "\x00")) > 0
}

// checkEnd is called where no complete transaction follows. begun is what was read there. It returns an error if the
// log is damaged: then a complete transaction ends with the file, and acknowledged ones may be lost.
func (l *logReader) checkEnd(begun []byte) error {
	rest, err := io.ReadAll(l.in)
	if err != nil {
		return fmt.Errorf("read %s: %w", l.name, err)
	}
	written := bytes.TrimRight(append(begun, rest...), "\x00")
	if endsWithTxn(written) {
		return l.damaged()
	}
	l.torn = len(written) > 0
	return nil
}

// endsWithTxn reports whether a part of a log ends with a complete transaction. At the beginning of the part, only its
// length may be wrong.
func endsWithTxn(b []byte) bool {
	end := len(b) - 1
	if end < frameBytes || b[end] != endMark {
		return false
	}
	for at := range end - frameBytes {
		length := int(binary.BigEndian.Uint32(b[at+8:]))
		if (at == 0 || at+frameBytes+length == end) && uint64(adler32.Checksum(b[at+frameBytes:end])) == binary.BigEndian.Uint64(b[at:]) {
			return true
		}
	}
	return false
}

func (l *logReader) damaged() error {
	return fmt.Errorf("%s is damaged at offset %d: use the files of another server, or a backup", l.name, l.at)
}
