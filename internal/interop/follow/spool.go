package follow

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Spool has what a followed server has sent and okapi has not applied yet. It is a file, which has no name, so
// nothing is left of it when the process ends.
//
// The leader keeps in memory what an observer does not read. So one goroutine reads at once and adds events, and
// another one takes them out.
type Spool struct {
	file *os.File
	most int64 // bytes
	free FreeBytes
	// began is the origin of the times in the file.
	began time.Time
	// added gets a value when there is something new, and emptied when all was taken out.
	added, emptied chan struct{}

	mu            sync.Mutex
	written, read int64 // offsets in the file
	allowed       int64 // the size for which the disk had room
	ended         error // why nothing more comes
}

// SpoolEvent is one message of the source.
type SpoolEvent struct {
	// Type is up to the follower.
	Type int32
	// Position is a zxid or a revision.
	Position int64
	Data     []byte
	// AddedAt is set by the Spool. In a backlog, an event says nothing about the present.
	AddedAt time.Time
}

// SpoolBytes limits the disk space for what is not applied yet.
const SpoolBytes = 4 << 30

// ErrSpoolFull says that okapi applies transactions more slowly than they come.
var ErrSpoolFull = errors.New("okapi is too far behind, and its disk has no room for more transactions")

// NewSpool makes a spool in a folder, with a limit in bytes. A backlog does not grow into the disk reserve.
func NewSpool(folder string, most int64, free FreeBytes) (*Spool, error) {
	file, err := UnnamedFile(folder)
	if err != nil {
		return nil, err
	}
	return &Spool{
		file: file, most: most, free: free, allowed: spoolStep, began: time.Now(),
		added: make(chan struct{}, 1), emptied: make(chan struct{}, 1),
	}, nil
}

// UnnamedFile makes a file that is deleted when it is closed.
func UnnamedFile(folder string) (*os.File, error) {
	file, err := os.CreateTemp(folder, "okapi-follow-")
	if err == nil {
		err = os.Remove(file.Name())
	}
	if err != nil {
		return nil, fmt.Errorf("make a file for what the followed server sends: %w", err)
	}
	return file, nil
}

// eventHead is the size of an event without its data: type, position, the length of the data, and the time.
const eventHead = 4 + 8 + 4 + 8

// Add adds an event.
func (s *Spool) Add(e SpoolEvent) error {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, eventHead+len(e.Data)), uint32(e.Type))
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, uint64(e.Position)), uint32(len(e.Data)))
	b = binary.BigEndian.AppendUint64(b, uint64(time.Since(s.began)))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.read == s.written {
		s.read, s.written = 0, 0 // writes over what is not needed any more
	}
	if !s.growLocked(s.written + int64(len(b)+len(e.Data))) {
		return ErrSpoolFull
	}
	n, err := s.file.WriteAt(append(b, e.Data...), s.written)
	if err != nil {
		return fmt.Errorf("keep what the followed server sends: %w", err)
	}
	s.written += int64(n)
	wait.Signal(s.added)
	return nil
}

// spoolStep is how much the file may grow between two looks at the disk.
const spoolStep = 1 << 20

// growLocked reports whether the file may have this size.
func (s *Spool) growLocked(size int64) bool {
	if size > s.allowed && s.free.Require(size+spoolStep-s.allowed) == nil {
		s.allowed = size + spoolStep
	}
	return size <= min(s.allowed, s.most)
}

// AwaitRoom waits until the next event would begin within the first bytes of the file. It is for a source that keeps
// its events on disk anyway.
func (s *Spool) AwaitRoom(ctx context.Context, bytes int64) error {
	for {
		s.mu.Lock()
		hasRoom := s.written < bytes || s.read == s.written
		s.mu.Unlock()
		if hasRoom {
			return nil
		}
		select {
		case <-s.emptied:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Close deletes the file.
func (s *Spool) Close() error { return s.file.Close() }

// End says that nothing more comes, and why.
func (s *Spool) End(why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = cmp.Or(s.ended, why)
	wait.Signal(s.added)
}

// Each calls fn with each event, until it returns an error or nothing more comes. It returns the reason.
func (s *Spool) Each(ctx context.Context, fn func(ctx context.Context, e *SpoolEvent) error) error {
	for {
		e, err := s.Next(ctx)
		if err == nil {
			err = fn(ctx, &e)
		}
		if err != nil {
			return err
		}
	}
}

// Next waits for the next event. After the last one it returns the reason for the end.
func (s *Spool) Next(ctx context.Context) (SpoolEvent, error) {
	for {
		if e, ready, err := s.take(); ready || err != nil {
			return e, err
		}
		select {
		case <-s.added:
		case <-ctx.Done():
			return SpoolEvent{}, ctx.Err()
		}
	}
}

func (s *Spool) take() (e SpoolEvent, ready bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.read == s.written {
		return e, false, s.ended
	}
	var head [eventHead]byte
	if _, err := s.file.ReadAt(head[:], s.read); err != nil {
		return e, false, fmt.Errorf("read what the followed server has sent: %w", err)
	}
	e.Type, e.Position = int32(binary.BigEndian.Uint32(head[:])), int64(binary.BigEndian.Uint64(head[4:]))
	e.AddedAt = s.began.Add(time.Duration(binary.BigEndian.Uint64(head[16:])))
	e.Data = make([]byte, binary.BigEndian.Uint32(head[12:]))
	if _, err := io.ReadFull(io.NewSectionReader(s.file, s.read+eventHead, int64(len(e.Data))), e.Data); err != nil {
		return e, false, fmt.Errorf("read what the followed server has sent: %w", err)
	}
	if s.read += eventHead + int64(len(e.Data)); s.read == s.written {
		wait.Signal(s.emptied)
	}
	return e, true, nil
}
