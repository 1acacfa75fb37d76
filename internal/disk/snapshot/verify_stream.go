package snapshot

import (
	"bufio"
	"io"
)

// tailBytes holds the trailer and the table of 500,000 frames.
const tailBytes = 4 << 20

// VerifyStream checks a backup that does not fit into memory. It calls get twice: the table is at the end.
func VerifyStream(name string, get func(read func(io.Reader) error) error) error {
	s := new(forwardSource)
	if err := get(func(from io.Reader) error {
		_, err := io.Copy(s, from)
		return err
	}); err != nil {
		return err
	}
	return get(func(from io.Reader) error {
		s.from = bufio.NewReader(from)
		r := &Reader{name: name, backup: true, file: s}
		defer r.Close()
		if err := r.readEnds(); err != nil {
			return err
		}
		return r.Verify()
	})
}

// forwardSource has its end in memory, and reads the rest forward. Only a short read can be repeated.
type forwardSource struct {
	from     *bufio.Reader
	at, size int64
	tail     []byte
}

// Write takes the next bytes of the first pass.
func (s *forwardSource) Write(b []byte) (int, error) {
	if s.tail, s.size = append(s.tail, b...), s.size+int64(len(b)); len(s.tail) > 2*tailBytes {
		s.tail = append(s.tail[:0], s.tail[len(s.tail)-tailBytes:]...)
	}
	return len(b), nil
}

// ReadAt implements source.
func (s *forwardSource) ReadAt(b []byte, at int64) (int, error) {
	if rest := max(s.size-at, 0); rest <= int64(len(s.tail)) {
		return copy(b, s.tail[len(s.tail)-int(rest):]), io.EOF
	}
	if _, err := s.from.Discard(int(at - s.at)); err != nil {
		return 0, err
	}
	if s.at = at; len(b) <= s.from.Size() {
		ahead, err := s.from.Peek(len(b))
		return copy(b, ahead), err
	}
	n, err := io.ReadFull(s.from, b)
	s.at += int64(n)
	return n, err
}

// Size implements source.
func (s *forwardSource) Size() (int64, error) { return s.size, nil }

// Close implements source.
func (*forwardSource) Close() error { return nil }
