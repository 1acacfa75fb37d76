package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/timeline"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// unsentPath asks a member for the records that it may not have sent yet.
const unsentPath = "timeline?since=3m"

// timelineHandlers serve the timeline. It is nil if there is no member.
type timelineHandlers struct {
	handlers
	timeline *timeline.Timeline
	status   func() api.Status
}

// read answers with the events and the load of all members. It needs no leader.
func (h timelineHandlers) read(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	if h.timeline == nil {
		answer(w, http.StatusNotImplemented, Problem{
			Code:  api.CodeNotOkapi,
			Error: "this server records no events: it is a ZooKeeper, an etcd, a backup or an older release of okapi",
		})
		return
	}
	var since, until time.Time
	query := r.URL.Query()
	for name, into := range map[string]*time.Time{"since": &since, "until": &until} {
		var err error
		if text := query.Get(name); text != "" {
			*into, err = api.ParseTime(text, time.Now().UTC())
		}
		if err != nil {
			answerBadRequest(w, fmt.Errorf("%s: %w", name, err))
			return
		}
	}
	if !until.IsZero() && until.Before(since) {
		answerBadRequest(w, errors.New("until is before since"))
		return
	}
	unreachable := h.refresh(r)
	out, _ := h.timeline.Read(timeline.Filter{Since: since, Until: until})
	if out.Unreachable = unreachable; query.Get("rates") == "false" {
		out.Rates = nil
	}
	if caller.Protocol == command.Etcd && caller.User == "" && h.status().Member.WaitsFor != "" {
		for i := range out.Events { // A member that is catching up may not know yet that authentication is on.
			out.Events[i].Details = nil
		}
	}
	h.redactEvents(out.Events, &caller)
	answer(w, http.StatusOK, out)
}

// refresh fetches the newest records of the other members. It returns the names of those that have not answered.
func (h timelineHandlers) refresh(r *http.Request) (unreachable []string) {
	if h.peers == nil {
		return nil
	}
	known := h.cluster.Describe()
	others := slices.DeleteFunc(known.Members, func(m api.Member) bool { return m.ID == known.AnsweredBy || m.Name == "" })
	for _, one := range Gather(r.Context(), r.URL, others, func(ctx context.Context, m api.Member) ([]byte, error) {
		got, err := h.peers.send(ctx, m.ID, peerRequest{method: http.MethodGet, path: unsentPath, caller: command.Caller{Protocol: command.Internal}})
		if err != nil {
			return nil, err
		}
		return got.Bytes(), got.err()
	}) {
		var records api.Timeline
		if len(one.Values) != 1 || json.Unmarshal(one.Values[0], &records) != nil {
			unreachable = append(unreachable, one.Name)
		}
		h.timeline.Merge(records)
	}
	slices.Sort(unreachable)
	return unreachable
}

// merge takes the records of SendTimeline. It accepts the unknown fields of a newer release.
func (h timelineHandlers) merge(w http.ResponseWriter, r *http.Request) {
	var records api.Timeline
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, peerAnswerBytesMax)).Decode(&records); err != nil {
		answerBadRequest(w, err)
		return
	}
	h.timeline.Merge(records)
}

// SendTimeline adds records to the timeline of another member.
func (p *Peers) SendTimeline(ctx context.Context, to api.ID, records api.Timeline) error {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	body, err := json.Marshal(records)
	if err != nil {
		return err
	}
	got, err := p.send(ctx, to, peerRequest{method: http.MethodPost, path: "timeline", body: body})
	if err != nil {
		return err
	}
	return got.err()
}
