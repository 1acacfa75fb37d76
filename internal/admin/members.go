package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

func (d handlers) list(w http.ResponseWriter, _ *http.Request, _ command.Caller) {
	out := d.cluster.Describe()
	out.Forwards = d.peers != nil || d.servesPeers
	answer(w, http.StatusOK, out)
}

func (d handlers) change(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	var c api.MemberChanges
	if !decode(w, r, &c) {
		return
	}
	changes, err := translate(c.Changes)
	if err != nil {
		answerBadRequest(w, err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	result, err := d.cluster.ChangeMembers(ctx, caller, changes)
	if err != nil {
		answer(w, http.StatusServiceUnavailable, changeWithoutResult(err))
		return
	}
	if result.Code != state.OK {
		answer(w, http.StatusConflict, refusedChange(result))
		return
	}
	answer(w, http.StatusOK, d.cluster.Describe())
}

func (d handlers) transfer(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	var t api.Transfer
	if !decode(w, r, &t) {
		return
	}
	if !d.requireLeader(w) {
		return
	}
	if problem := cannotLead(d.cluster.Describe(), t.To); problem != "" { // Without a target, any member could become the leader.
		answerBadRequest(w, errors.New(problem))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	err := d.cluster.MoveLeader(ctx, uint64(t.To))
	d.audit(caller, err, "operation", "moveLeader", "member", fmt.Sprintf("%x", uint64(t.To)))
	if err != nil {
		answer(w, http.StatusServiceUnavailable, Problem{
			Error: fmt.Sprintf("member %x has not taken the leadership: it cannot be reached or has not caught up (%v)", uint64(t.To), err),
			Code:  api.CodeTimeout,
		})
		return
	}
	answer(w, http.StatusOK, d.cluster.Describe())
}

// translate converts a request to changes of members.
func translate(changes []api.MemberChange) ([]command.MemberChange, error) {
	if len(changes) == 0 {
		return nil, fmt.Errorf("the request has no changes")
	}
	var out []command.MemberChange
	for _, c := range changes {
		action, known := map[string]command.MemberAction{
			"add": command.AddMember, "remove": command.RemoveMember, "role": command.SetRole, "urls": command.SetPeerURLs,
		}[c.Action]
		if !known {
			return nil, fmt.Errorf("action %q: want add, remove, role or urls", telemetry.Short(c.Action))
		}
		one := command.MemberChange{Action: action, ID: uint64(c.ID)}
		if action == command.AddMember || action == command.SetRole {
			if one.Role, known = roles()[c.Role]; !known {
				return nil, fmt.Errorf("role %q: want voter, learner or observer", telemetry.Short(c.Role))
			}
		}
		if action == command.AddMember || action == command.SetPeerURLs {
			urls, err := netaddr.ParseURLs(strings.Join(c.PeerURLs, ","))
			if err != nil {
				return nil, fmt.Errorf("peer URLs: %w", err)
			}
			one.PeerURLs = urls
		}
		out = append(out, one)
	}
	return out, nil
}

// roles returns the roles by name.
func roles() map[string]command.Role {
	return map[string]command.Role{
		command.Voter.String(): command.Voter, command.Learner.String(): command.Learner, command.Observer.String(): command.Observer,
	}
}
