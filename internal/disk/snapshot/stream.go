package snapshot

import "io"

// Bytes returns a reader of the whole file, to send it to another member. It never returns data that does not match its
// checksum: the error is then *CorruptError.
func (r *Reader) Bytes() io.Reader { return &stream{r: r} }

// stream reads a snapshot in parts: the header, each frame, the table and the trailer.
type stream struct {
	r    *Reader
	at   int64  // offset of the next part
	part []byte // buffer with the newest part
	rest []byte // the unread rest of part
}

// Read implements io.Reader.
func (s *stream) Read(p []byte) (int, error) {
	for len(s.rest) == 0 && len(p) > 0 {
		if err := s.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

// next reads and checks one part.
func (s *stream) next() (err error) {
	r := s.r
	switch {
	case s.at == r.size:
		return io.EOF
	case s.at >= r.frames && s.at < r.table:
		s.part, err = r.readFrame(s.at, s.part)
	case s.at < r.frames:
		s.part, err = r.readSummed(0, r.frames, s.part)
	case s.at < r.size-trailerSize:
		s.part, err = r.readSummed(r.table, r.size-trailerSize, s.part)
	default:
		s.part = grow(s.part, trailerSize)
		if err = r.readAt(s.part, s.at); err == nil && !endsFile(s.part) {
			err = r.corrupt(s.at, "the file does not end like a snapshot")
		}
	}
	if err != nil {
		return err
	}
	s.rest = s.part
	s.at += int64(len(s.part))
	return nil
}

// readSummed reads a part that ends with its checksum, and checks it. It reuses the memory of b.
func (r *Reader) readSummed(from, to int64, b []byte) ([]byte, error) {
	b = grow(b, int(to-from))
	if err := r.readAt(b, from); err != nil {
		return nil, err
	}
	if !sumMatches(b) {
		return nil, r.corrupt(from, "the checksum does not match")
	}
	return b, nil
}
