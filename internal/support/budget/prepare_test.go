package budget

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/fair"
)

// TestPrepare: a handler that calls Prepare has memory and a turn until it writes or returns. If there is no memory for
// the answer, it gets the error before it has made the answer.
func TestPrepare(t *testing.T) {
	const answerBytes = 1 << 20
	for _, c := range []struct {
		name   string
		before func(m *Memory) (ctx context.Context)
		writes bool
		want   error
	}{
		{"it writes", func(*Memory) context.Context { return t.Context() }, true, nil},
		{"it writes nothing", func(*Memory) context.Context { return t.Context() }, false, nil},
		{"there is no memory", func(m *Memory) context.Context {
			others := m.Account()
			others.Add(m.max)
			m.answers.used += m.max
			return t.Context()
		}, false, ErrNoMemory},
		{"its client goes while it waits for a turn", func(m *Memory) context.Context {
			for range turnsMax() {
				m.BeginLarge(fair.Flow{})
			}
			gone, leave := context.WithCancel(t.Context())
			leave()
			return gone
		}, false, context.Canceled},
	} {
		m, before := New(Options{MemoryBytes: MemoryBytesMin}).Memory, int64(0)
		var turns int
		h := m.Serve(&http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := Prepare(r.Context(), answerBytes); !errors.Is(err, c.want) {
				t.Errorf("%s: %v, want %v", c.name, err, c.want)
			}
			if c.want == nil && (m.Used() < answerBytes || turnsTaken(m) != 1) {
				t.Errorf("%s: it has %d bytes and %d turns", c.name, m.Used(), turnsTaken(m))
			}
			if used := m.Used(); c.want == nil && (Prepare(r.Context(), 2*answerBytes) != nil || m.Used() != used || turnsTaken(m) != 1) {
				t.Errorf("%s: after a second call it has %d bytes and %d turns, want %d and 1", c.name, m.Used(), turnsTaken(m), used)
			}
			if c.want != nil && m.Used() != before {
				t.Errorf("%s: it keeps %d bytes", c.name, m.Used()-before)
			}
			if c.writes {
				_, _ = io.WriteString(w, "less than that") // The recorder accepts it.
				if m.Used() != 0 || turnsTaken(m) != 0 {
					t.Errorf("%s: after that it has %d bytes and %d turns", c.name, m.Used(), turnsTaken(m))
				}
				if err := Prepare(r.Context(), answerBytes); err != nil || m.Used() < answerBytes || turnsTaken(m) != 1 {
					t.Errorf("%s: for the next part it has %d bytes and %d turns: %v", c.name, m.Used(), turnsTaken(m), err)
				}
			}
		})}).Handler
		ctx := c.before(m)
		before, turns = m.Used(), turnsTaken(m)
		answer := httptest.NewRecorder()
		h.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/", nil).WithContext(ctx))
		if m.Used() != before || turnsTaken(m) != turns {
			t.Errorf("%s: in the end it has %d bytes and %d turns", c.name, m.Used()-before, turnsTaken(m)-turns)
		}
		if closes := answer.Header().Get("Connection") == "close"; closes != (c.want == ErrNoMemory) {
			t.Errorf("%s: the connection ends: %v", c.name, closes)
		}
	}
}

// TestWhoHasReadIsServed: while silent clients use their half of the memory, a client that has read large answers gets
// another one. A new client is refused.
func TestWhoHasReadIsServed(t *testing.T) {
	const answerBytes = 3 << 20
	m := New(Options{MemoryBytes: MemoryBytesMin}).Memory
	s := httptest.NewUnstartedServer(nil)
	s.Config = m.Serve(&http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, answerBytes)) // The client notices the missing end.
	})})
	s.Start()
	defer s.Close()
	get := func(client *http.Client) int {
		answer, err := client.Get(s.URL)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = answer.Body.Close() }()
		if _, err := io.Copy(io.Discard, answer.Body); err != nil {
			t.Fatal(err)
		}
		return answer.StatusCode
	}
	reader, other := &http.Client{Transport: &http.Transport{}}, &http.Client{Transport: &http.Transport{}}
	defer reader.CloseIdleConnections()
	defer other.CloseIdleConnections()
	for range hasReadBytes/answerBytes + 1 {
		get(reader)
	}
	silent := m.Account()
	silent.Add(m.max / 2)
	m.answers.used += m.max / 2
	if first, again := get(other), get(reader); first != http.StatusServiceUnavailable || again != http.StatusOK {
		t.Errorf("a new client gets %d, and one that has read much %d", first, again)
	}
}

// TestFloodAtAnyPort: only the port that is flooded loses connections. A port also has its own limit. When it is
// reached, each new connection closes an old one.
func TestFloodAtAnyPort(t *testing.T) {
	for flooded := range 2 {
		c, quiet := New(Options{Connections: connectionsMin}).Connections, &closer{}
		ports := []*Port{c.Port(1), c.Port(1)}
		ports[1-flooded].Enter(quiet)
		for range 2 * connectionsMin {
			ports[flooded].Enter(&closer{})
		}
		if quiet.closed {
			t.Errorf("a flood at port %d closes the connection at the other one", flooded)
		}
	}
	p, first := New(Options{}).Connections.Port(1), [3]closer{}
	for i := range pendingMax + 1 {
		if i < len(first) {
			p.Enter(&first[i])
		} else {
			p.Enter(&closer{})
		}
	}
	if !first[0].closed || first[1].closed {
		t.Errorf("after %d silent connections, the first ones are closed: %v", pendingMax+1, first)
	}
}

// TestReleasesAreTold: the number of releases changes each time when memory is given back.
func TestReleasesAreTold(t *testing.T) {
	m := New(Options{}).Memory
	a := m.Account()
	for range 2 {
		before := m.Releases()
		if a.Add(1 << 20); m.Releases() != before {
			t.Error("memory that is taken counts as given back")
		}
		if a.Add(-1 << 20); m.Releases() == before {
			t.Error("nobody learns of memory that was given back")
		}
	}
}

// TestFitsShare: memory that a client holds as long as it likes is at most half of the free memory, but always a
// little.
func TestFitsShare(t *testing.T) {
	m := New(Options{MemoryBytes: MemoryBytesMin}).Memory
	a, others := m.CallAccount(), m.CallAccount()
	if !a.FitsShare(m.max/2) || a.FitsShare(m.max/2+1) {
		t.Errorf("of %d free bytes, %v for half and %v for more", m.max, a.FitsShare(m.max/2), a.FitsShare(m.max/2+1))
	}
	if others.Add(m.max); !a.FitsShare(SmallBytes) || a.FitsShare(SmallBytes+1) {
		t.Errorf("with nothing free, %v for a little and %v for more", a.FitsShare(SmallBytes), a.FitsShare(SmallBytes+1))
	}
}

func turnsTaken(m *Memory) int {
	taken := int(turnsMax())
	for ; m.free.TryAcquire(fair.TurnCost); taken-- {
		defer m.EndLarge()
	}
	return taken
}
