package budget

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// unread is the answer to a client that reads nothing. A write ends at its deadline.
type unread struct {
	*httptest.ResponseRecorder
	over chan struct{}
}

func (u unread) SetWriteDeadline(by time.Time) error {
	if by.Before(time.Now()) {
		close(u.over)
	}
	return nil
}

func (u unread) Write(b []byte) (int, error) {
	if len(b) <= SmallBytes {
		return u.ResponseRecorder.Write(b) // The system accepts it.
	}
	<-u.over
	return 0, os.ErrDeadlineExceeded
}

// TestAnswersAreBounded: the answers to clients that read nothing use only a part of the memory, for every handler.
// Further clients get an error. After a while, slow answers are cut off in favour of new ones.
func TestAnswersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, answerBytes = 200, 1 << 20
		var broken atomic.Int64 // answers that their handlers cannot continue
		m := New(Options{MemoryBytes: MemoryBytesMin}).Memory
		h := m.Serve(&http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusCreated)
			_, _ = w.Write(make([]byte, answerBytes))
			if _, err := io.WriteString(w, "more"); errors.Is(err, ErrNoMemory) {
				broken.Add(1)
			}
		})}).Handler
		request := httptest.NewRequest(http.MethodGet, "/", nil)
		all, ended := make([]unread, clients), make(chan struct{}, clients)
		for i := range all {
			all[i] = unread{httptest.NewRecorder(), make(chan struct{})}
			go func() {
				h.ServeHTTP(all[i], request)
				ended <- struct{}{}
			}()
		}
		synctest.Wait()
		if used := m.Used(); used < MemoryBytesMin/8 || used > MemoryBytesMin {
			t.Errorf("clients that read nothing take %d bytes of %d", used, MemoryBytesMin)
		}
		refused := 0
		for i := range all {
			if all[i].Code == http.StatusServiceUnavailable && all[i].Header().Get("Connection") == "close" {
				refused++
			}
		}
		if refused != len(ended) || refused < clients/2 {
			t.Errorf("%d of %d clients got an error, and %d have an answer", refused, clients, len(ended))
		}
		time.Sleep(answerTime + 2*answerTimeMB) // virtual time
		next := httptest.NewRecorder()
		if h.ServeHTTP(next, request); next.Code != http.StatusCreated || next.Body.Len() != answerBytes+len("more") {
			t.Errorf("a client that reads gets %d and %d bytes after a while", next.Code, next.Body.Len())
		}
		cut := 0
		for i := range all {
			if all[i].Code != http.StatusServiceUnavailable {
				select {
				case <-all[i].over:
					cut++
				default:
					close(all[i].over)
				}
			}
		}
		if cut == 0 {
			t.Error("no slow answer was cut off")
		}
		for range clients {
			<-ended
		}
		if m.Used() != 0 || m.answers.used != 0 || m.answers.open.Len() != 0 {
			t.Errorf("when all have gone, %d bytes are used, %d of them by %d answers", m.Used(), m.answers.used, m.answers.open.Len())
		}
		if n := int(broken.Load()); n != refused+cut {
			t.Errorf("%d answers cannot go on; %d were refused, and %d cut off", n, refused, cut)
		}
	})
}

// TestPartOfAnAnswer: if there is no memory for the rest of an answer, its connection ends. Nothing that the handler
// does after that can make the part look complete.
func TestPartOfAnAnswer(t *testing.T) {
	m := New(Options{MemoryBytes: MemoryBytesMin}).Memory
	results := make(chan error, 2)
	s := httptest.NewUnstartedServer(nil)
	s.Config = m.Serve(&http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "a part")
		others := m.Account()
		others.Add(MemoryBytesMin)
		m.answers.used += MemoryBytesMin
		_, err := w.Write(make([]byte, 1<<20))
		results <- err
		results <- http.NewResponseController(w).SetWriteDeadline(time.Now().Add(time.Minute))
	})})
	s.Start()
	defer s.Close()
	answer, err := http.Get(s.URL)
	if err == nil {
		defer func() { _ = answer.Body.Close() }()
		_, err = io.Copy(io.Discard, answer.Body)
	}
	failed, after := <-results, <-results
	if err == nil || !errors.Is(failed, ErrNoMemory) || after == nil {
		t.Errorf("the client gets a whole answer: %v; the handler gets %v and then %v", err, failed, after)
	}
}

// seen is a client that notes what it gets.
type seen struct {
	header http.Header
	log    []string
}

func (s *seen) Header() http.Header { return s.header }

func (s *seen) WriteHeader(code int) { s.log = append(s.log, fmt.Sprint(code)) }

