package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/parallel"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// gatherTimeout is how long another member may take for a small answer.
const gatherTimeout = 2 * time.Second

// leaderPoll is the time between two looks at who leads, while a request for the leader is under way.
const leaderPoll = 200 * time.Millisecond

// serveCluster registers the requests whose answer depends on the member. They take the parameter member.
func (d handlers) serveCluster(mux *http.ServeMux, o Options) {
	handle := func(name string, inside serve) { d.handle(mux, name, d.forwarding(inside)) }
	handle("GET members", d.list)
	handle("POST leader", d.transfer)
	handle("GET rates", ratesOf(o.Rates))
	handle("GET sessions", leaseHandlers{d, o.Leases}.sessions)
	d.handle(mux, "GET timeline", timelineHandlers{d, o.Timeline, o.Status}.read)
	if o.Status != nil {
		handle("GET status", statusOf(o.Status))
		handle("GET traffic", d.trafficOf(o.Traffic))
	}
	if o.Follower != nil {
		handle("GET follow", d.following)
		handle("POST follow", d.changeFollowing)
	}
}

// forwarding lets the parameter member choose who answers a request.
func (d handlers) forwarding(inside serve) serve {
	return func(w http.ResponseWriter, r *http.Request, caller command.Caller) {
		var to api.ID
		switch text := r.URL.Query().Get("member"); {
		case text == "" || d.peers == nil:
			inside(w, r, caller)
		case text == api.AllMembers && r.Method == http.MethodGet:
			answer(w, http.StatusOK, d.gather(r, caller, inside))
		case to.UnmarshalText([]byte(text)) != nil:
			answerBadRequest(w, errors.New("member: want the hexadecimal id of a member, or all for a GET"))
		case to == d.cluster.Describe().AnsweredBy:
			inside(w, r, caller)
		default:
			d.forward(w, r, caller, to)
		}
	}
}

// forward answers a request with the answer of another member.
func (d handlers) forward(w http.ResponseWriter, r *http.Request, caller command.Caller, to api.ID) {
	request := forwarded(r, caller)
	if r.Method != http.MethodGet && !decode(w, r, (*json.RawMessage)(&request.body)) {
		return
	}
	allowLongWork(w)
	ctx := r.Context()
	if r.Method == http.MethodGet {
		limited, cancel := context.WithTimeout(ctx, timeoutOf(r.URL))
		defer cancel()
		ctx = limited
	}
	got, err := d.send(ctx, to, request)
	switch {
	case err == nil:
		begin(w)
		w.Header().Set("Content-Type", got.header.Get("Content-Type"))
		w.WriteHeader(got.status)
		_, _ = got.WriteTo(w) // An error means that the client has gone.
	case r.Method == http.MethodGet || errors.As(err, new(notSentError)):
		// A load balancer would take 502 or 503 for a failure of this member.
		answer(w, http.StatusFailedDependency, Problem{Error: fmt.Sprintf("member %v does not answer: %v", to, err), Code: api.CodeUnreachable})
	default:
		answer(w, http.StatusFailedDependency, Problem{
			Error: fmt.Sprintf("member %v has not answered (%v). The change may or may not have happened: look before you try again", to, err),
			Code:  api.CodeUnknownOutcome,
		})
	}
}

// send is Peers.send. It gives up a request for the leader soon after another member leads: the former one may hang.
func (d handlers) send(ctx context.Context, to api.ID, request peerRequest) (*response, error) {
	if route, _, _ := strings.Cut(request.path, "?"); route != "follow" {
		return d.peers.send(ctx, to, request)
	}
	grace := gatherTimeout
	if request.method != http.MethodGet {
		grace = requestTimeout // A former leader that runs learns the outcome of its cutover.
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watching.Go(func() {
		for led := time.Now(); wait.Sleep(ctx, leaderPoll); {
			if leader := d.cluster.Describe().Leader; leader == to || leader == 0 {
				led = time.Now()
			} else if time.Since(led) > grace {
				cancel(errors.New("another member leads now"))
			}
		}
	})
	return d.peers.send(ctx, to, request)
}

func forwarded(r *http.Request, caller command.Caller) peerRequest {
	return peerRequest{method: r.Method, path: strings.TrimPrefix(r.URL.RequestURI(), "/okapi/v1/"), caller: caller}
}

// gather returns the answers of all members to a GET.
func (d handlers) gather(r *http.Request, caller command.Caller, inside serve) []api.MemberAnswer {
	known := d.cluster.Describe()
	if !slices.ContainsFunc(known.Members, func(m api.Member) bool { return m.ID == known.AnsweredBy }) {
		known.Members = append(known.Members, api.Member{ID: known.AnsweredBy}) // It is joining.
	}
	return Gather(r.Context(), r.URL, known.Members, func(ctx context.Context, m api.Member) (_ []byte, err error) {
		got := &response{status: http.StatusOK, header: http.Header{}}
		if m.ID == known.AnsweredBy {
			inside(got, r.WithContext(ctx), caller)
		} else if got, err = d.peers.send(ctx, m.ID, forwarded(r, caller)); err != nil {
			return nil, err
		}
		return got.Bytes(), got.err()
	})
}

// AskMember returns the body of one member's successful answer.
type AskMember func(ctx context.Context, m api.Member) ([]byte, error)

// Gather asks all members at the same time, within the time that a request needs.
func Gather(ctx context.Context, request *url.URL, members []api.Member, ask AskMember) []api.MemberAnswer {
	ctx, cancel := context.WithTimeout(ctx, timeoutOf(request))
	defer cancel()
	all := make([]api.MemberAnswer, len(members))
	parallel.Run(len(members), func(i int) {
		all[i] = api.MemberAnswer{ID: members[i].ID, Name: members[i].Name}
		body, err := ask(ctx, members[i])
		switch {
		case errors.Is(err, context.DeadlineExceeded):
			all[i].Error = "no answer in time"
		case err != nil:
			all[i].Error = err.Error()
		default:
			for line := range bytes.Lines(body) {
				all[i].Values = append(all[i].Values, line)
			}
		}
	})
	return all
}

// timeoutOf returns how long another member may take to answer a GET.
func timeoutOf(request *url.URL) time.Duration {
	switch path.Base(request.Path) {
	case "traffic":
		took, _ := trafficTimeOf(request) // The member reports an error.
		return took + gatherTimeout
	case "sessions":
		return requestTimeout / 2
	case "follow": // It may ask the followed servers.
		return 3 * requestTimeout
	}
	return gatherTimeout
}
