package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// query has the parameters of a request about a znode, a key or a folder of keys.
type query struct {
	name api.Name
	text string // of the name, in the form of the state

	moment moment
	seq    uint64 // the sequence number of the moment; 0 before it is known and pinned
	// stop reports whether the answer has ended because its client does not read. If it is nil, the answer never ends
	// like that. See Data.PinView.
	stop func() bool

	subtree state.Subtree // the item, and with recursive=true what is below it

	scope  state.Scope
	prefix string // of the names to list
	limit  int
	values bool
	decode bool // see decodeItems
	brief  bool // only names and kinds
	want   Want
	// isPartial says that the roles of the caller allow only a part of the scope.
	isPartial bool
	// whole makes it an error if the roles hide the item itself. hidesTop says that they do.
	whole, hidesTop bool
}

// query reads the parameters of a request about the member's own items: see readQuery.
func (d handlers) query(w http.ResponseWriter, r *http.Request) (q query, ok bool) {
	return readQuery(w, r, d)
}

// readQuery reads the parameters of a request, and waits until there is everything that was acknowledged before. It
// returns false if it has answered the request with an error.
func readQuery(w http.ResponseWriter, r *http.Request, from itemReader) (q query, ok bool) {
	if err := q.read(r.URL.Query()); err != nil {
		answerBadRequest(w, err)
		return q, false
	}
	return q, from.caughtUp(w, r)
}

// ErrNoSource is an error of Data.ReadIndex while the cluster follows an etcd.
var ErrNoSource = errors.New("okapi cannot confirm that its copy of the followed etcd is current: see okapi follow status")

// notCurrent returns the problem for an error of Data.ReadIndex.
func notCurrent(err error) Problem {
	if errors.Is(err, ErrNoSource) {
		return Problem{Error: ErrNoSource.Error(), Code: api.CodeTimeout}
	}
	return Problem{Error: "there is no leader, or this member lags: see okapi status", Code: api.CodeTimeout}
}

// caughtUp implements itemReader.
func (d handlers) caughtUp(w http.ResponseWriter, r *http.Request) bool {
	if isStale(r) {
		return true
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	if err := d.data.ReadIndex(ctx); err != nil {
		answer(w, http.StatusServiceUnavailable, notCurrent(err))
		return false
	}
	if r.URL.Query().Get("sync") != "true" {
		return true
	}
	refused := d.awaitFollowed(ctx, command.Caller{}, "/")
	if refused != nil {
		answer(w, refused.status, refused.problem)
	}
	return refused == nil
}

// isStale reports whether a request wants what the member has, without a question to the leader.
func isStale(r *http.Request) bool { return r.URL.Query().Get("stale") == "true" }

// noLimit is larger than any number of items.
const noLimit = 1 << 62

func (q *query) read(values url.Values) (err error) {
	if q.name, err = api.ParseName(values.Get("name")); err != nil {
		return err
	}
	q.text, q.limit, q.values = q.name.Path+q.name.Key, noLimit, values.Get("values") != "false"
	q.brief, q.decode = values.Get("brief") == "true", values.Get("decode") == "true"
	q.whole = values.Get("whole") == "true"
	q.subtree = state.Subtree{Name: q.text, Node: q.name.Node(), Deep: values.Get("recursive") == "true"}
	q.scope = state.Scope{Node: q.name.Node(), Below: q.text, Self: values.Get("self") == "true"}
	for _, n := range []struct {
		name string
		into *int
	}{{"depth", &q.scope.Depth}, {"limit", &q.limit}} {
		if text := values.Get(n.name); text != "" {
			if *n.into, err = strconv.Atoi(text); err != nil || *n.into < 1 {
				return fmt.Errorf("%s %q: want a number above 0", n.name, text)
			}
		}
	}
	if q.moment, err = readMoment(values); err != nil {
		return err
	}
	if text := values.Get("after"); text != "" {
		after, err := api.ParseName(text)
		if err != nil || after.Node() != q.name.Node() {
			return fmt.Errorf("after %q: want a name that is below %v", text, q.name)
		}
		q.scope.From = q.scope.NextFrom(after.Path + after.Key)
	}
	if text := values.Get("prefix"); text != "" {
		q.prefix = strings.TrimPrefix(text, "key:") // A name that is being typed may be incomplete.
		q.scope.From = max(q.scope.From, q.prefix)
	}
	return nil
}

// browse returns a browser that shows the moment of the query.
func (q *query) browse(v state.View, caller *command.Caller) (state.Browser, state.Code) {
	b := state.Browse(v, caller)
	if q.seq > 0 {
		return q.moment.of(b).At(q.seq), state.OK
	}
	return q.moment.browse(b, q.name.Node())
}
