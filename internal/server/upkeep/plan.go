package upkeep

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

const (
	// planInterval is the time between two attempts of a plan that is stuck. Other steps follow each other at once.
	planInterval = time.Second
	// planLogDelay is how long a plan may be stuck before the log says what it waits for.
	planLogDelay = 10 * time.Second
	// unlinkedMin is how long a member must have been disconnected before another one may take its address.
	unlinkedMin = 10 * time.Second
)

// planner changes the members to the list of servers that the operators have written into their files: see state.Plan.
// It does so while this member leads.
type planner struct {
	m      *Member
	plan   []command.Server // as logged
	since  time.Time        // the time of the last step
	logged string           // what the plan waits for, as logged
}

// runPlan makes one change after the other.
func (m *Member) runPlan(ctx context.Context) error {
	p := planner{m: m}
	ticker := time.NewTicker(planInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			for m.replica.Status().Leads && p.step(ctx) {
			}
		}
	}
}

// step makes the first change that the leader accepts. It returns false if there is none.
func (p *planner) step(ctx context.Context) bool {
	var plan []command.Server
	var changes []command.MemberChange
	var since uint64
	completed := false
	p.m.replica.Store().Read(func(v state.View) {
		plan, changes = v.Plan(), v.NextChanges()
		_, since, _ = v.MembersForChange(&command.Caller{})
		completed = v.MatchesServers(p.plan)
	})
	p.announce(plan, completed)
	stuck := ""
	for i := range changes {
		change := changes[i : i+1]
		if wait := p.m.addressInUse(&change[0]); wait != "" {
			stuck = cmp.Or(stuck, wait)
			continue
		}
		p.m.DrawIDs(change)
		limited, stop := context.WithTimeout(ctx, p.m.Config.RequestTimeout())
		result, err := p.m.replica.Propose(limited, command.Caller{}, &command.ChangeMembers{Changes: change, Since: since})
		stop()
		switch {
		case err != nil:
			return false // There may be another leader now, which continues.
		case result.Code == state.OK:
			p.since, p.logged = p.m.Clock.Now(), ""
			return true
		case stuck == "":
			stuck = p.m.waitsFor(&change[0], result.Code)
		}
	}
	if stuck != "" && stuck != p.logged && p.m.Clock.Now().Sub(p.since) >= planLogDelay {
		p.logged = stuck
		p.m.Log.Warn("the cluster cannot change to the servers in the files yet: it waits", "for", stuck)
	}
	return false
}

// announce logs a new plan, or the end of the last one. completed says that the members are those of the last plan.
func (p *planner) announce(plan []command.Server, completed bool) {
	if command.SameServers(plan, p.plan) {
		return
	}
	p.plan, p.since, p.logged = plan, p.m.Clock.Now(), ""
	switch {
	case len(plan) > 0:
	case completed:
		p.m.Log.Info("the cluster has changed to the servers in the files")
		return
	default:
		p.m.Log.Info("the cluster no longer changes to the servers in the files: someone has changed the members or the files")
		return
	}
	var servers []string
	for _, s := range plan {
		servers = append(servers, fmt.Sprintf("server.%d=%s (%v)", s.Number, strings.Join(s.PeerURLs, "|"), s.Role))
	}
	p.m.Log.Info("most servers have a new list of servers in their files: the cluster changes to that, step by step", "servers", strings.Join(servers, ", "))
}

// addressInUse returns what the plan waits for before it replaces a member by another one at the same address, as text
// for operators. It is empty if the plan need not wait. A member that still runs there, or did a moment ago, may be the
// same server: it has its data, and a new number in its files.
func (m *Member) addressInUse(c *command.MemberChange) string {
	replacement := uint64(0)
	m.replica.Store().Read(func(v state.View) { replacement = v.PlannedReplacement(c.ID) })
	away := slices.ContainsFunc(m.transport.Status(), func(p transport.PeerStatus) bool {
		return p.ID == c.ID && !p.Linked && !p.Receiving && time.Since(p.Since) > unlinkedMin
	})
	if c.Action != command.RemoveMember || replacement == 0 || away {
		return ""
	}
	return fmt.Sprintf("%s to stop, because server.%d is to start without data at its address; a server that has data keeps its number",
		m.replica.Names.Of(c.ID), replacement)
}

// waitsFor returns what a refused change waits for, as text for operators.
func (m *Member) waitsFor(c *command.MemberChange, code state.Code) string {
	name := m.replica.Names.Of(c.ID)
	switch code {
	case state.NotCaughtUp:
		return name + " to start and to catch up"
	case state.QuorumAtRisk:
		return "more voters to start: otherwise the change would cost the cluster its majority"
	default:
		return fmt.Sprintf("a change of %s, which the cluster refuses: %v", name, code)
	}
}
