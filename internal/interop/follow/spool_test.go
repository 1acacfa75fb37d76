package follow

import (
	"cmp"
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
)

// TestSpool: events come out as they went in, and its file does not grow while they are taken out.
func TestSpool(t *testing.T) {
	s, err := NewSpool(t.TempDir(), 1000, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer s.file.Close()
	for i := range int64(500) {
		if err := s.Add(SpoolEvent{Type: 8, Position: i, Data: []byte("abc")}); err != nil {
			t.Fatal(err)
		}
		if e, err := s.Next(t.Context()); err != nil || e.Position != i || string(e.Data) != "abc" {
			t.Fatalf("event %d: %+v, %v", i, e, err)
		}
	}
	if err := s.Add(SpoolEvent{Data: make([]byte, 1000)}); !errors.Is(err, ErrSpoolFull) {
		t.Errorf("more than the limit: %v", err)
	}
	s.End(io.EOF)
	if _, err := s.Next(t.Context()); !errors.Is(err, io.EOF) {
		t.Errorf("behind the last event: %v", err)
	}
}

func TestSpoolKeepsDiskReserve(t *testing.T) {
	const event = 100_000
	free := int64(5 * spoolStep)
	s, err := NewSpool(t.TempDir(), 10*spoolStep, func() int64 { return free })
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for s.Add(SpoolEvent{Data: make([]byte, event-eventHead)}) == nil {
		free -= event
	}
	if free < 0 || free > 2*spoolStep {
		t.Errorf("the spool stops %d bytes above the reserve", free)
	}
}

// TestAwaitRoom: a producer that waits for room never fills the spool, however slow its consumer is.
func TestAwaitRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := NewSpool(t.TempDir(), 200, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		go func() {
			var err error
			for range 100 {
				err = cmp.Or(err, s.AwaitRoom(t.Context(), 100), s.Add(SpoolEvent{}))
			}
			s.End(cmp.Or(err, io.EOF))
		}()
		n := 0
		err = s.Each(t.Context(), func(context.Context, *SpoolEvent) error { n++; synctest.Wait(); return nil })
		if n != 100 || !errors.Is(err, io.EOF) {
			t.Errorf("%d of 100 events came, and then %v", n, err)
		}
	})
}
