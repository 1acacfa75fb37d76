package budget

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
)

// endless is a request body that never ends. It has some bytes, and then blocks until it is closed.
type endless struct {
	left int
	over chan struct{}
}

func (e *endless) Read(p []byte) (int, error) {
	if e.left == 0 {
		<-e.over
		return 0, io.ErrUnexpectedEOF
	}
	n := min(len(p), e.left)
	e.left -= n
	return n, nil
}

func (e *endless) Close() error { return nil }

// TestBodiesAreBounded: request bodies that never end use only a part of the memory, for every handler. Further clients
// get an error. Small requests are still served, and in the end all memory is free.
func TestBodiesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, bodyBytes = 100, 1 << 20
		m := New(Options{MemoryBytes: MemoryBytesMin}).Memory
		h := m.Serve(&http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, err := io.ReadAll(r.Body); err != nil {
				w.WriteHeader(http.StatusBadRequest)
			}
		})}).Handler
		over, codes := make(chan struct{}), make(chan int, clients)
		ask := func(bytes int) {
			answer := httptest.NewRecorder()
			h.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, "/", &endless{bytes, over}))
			codes <- answer.Code
		}
		for range clients {
			go ask(bodyBytes)
			synctest.Wait() // One after the other, because they could refuse each other.
		}
		served := MemoryBytesMin / bodiesPart / bodyBytes
		if n := len(codes); n != clients-served {
			t.Errorf("%d of %d clients were answered, want %d", n, clients, clients-served)
		}
		for range len(codes) {
			if code := <-codes; code != http.StatusServiceUnavailable {
				t.Errorf("a client got %d, want %d", code, http.StatusServiceUnavailable)
			}
		}
		go ask(SmallBytes)
		synctest.Wait()
		if len(codes) > 0 {
			t.Errorf("a small request got %d", <-codes)
		}
		close(over)
		synctest.Wait()
		if used := m.bodies.Load(); used != 0 || len(codes) != served+1 {
			t.Errorf("%d bytes are taken when %d clients have gone", used, len(codes))
		}
	})
}

// TestRefusedOnce: a client whose request body has no memory gets one error, even if the handler tries to read on.
func TestRefusedOnce(t *testing.T) {
	m, client := New(Options{MemoryBytes: MemoryBytesMin}).Memory, &seen{header: http.Header{}}
	m.bodies.Store(m.max)
	m.Serve(&http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		for range 2 {
			if _, err := io.ReadAll(r.Body); !errors.Is(err, errBodies) {
				t.Errorf("a body without memory: %v, want %v", err, errBodies)
			}
		}
	})}).Handler.ServeHTTP(client, httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(make([]byte, 1<<20))))
	if want := []string{"503", fmt.Sprintf("%d bytes", len(errBodies.Error())+1)}; !slices.Equal(client.log, want) {
		t.Errorf("the client gets %q, want %q", client.log, want)
	}
}

// TestRestOfALargeBody: a body counts up to a limit. The rest is read whatever other clients use.
func TestRestOfALargeBody(t *testing.T) {
	m, sent := New(Options{MemoryBytes: MemoryBytesMin}).Memory, make([]byte, bodyBytesMax+1<<20)
	m.Serve(&http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		first, err := io.CopyN(io.Discard, r.Body, bodyBytesMax)
		m.bodies.Add(m.max)
		rest, restErr := io.Copy(io.Discard, r.Body)
		if first+rest != int64(len(sent)) || err != nil || restErr != nil {
			t.Errorf("of %d bytes, %d (%v) and %d (%v) are read", len(sent), first, err, rest, restErr)
		}
	})}).Handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(sent)))
	if used := m.bodies.Load(); used != m.max {
		t.Errorf("%d bytes are taken in the end, want those of the others, %d", used, m.max)
	}
}
