package server

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// The members of a cluster may be the pods of a Kubernetes StatefulSet (--statefulset). Operators can change their
// number (spec.replicas) at any time. So a member reads it when it needs it: without data, to know which members to
// ask; and when it is stopped, to know whether its pod will come back, and whether the others can do without it.

const (
	// podsInterval is the time between two requests for the number of pods.
	podsInterval = time.Second
	// podsRefreshInterval is the time after which a member without data reads the number of pods again.
	podsRefreshInterval = 5 * time.Second
	// absenceMin is how long a pod that is scaled away has to be absent before others remove its member.
	absenceMin = 10 * time.Second
	// stopTimeout is how long a member that must stop tries to find out whether its pod is scaled away, and
	// leaveTimeout how long it tries to leave the cluster then.
	stopTimeout  = 5 * time.Second
	leaveTimeout = 30 * time.Second
)

// findPods sets --initial-cluster to the pods of the StatefulSet, if this member does not know its identity yet.
func (m *member) findPods(ctx context.Context) error {
	if m.cfg.StatefulSet == "" {
		return nil
	}
	if m.lock != nil {
		if unfinished, err := m.directory.IsUnfinished(); !unfinished {
			return err
		}
	}
	for loggedAt := (time.Time{}); ctx.Err() == nil; wait.Sleep(ctx, podsInterval) {
		p, err := admin.OwnAPI().Pods(ctx, m.cfg.StatefulSet)
		if err == nil && !p.Deleted {
			m.cfg.InitialCluster, m.leavingPods = nil, nil
			for ordinal := p.First; ordinal < p.End; ordinal++ {
				m.cfg.InitialCluster = append(m.cfg.InitialCluster, podMember(&m.cfg, ordinal))
			}
			for _, ordinal := range p.Leftover() {
				m.leavingPods = append(m.leavingPods, podMember(&m.cfg, ordinal))
			}
			return nil
		}
		if time.Since(loggedAt) > joinReminder {
			loggedAt = time.Now()
			m.log.Warn("this member has no data and waits: it cannot read its StatefulSet from the Kubernetes API", "statefulset", m.cfg.StatefulSet, "reason", err)
		}
	}
	return ctx.Err()
}

// podMember returns the member that runs in the pod of an ordinal. Its peer URLs are those of this one, with the name
// of the other pod.
func podMember(cfg *config.Config, ordinal int) config.Member {
	one := config.Member{Name: cfg.StatefulSet + "-" + strconv.Itoa(ordinal)}
	for _, url := range cfg.InitialAdvertisePeerURLs {
		one.PeerURLs = append(one.PeerURLs, strings.Replace(url, "://"+cfg.Name+".", "://"+one.Name+".", 1))
	}
	return one
}

// runPods removes members whose pods were scaled away, if this member is the leader. Most leave the cluster themselves.
// Those whose machine was lost, or that were killed first, would count as voters for ever.
func (m *member) runPods(core context.Context) error {
	for m.cfg.StatefulSet != "" && core.Err() == nil {
		wait.Sleep(core, podsInterval)
		absent := m.absentPods()
		if len(absent) == 0 || !m.replica.Status().Leads {
			continue
		}
		p, err := admin.OwnAPI().Pods(core, m.cfg.StatefulSet)
		for ordinal, id := range absent {
			if err != nil || !p.ShouldRemove(ordinal) {
				continue
			}
			if m.changeMembers(core, command.MemberChange{Action: command.RemoveMember, ID: id}) {
				m.log.Info("the StatefulSet was scaled down, and a pod is gone: its member is removed", "pod", podMember(&m.cfg, ordinal).Name)
			}
		}
		wait.Sleep(core, absenceMin)
	}
	return nil
}

// absentPods returns the members that have been disconnected for absenceMin, by the ordinals of their pods.
func (m *member) absentPods() map[int]uint64 {
	absent, members := make(map[int]uint64), membersOf(m.replica)
	for _, p := range m.transport.Status() {
		one, belongs := members.ByID(p.ID)
		if !belongs || p.Linked || p.Receiving || time.Since(p.Since) < absenceMin || len(one.PeerURLs) == 0 {
			continue
		}
		host := config.HostPort(one.PeerURLs[0])
		digits, _, _ := strings.Cut(strings.TrimPrefix(host, m.cfg.StatefulSet+"-"), ".")
		ordinal, err := strconv.Atoi(digits)
		if err == nil && slices.ContainsFunc(podMember(&m.cfg, ordinal).PeerURLs, func(url string) bool { return config.HostPort(url) == host }) {
			absent[ordinal] = one.ID
		}
	}
	return absent
}

