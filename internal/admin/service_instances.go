package admin

import (
	"context"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

const (
	// staleElections is for how many election timeouts a member may be without contact to a quorum before its lists are
	// stale. A list waits for the leader at most that long. A change of leader takes less.
	staleElections = 3
	// streamPoll is how often a stream looks for changes. With subscriptions, each write would wake each stream.
	streamPoll = 250 * time.Millisecond
	// streamPauseMin is the shortest time between two lists of a stream. The changes in that time are collected.
	streamPauseMin = time.Second
	// staleRepeat is how often a stream repeats a stale list with its new age.
	staleRepeat = 30 * time.Second
)

// instances answers with the instances of all services with one name: once, or as a stream of whole lists.
func (h leaseHandlers) instances(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	if h.sinceConfirmed == nil && !h.caughtUp(w, r) {
		return
	}
	confirmed := h.sinceConfirmed == nil || h.tryCatchUp(r)
	allowLongWork(w)
	s := instanceStream{handlers: h.handlers, name: r.PathValue("name"), caller: &caller}
	if acceptsEvents(r) || r.URL.Query().Get("watch") == "true" {
		s.serve(w, r)
		return
	}
	index, err := h.catalog.current(r.Context())
	if err != nil {
		return // The client has gone.
	}
	list := s.list(index)
	if !confirmed {
		list.Stale, list.AgeMS = true, h.sinceConfirmed().Milliseconds()
	}
	answer(w, http.StatusOK, list)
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

// instanceStream makes the lists of one request.
type instanceStream struct {
	handlers
	name   string
	caller *command.Caller

	// entries and users are those from which the last list was made.
	entries *serviceEntries
	users   *state.Auth
	// sent is the last list that was sent, without its age; nil before the first.
	sent   *api.InstanceList
	sentAt time.Time
}

// serve sends a list, and another one when it has changed. Nothing is queued, so a slow client gets fewer lists.
func (s *instanceStream) serve(w http.ResponseWriter, r *http.Request) {
	out := newWatchAnswer(w, r)
	defer out.close()
	for {
		index, err := s.catalog.current(r.Context())
		if err != nil {
			return
		}
		users, code := s.login()
		if code != state.OK {
			out.fail(http.StatusUnauthorized, Problem{Error: "the login is not valid any more: log in again", Code: api.CodeUnauthenticated})
			return
		}
		pause, began := streamPoll, time.Now()
		if list, due := s.next(index, users); due {
			if !out.sendValue(0, list) {
				return
			}
			out.flush()
			pause = streamPauseMin
		}
		select {
		case <-time.After(max(pause, min(pauseFactor*time.Since(began), staleRepeat))):
		case <-s.draining:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// login returns the current users, and whether the caller is still logged in.
func (s *instanceStream) login() (users *state.Auth, code state.Code) {
	s.data.Read(func(v state.View) { users, code = v.Auth(), v.IsLoggedIn(s.caller) })
	return users, code
}

// next returns the list of an index, and whether it must be sent.
func (s *instanceStream) next(index *serviceIndex, users *state.Auth) (list api.InstanceList, due bool) {
	if due = s.sent == nil; due || index.byService[s.name] != s.entries || users != s.users {
		s.entries, s.users, list = index.byService[s.name], users, s.list(index)
		due = due || !reflect.DeepEqual(list.Instances, s.sent.Instances) // The caller may not see what has changed.
	} else {
		list = *s.sent
	}
	list.Stale = s.isCutOff()
	if !due && list.Stale == s.sent.Stale && (!list.Stale || time.Since(s.sentAt) < staleRepeat) {
		return list, false
	}
	s.sent, s.sentAt = new(list), time.Now()
	if list.Stale {
		list.AgeMS = s.sinceConfirmed().Milliseconds()
	}
	return list, true
}

func (s *instanceStream) list(index *serviceIndex) api.InstanceList {
	all := index.byService[s.name].instances(memberItems{s.data, s.caller})
	partial := len(index.partial) > 0 && (len(all) == 0 || slices.ContainsFunc(all, func(in api.Instance) bool { return isWithinAny(in.Name, index.partial) }))
	return api.InstanceList{Name: s.name, DNSLabel: services.DNSLabel(s.name), Instances: all, Partial: partial}
}