func (s *seen) Write(b []byte) (int, error) {
	s.log = append(s.log, fmt.Sprintf("%d bytes", len(b)))
	return len(b), nil
}

func (s *seen) FlushError() error {
	s.log = append(s.log, "flush")
	return nil
}

// SetWriteDeadline is only called to end the connection.
func (s *seen) SetWriteDeadline(time.Time) error {
	s.log = append(s.log, "end")
	return nil
}

// TestAnswersArriveInOrder checks that the client gets what the handler sends, in the same order. The status waits for
// the first bytes. If these are refused, the client gets only the reason.
func TestAnswersArriveInOrder(t *testing.T) {
	refused := []string{"503", fmt.Sprintf("%d bytes", len(ErrNoMemory.Error())+1)}
	for _, c := range []struct {
		name   string
		full   bool // no memory is left
		handle func(w http.ResponseWriter, r *http.Request)
		want   []string
	}{
		{"nothing", false, func(http.ResponseWriter, *http.Request) {}, nil},
		{"a status", false, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(204) }, []string{"204"}},
		{"two of them", false, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(201); w.WriteHeader(500) }, []string{"201"}},
		{"early hints", false, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(103); w.WriteHeader(200) }, []string{"103", "200"}},
		{"a status, but the answer is cut off", false, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(200); w.(*answer).abort() }, []string{"end"}},
		{"a text", false, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(201); _, _ = io.WriteString(w, "text") }, []string{"201", "4 bytes"}},
		{"a status that is late", false, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "text"); w.WriteHeader(500) }, []string{"4 bytes", "500"}},
		{"a flush", false, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(202); w.(http.Flusher).Flush() }, []string{"202", "flush"}},
		{"a copy", false, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(203)
			if n, err := w.(io.ReaderFrom).ReadFrom(strings.NewReader("text")); n != 4 || err != nil {
				t.Errorf("a copy of 4 bytes: %d, %v", n, err)
			}
		}, []string{"203", "4 bytes"}},
		{"as much as needs no memory", true, func(w http.ResponseWriter, r *http.Request) {
			if err := Prepare(r.Context(), SmallBytes); err != nil {
				t.Error(err)
			}
			_, _ = w.Write(make([]byte, SmallBytes))
		}, []string{fmt.Sprintf("%d bytes", SmallBytes)}},
		{"one byte more", true, func(w http.ResponseWriter, r *http.Request) {
			if err := Prepare(r.Context(), SmallBytes+1); !errors.Is(err, ErrNoMemory) {
				t.Errorf("for more than needs no memory: %v", err)
			}
			_, _ = w.Write(make([]byte, SmallBytes+1))
		}, refused},
		{"everything after a refusal", true, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(200)
			_, first := w.Write(make([]byte, SmallBytes+1))
			_, second := io.WriteString(w, "text")
			_, third := w.(io.ReaderFrom).ReadFrom(strings.NewReader("text"))
			w.WriteHeader(200)
			for i, err := range []error{first, second, third, http.NewResponseController(w).Flush(), http.NewResponseController(w).SetWriteDeadline(time.Time{})} {
				if !errors.Is(err, ErrNoMemory) {
					t.Errorf("step %d after a refusal: %v", i, err)
				}
			}
		}, refused},
	} {
		for _, version := range []int{1, 2} {
			m := New(Options{MemoryBytes: MemoryBytesMin}).Memory
			if c.full {
				others := m.Account()
				others.Add(m.max)
				m.answers.used += m.max
			}
			client, request := &seen{header: http.Header{}}, httptest.NewRequest(http.MethodGet, "/", nil)
			request.ProtoMajor = version
			m.Serve(&http.Server{Handler: http.HandlerFunc(c.handle)}).Handler.ServeHTTP(client, request)
			if diff := cmp.Diff(c.want, client.log); diff != "" {
				t.Errorf("%s: -want +got:\n%s", c.name, diff)
			}
			// HTTP/2 has no such header: a connection has many requests.
			if closes, want := client.header.Get("Connection") == "close", version == 1 && slices.Equal(c.want, refused); closes != want {
				t.Errorf("%s: the connection of HTTP/%d ends: %v, want %v", c.name, version, closes, want)
			}
		}
	}
}

// TestServeKeepsTheContext checks that the server's own function for the context of a connection is still called.
func TestServeKeepsTheContext(t *testing.T) {
	type key struct{}
	s := New(Options{}).Memory.Serve(&http.Server{ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, key{}, "own")
	}})
	if got := s.ConnContext(t.Context(), nil).Value(key{}); got != "own" {
		t.Errorf("the context has %v", got)
	}
}
