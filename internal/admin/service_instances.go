package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/catalog"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

const (
	// staleElections is for how many election timeouts a member may be without contact to a quorum before its lists are
	// stale. A list waits for the leader at most that long. A change of leader takes less.
	staleElections = 3
	// A stream pauses after each list, and the changes in that time are collected. The pause is pausePerByte for each
	// byte of the list, within these limits.
	streamPauseMin = 100 * time.Millisecond
	streamPauseMax = time.Second
	pausePerByte   = time.Microsecond
	// staleRepeat is how often a stream repeats a stale list with its new age.
	staleRepeat = 30 * time.Second
)

// StaleAfter returns how long a member may be without a quorum before its lists of instances are stale.
func StaleAfter(electionTimeout time.Duration) time.Duration {
	return staleElections * max(electionTimeout, time.Second)
}

// instances answers with the instances of a service: once, or as a stream of whole lists.
func (h leaseHandlers) instances(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	root, err := api.ParseName(r.URL.Query().Get("root"))
	if err != nil && r.URL.Query().Has("root") {
		answerBadRequest(w, fmt.Errorf("root: %w", err))
		return
	}
	if h.sinceConfirmed == nil && !h.caughtUp(w, r) {
		return
	}
	q, confirmed := catalog.Named(r.PathValue("name"), root), h.sinceConfirmed == nil || h.tryCatchUp(r)
	if acceptsEvents(r) || r.URL.Query().Get("watch") == "true" {
		h.streamInstances(w, r, q, &caller)
		return
	}
	out := newLines(w)
	out.contentType = "application/json"
	if list, err := h.listInstances(q, &caller); !out.failForeign(err) {
		out.send(h.wireList(list, !confirmed))
	}
}

// tryCatchUp is caughtUp for a request that goes on without a leader. It returns false if the list is stale.
func (d handlers) tryCatchUp(r *http.Request) bool {
	if cutOff := d.isCutOff(); cutOff || isStale(r) {
		return !cutOff
	}
	ctx, cancel := context.WithTimeout(r.Context(), d.staleAfter)
	defer cancel()
	return d.data.ReadIndex(ctx) == nil
}

func (d handlers) isCutOff() bool {
	return d.sinceConfirmed != nil && d.sinceConfirmed() > d.staleAfter
}

// streamInstances sends a list, and another one when it has changed. Nothing is queued: a slow client gets fewer lists.
// A stream that has begun is silent during a copy.
func (d handlers) streamInstances(w http.ResponseWriter, r *http.Request, q catalog.Query, caller *command.Caller) {
	out := newWatchAnswer(w, r)
	defer out.close()
	changed, stop := d.catalog.Watch(q)
	defer stop()
	var sent []byte
	var repeat <-chan time.Time // nil unless the last list was stale
	for hasBegun := false; ; hasBegun = true {
		list, err := d.listInstances(q, caller)
		switch isStale := d.isCutOff(); {
		case hasBegun && errors.Is(err, ErrIncomplete):
		case err != nil:
			refused := foreignProblem(err)
			out.fail(refused.status, refused.problem)
			return
		case !bytes.Equal(list.JSON(), sent) || isStale != (repeat != nil): // The caller may not see what has changed.
			if !out.sendValue(0, d.wireList(list, isStale)) {
				return
			}
			out.flush()
			if sent, repeat = list.JSON(), nil; isStale {
				repeat = time.After(staleRepeat)
			}
		}
		wait.Sleep(r.Context(), min(max(time.Duration(len(sent))*pausePerByte, streamPauseMin), streamPauseMax))
		select {
		case <-changed:
		case <-repeat:
			sent = nil
		case <-d.draining:
			return
		case <-r.Context().Done():
			return
		}
	}
}

func (d handlers) listInstances(q catalog.Query, caller *command.Caller) (*catalog.List, error) {
	switch list, code := d.catalog.List(q, caller); {
	case code == state.Incomplete:
		return nil, ErrIncomplete
	case code != state.OK:
		return nil, Refuse(http.StatusUnauthorized, api.CodeUnauthenticated, "the login is not valid any more: log in again")
	case list.IsAmbiguous:
		return nil, refuse(api.CodeAmbiguous,
			"%d roots have a service %q, such as %s and %s: choose one with the parameter root, or set --service-roots",
			len(list.OtherRoots), list.Name, list.OtherRoots[0], list.OtherRoots[1])
	default:
		return list, nil
	}
}

// wireList returns what lines.send needs for a list.
func (d handlers) wireList(list *catalog.List, isStale bool) any {
	if !isStale {
		return encodedLine(list.JSON())
	}
	aged := list.InstanceList
	aged.Stale, aged.AgeMS = true, d.sinceConfirmed().Milliseconds()
	return aged
}