// runDelayedStop calls stop after stopRequest is done. With --statefulset, it first waits until the others have a
// majority without this member: Kubernetes restarts the pods one by one, and does not check whether another one is
// down.
func (m *member) runDelayedStop(core, stopRequest context.Context, stop context.CancelFunc) error {
	select {
	case <-stopRequest.Done():
	case <-core.Done():
		return nil
	}
	for logged := false; m.isNeeded(core); wait.Sleep(core, podsInterval) {
		if !logged {
			logged = true
			m.log.Warn("this member was told to stop, and goes on until another pod is ready: without this one, the cluster has no majority", "statefulset", m.cfg.StatefulSet)
		}
	}
	stop()
	return nil
}

// podOrdinal returns the ordinal of the pod of this member. It returns false if there is no StatefulSet, or if the name
// of the member is not that of a pod.
func (m *member) podOrdinal() (ordinal int, known bool) {
	ordinal, err := strconv.Atoi(strings.TrimPrefix(m.cfg.Name, m.cfg.StatefulSet+"-"))
	return ordinal, err == nil && m.cfg.StatefulSet != ""
}

// isNeeded reports whether the cluster would lose its majority now if this member stopped, but not once the pods that
// are down are back. If the Kubernetes API does not answer, it returns false: the namespace may be in deletion.
func (m *member) isNeeded(core context.Context) bool {
	ordinal, known := m.podOrdinal()
	if !known || core.Err() != nil || !m.replica.Status().Serving {
		return false
	}
	p, err := admin.OwnAPI().Pods(core, m.cfg.StatefulSet)
	linked := 0
	for _, other := range m.transport.Status() {
		if other.Linked && other.Receiving {
			linked++
		}
	}
	return err == nil && p.Needs(ordinal, min(p.Ready-1, linked)) && !admin.OwnAPI().IsNamespaceDeleted(core)
}

// leave removes this member from the cluster if its pod is scaled away, and reports whether it has. It is called when
// the member must stop. The member makes the change itself, so no client needs the right to do it.
func (m *member) leave(core context.Context) bool {
	ordinal, known := m.podOrdinal()
	if !known || !m.isScaledAway(core, ordinal) {
		return false
	}
	m.log.Info("the StatefulSet was scaled down: this member leaves the cluster", "statefulset", m.cfg.StatefulSet)
	ctx, cancel := context.WithTimeout(core, leaveTimeout)
	defer cancel()
	for ctx.Err() == nil {
		result, err := m.clusterAdmin().ChangeMembers(ctx, command.Caller{}, []command.MemberChange{{Action: command.RemoveMember, ID: m.identity.MemberID}})
		if err == nil && (result.Code == state.OK || result.Code == state.MemberNotFound) {
			return true
		}
		wait.Sleep(ctx, podsInterval)
		// The others may refuse this member before the answer comes.
		if errors.Is(context.Cause(core), replica.ErrRemoved) {
			return true
		}
		m.log.Warn("this member cannot leave the cluster yet", "code", result.Code, "error", err)
	}
	m.log.Error("this member stops, but could not leave the cluster: remove it", "command", "okapi member remove "+m.cfg.Name)
	return false
}

// isScaledAway reports whether the StatefulSet is to lose the pod of this member and to keep others. If the Kubernetes
// API does not answer, it returns false.
func (m *member) isScaledAway(core context.Context, ordinal int) bool {
	ctx, cancel := context.WithTimeout(core, stopTimeout)
	defer cancel()
	for {
		p, err := admin.OwnAPI().Pods(ctx, m.cfg.StatefulSet)
		if err == nil {
			return p.ShouldRemove(ordinal)
		}
		if ctx.Err() != nil {
			m.log.Warn("this member stops and stays in the cluster: it cannot find out whether its StatefulSet was scaled down", "reason", err)
			return false
		}
		wait.Sleep(ctx, podsInterval)
	}
}
