package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// ttl is that of the places in these tests.
const ttl = 8 * time.Second

// queue is a simulated cluster with the queue of one lock. answers are the answers of its members, by host. A member
// without any hangs.
type queue struct {
	answers map[string]func(*api.LockRequest) any
	// asked are the hosts, and the requests that they got.
	asked []string
	turns []api.LockRequest
}

// RoundTrip implements http.RoundTripper.
func (q *queue) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet { // The client looks for a server of another kind.
		return nil, errors.New("connection refused")
	}
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	var turn api.LockRequest
	if err := json.NewDecoder(r.Body).Decode(&turn); err != nil {
		return nil, err
	}
	q.asked, q.turns = append(q.asked, r.URL.Host), append(q.turns, turn)
	say := q.answers[r.URL.Host]
	if say == nil {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	said := say(&turn)
	if _, refused := said.(api.Problem); refused {
		w.WriteHeader(http.StatusConflict)
	}
	if err := json.NewEncoder(w).Encode(said); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// place takes a place in the queue, by a clock that begins now.
func (q *queue) place(endpoints string) *LockPlace {
	c := &Client{Settings: Settings{Endpoints: endpoints}, http: &http.Client{Transport: q}}
	start := time.Now()
	return c.Queue(api.LockRequest{Name: api.Name{Path: "/lock"}, TTLMS: ttl.Milliseconds()}, func() time.Duration { return time.Since(start) })
}

// position returns an answer.
func position(holds bool, members ...string) api.LockPosition {
	return api.LockPosition{Place: api.Contender{Holds: holds}, Members: members}
}

// TestSureFromSending: the TTL of a place runs from when its request was sent. From then on others may get the lock,
// however late the answer comes.
func TestSureFromSending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const late = time.Second
		q := queue{answers: map[string]func(*api.LockRequest) any{"a": func(*api.LockRequest) any { time.Sleep(late); return position(true) }}}
		p := q.place("http://a")
		if sure := p.KeptFor(); sure > 0 {
			t.Errorf("sure for %v before it has asked", sure)
		}
		for range 2 {
			if _, err := p.Next(t.Context()); err != nil {
				t.Fatal(err)
			}
			if sure := p.KeptFor(); sure != ttl-late {
				t.Errorf("sure for %v, %v after it was asked for; want %v", sure, late, ttl-late)
			}
			time.Sleep(ttl)
			if sure := p.KeptFor(); sure != -late {
				t.Errorf("%v later it is sure for %v, want %v", ttl, sure, -late)
			}
		}
	})
}

// TestPlaceAtOtherMembers: a place is kept through any member. One that hangs is left in time, and the one that has
// answered is asked first.
func TestPlaceAtOtherMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		well := func(*api.LockRequest) any { return position(false, "http://b", "http://c", "https://d") }
		q := queue{answers: map[string]func(*api.LockRequest) any{"b": well}}
		p := q.place("http://a,http://b")
		if changed, err := p.Next(t.Context()); err != nil || !changed && p.Position.Place.Holds {
			t.Fatalf("%v, %v", changed, err)
		}
		if sure := p.KeptFor(); sure != ttl {
			t.Errorf("sure for %v, want %v from when the member was asked that has answered", sure, ttl)
		}
		q.answers = map[string]func(*api.LockRequest) any{"c": well}
		if _, err := p.Next(t.Context()); err != nil {
			t.Fatal(err)
		}
		// The member d would get the password with another scheme.
		if want := []string{"a", "b", "b", "c"}; !cmp.Equal(q.asked, want) {
			t.Errorf("asked %v, want %v", q.asked, want)
		}
		if sure := p.KeptFor(); sure != ttl {
			t.Errorf("sure for %v after another member has answered, want %v", sure, ttl)
		}
		for i, want := range []int64{0, 0, (ttl / waitPart).Milliseconds(), 0} {
			if got := q.turns[i].WaitMS; got != want {
				t.Errorf("request %d lets the answer wait for %d ms, want %d: the place is to be kept first", i, got, want)
			}
		}
	})
}

// TestPlaceNews: Next reports a new holder of the lock, and a change of the client's own part. Each request has what
// the client knows already.
func TestPlaceNews(t *testing.T) {
	var now api.LockPosition
	q := queue{answers: map[string]func(*api.LockRequest) any{"a": func(*api.LockRequest) any { return now }}}
	p := q.place("http://a")
	for i, c := range []struct {
		first   string
		holds   bool
		changed bool
	}{{"/lock/1", false, true}, {"/lock/1", false, false}, {"/lock/2", false, true}, {"/lock/2", true, true}, {"/lock/2", true, false}} {
		now = position(c.holds)
		now.First.Name = api.Name{Path: c.first}
		known := p.request
		changed, err := p.Next(t.Context())
		if err != nil || changed != c.changed {
			t.Errorf("answer %d: changed %v, want %v (%v)", i, changed, c.changed, err)
		}
		if sent := q.turns[i]; sent.Begin != (i == 0) || sent.Holds != known.Holds || sent.First != known.First || sent.Owner != known.Owner {
			t.Errorf("request %d is %+v, and known was %+v", i, sent, known)
		}
	}
}

