package recorder

import (
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/health"
	"github.com/okapi-kv/okapi/internal/admin/timeline"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/server/audit"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// How many new sessions or leases in a minute make an event, of one client and of all.
const (
	stormOfClient = 50
	stormOfAll    = 500
)

// Clients records what the clients of a member do. Its methods do not block.
type Clients struct {
	Timeline *timeline.Timeline
	// Self is the id of the member, and Leads reports whether it leads.
	Self  uint64
	Leads func() bool
}

// NoteRequest records a large request, or else a slow one.
func (c Clients) NoteRequest(r telemetry.Request) {
	text, weight := "slow requests", int64(r.Took)
	if telemetry.IsLarge(r.Bytes, r.AnswerBytes) {
		text, weight = "large requests", int64(r.Bytes+r.AnswerBytes)
	}
	c.Timeline.Note(timeline.Case{Severity: api.Warning, Text: text, Subject: r.Client + " " + r.User, Weight: weight, Details: []string{
		"client", r.Client,
		"user", r.User,
		"request", r.Kind,
		"item", admin.ItemName(r.Protocol, r.Name),
		"size", health.Size(int64(r.Bytes + r.AnswerBytes)),
		"took", r.Took.Round(100 * time.Microsecond).String(),
	}})
}

// NoteCommand records an applied command, if it is notable. Only the member that has proposed it does so.
func (c Clients) NoteCommand(p state.Publication) {
	if p.Proposal == nil {
		return
	}
	caller, isDone := &p.Proposal.Caller, p.Result.Code == state.OK
	if expire, is := p.Proposal.Command.(*command.Expire); is && isDone && c.Leads() {
		c.Timeline.Note(timeline.Case{
			Severity: api.Note,
			Text:     "sessions or leases expired",
			Weight:   int64(len(p.Events)),
			Details:  []string{"id", strconv.FormatUint(uint64(expire.ID), 16)},
		})
	}
	if p.Proposal.ID.Member != c.Self || caller.Protocol == command.Internal && len(caller.Identities) == 0 { // A user of the socket has one.
		return
	}
	if p.Result.Code == state.NoSpace || p.Result.Code == state.QuotaExceeded {
		c.noteBy(caller, timeline.Case{Severity: api.Critical, Text: "writes were refused, because the quota is full"})
	}
	if !isDone {
		return
	}
	switch cmd := p.Proposal.Command.(type) {
	case *command.OpenSession, *command.LeaseGrant:
		c.noteBy(caller, timeline.Case{Severity: api.Warning, Text: "a client opened many sessions or leases", CountMin: stormOfClient})
		c.Timeline.Note(timeline.Case{Severity: api.Warning, Text: "all clients together opened many sessions or leases", CountMin: stormOfAll})
	case *command.Edit:
		c.noteEdit(caller, cmd)
	case *command.ChangeMembers, *command.Compact, *command.Forget, *command.Alarm, *command.SetAuth, *command.ChangeUser, *command.ChangeRole:
		for _, fields := range audit.Describe(caller.Protocol, cmd) {
			c.NoteOperation(caller, fields...)
		}
	}
}

// noteEdit records an edit by its shortest name, which is the top of a subtree. okapi log has the others.
func (c Clients) noteEdit(caller *command.Caller, edit *command.Edit) {
	if len(edit.Items) == 0 {
		return
	}
	text, top, bytes := "an operator changed data", &edit.Items[0], 0
	for i := range edit.Items {
		it := &edit.Items[i]
		if bytes += len(it.Data); it.Remove && !top.Remove || it.Remove == top.Remove && len(it.Name) < len(top.Name) {
			top = it
		}
	}
	if top.Remove {
		text = "an operator removed data"
	}
	name := api.Name{Key: top.Name}
	if top.Node {
		name = api.Name{Path: top.Name}
	}
	c.noteBy(caller, timeline.Case{
		Severity: api.Note,
		Text:     text,
		Weight:   int64(bytes + len(edit.Items)),
		Details:  []string{"item", name.String(), "size", health.Size(int64(bytes))},
	})
}

// NoteOperation records a change of the cluster. fields are those of the audit log, the operation first.
func (c Clients) NoteOperation(caller *command.Caller, fields ...string) {
	c.noteBy(caller, timeline.Case{
		Severity: api.Note,
		Text:     "an operator changed the cluster: " + fields[1],
		Subject:  strings.Join(fields, " "),
		Details:  fields[2:],
	})
}

// noteBy records a case with its caller.
func (c Clients) noteBy(caller *command.Caller, one timeline.Case) {
	client := caller.Remote
	for _, id := range caller.Identities {
		if id.Scheme == "ip" || caller.Protocol == command.Internal {
			client = id.ID
		}
	}
	one.Subject = telemetry.Short(client + " " + caller.User + " " + one.Subject)
	one.Details = append([]string{"client", client, "user", caller.User}, one.Details...)
	c.Timeline.Note(one)
}