// TestLostPlace: a client that has lost its place gets an error, and takes the next place under a new name. When no
// member answers, only a client that has never had a place gives up.
func TestLostPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := any(position(true))
		q := queue{answers: map[string]func(*api.LockRequest) any{"a": func(*api.LockRequest) any { return answer }}}
		p := q.place("http://a")
		if _, err := p.Next(t.Context()); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*ttl)
		defer cancel()
		answer = api.Problem{Error: "no leader", Code: "timeout"}
		if _, err := p.Next(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("while there is no leader: %v, want that it goes on asking", err)
		}
		for i, turn := range q.turns[2:] {
			if turn.WaitMS != 0 {
				t.Errorf("request %d after an error lets the answer wait for %d ms: the place is to be kept first", i+1, turn.WaitMS)
			}
		}
		if n := len(q.turns); n < 199 || n > 203 {
			t.Errorf("it has asked %d times, want one request each hundredth of the TTL", n)
		}
		answer = api.Problem{Error: "it is gone", Code: api.CodeLost}
		if _, err := p.Next(t.Context()); !errors.Is(err, ErrLost) || !strings.Contains(err.Error(), "it is gone") {
			t.Errorf("a lost place: %v, want %v", err, ErrLost)
		}
		before := p.request
		p.Again()
		if p.request.Owner == before.Owner || p.request.Password == before.Password || !p.request.Begin || p.request.Holds || p.request.First != "" {
			t.Errorf("the next place is %+v, the one before was %+v", p.request, before)
		}
		answer = api.Problem{Error: "not yours", Code: "no-auth"}
		if _, err := p.Next(t.Context()); err == nil || err.Error() != "not yours" {
			t.Errorf("a lock that may not be had: %v", err)
		}
		answer = position(false)
		if err := p.Leave(t.Context()); err != nil || !q.turns[len(q.turns)-1].Leave {
			t.Errorf("it leaves by %+v: %v", q.turns[len(q.turns)-1], err)
		}
		if _, err := (&queue{}).place("http://a").Next(t.Context()); !errors.Is(err, ErrNoAnswer) {
			t.Errorf("no member answers the first time: %v, want %v", err, ErrNoAnswer)
		}
	})
}

// TestPlaceIsRefused: if a member refuses a request, no other member is asked. If it only cannot answer now, the others
// are.
func TestPlaceIsRefused(t *testing.T) {
	for code, want := range map[string][]string{"no-auth": {"a"}, "timeout": {"a", "b"}, "unknown-outcome": {"a", "b"}} {
		q := queue{answers: map[string]func(*api.LockRequest) any{
			"a": func(*api.LockRequest) any { return api.Problem{Error: "no", Code: code} },
			"b": func(*api.LockRequest) any { return position(true) },
		}}
		if _, err := q.place("http://a,http://b").Next(t.Context()); (err == nil) != (len(want) == 2) || !cmp.Equal(q.asked, want) {
			t.Errorf("%s: asked %v, want %v (%v)", code, q.asked, want, err)
		}
	}
}

// By default, okapi lock ends its command when two fifths of the TTL are left.
func TestHangingMemberLeavesHalfOfTheTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q queue
		p, left := q.place("http://a,http://b"), time.Duration(0)
		serve := func(r *api.LockRequest) any {
			left = p.KeptFor()
			time.Sleep(time.Duration(r.WaitMS) * time.Millisecond)
			return position(true)
		}
		for _, host := range []string{"a", "a", "b"} {
			q.answers = map[string]func(*api.LockRequest) any{host: serve}
			if _, err := p.Next(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if left < ttl/2 {
			t.Errorf("the next member is asked with %v of %v left", left, ttl)
		}
	})
}

func TestLeavePastAHangingMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := queue{answers: map[string]func(*api.LockRequest) any{"b": func(*api.LockRequest) any { return position(false) }}}
		p := q.place("http://a,http://b")
		p.request.TTLMS = time.Hour.Milliseconds()
		if err := p.Leave(t.Context()); err != nil {
			t.Errorf("asked %v: %v", q.asked, err)
		}
	})
}

func TestGivenEndpointsComeBeforeAdvertisedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holds := func(*api.LockRequest) any { return position(true, "http://x", "http://y") }
		refuses := func(*api.LockRequest) any { return api.Problem{Code: api.CodeTimeout, Error: "stopping"} }
		var q queue
		p := q.place("http://a,http://b")
		for _, up := range []string{"b", "a"} {
			q.answers = map[string]func(*api.LockRequest) any{"a": refuses, "b": refuses}
			q.answers[up] = holds
			if _, err := p.Next(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if diff := cmp.Diff([]string{"a", "b", "b", "a"}, q.asked); diff != "" {
			t.Errorf("-want +asked:\n%s", diff)
		}
	})
}
