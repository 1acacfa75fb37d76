package upkeep

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/server/pods"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

const (
	// absenceMin is how long a pod that is scaled away has to be absent before others remove its member.
	absenceMin = 10 * time.Second
	// stopTimeout is how long a member that must stop tries to find out whether its pod is scaled away, and
	// leaveTimeout how long it tries to leave the cluster then.
	stopTimeout  = 5 * time.Second
	leaveTimeout = 30 * time.Second
)

// runPods removes members whose pods were scaled away, if this member is the leader. Most leave the cluster themselves.
// Those whose machine was lost, or that were killed first, would count as voters for ever.
func (m *Member) runPods(core context.Context) error {
	for m.Config.StatefulSet != "" && core.Err() == nil {
		wait.Sleep(core, pods.PollInterval)
		absent := m.absentPods()
		if len(absent) == 0 || !m.replica.Status().Leads {
			continue
		}
		p, err := pods.OwnAPI().Pods(core, m.Config.StatefulSet)
		for ordinal, id := range absent {
			if err != nil || !p.ShouldRemove(ordinal) {
				continue
			}
			if m.tryChanges(core, command.MemberChange{Action: command.RemoveMember, ID: id}) {
				m.Log.Info("the StatefulSet was scaled down, and a pod is gone: its member is removed", "pod", pods.Member(&m.Config, ordinal).Name)
			}
		}
		wait.Sleep(core, absenceMin)
	}
	return nil
}

// absentPods returns the members that have been disconnected for absenceMin, by the ordinals of their pods.
func (m *Member) absentPods() map[int]uint64 {
	absent, members := make(map[int]uint64), m.replica.Members()
	for _, p := range m.transport.Status() {
		one, belongs := members.ByID(p.ID)
		if !belongs || p.Linked || p.Receiving || time.Since(p.Since) < absenceMin || len(one.PeerURLs) == 0 {
			continue
		}
		host := config.HostPort(one.PeerURLs[0])
		digits, _, _ := strings.Cut(strings.TrimPrefix(host, m.Config.StatefulSet+"-"), ".")
		ordinal, err := strconv.Atoi(digits)
		if err == nil && slices.ContainsFunc(pods.Member(&m.Config, ordinal).PeerURLs, func(url string) bool { return config.HostPort(url) == host }) {
			absent[ordinal] = one.ID
		}
	}
	return absent
}

// RunDelayedStop calls stop after stopRequest is done. With --statefulset, it first waits until the others have a
// majority without this member: Kubernetes restarts the pods one by one, and does not check whether another one is
// down.
func (m *Member) RunDelayedStop(core, stopRequest context.Context, stop context.CancelFunc) error {
	select {
	case <-stopRequest.Done():
	case <-core.Done():
		return nil
	}
	for logged := false; m.isNeeded(core); wait.Sleep(core, pods.PollInterval) {
		if !logged {
			logged = true
			m.Log.Warn("this member was told to stop, and goes on until another pod is ready: without this one, the cluster has no majority",
				"statefulset", m.Config.StatefulSet)
		}
	}
	stop()
	return nil
}

// podOrdinal returns the ordinal of the pod of this member. It returns false if there is no StatefulSet, or if the name
// of the member is not that of a pod.
func (m *Member) podOrdinal() (ordinal int, known bool) {
	ordinal, err := strconv.Atoi(strings.TrimPrefix(m.Config.Name, m.Config.StatefulSet+"-"))
	return ordinal, err == nil && m.Config.StatefulSet != ""
}

// isNeeded reports whether the cluster would lose its majority now if this member stopped, but not once the pods that
// are down are back. If the Kubernetes API does not answer, it returns false: the namespace may be in deletion.
func (m *Member) isNeeded(core context.Context) bool {
	ordinal, known := m.podOrdinal()
	if !known || core.Err() != nil || !m.replica.Status().Serving {
		return false
	}
	p, err := pods.OwnAPI().Pods(core, m.Config.StatefulSet)
	linked := 0
	for _, other := range m.transport.Status() {
		if other.Linked && other.Receiving {
			linked++
		}
	}
	return err == nil && p.Needs(ordinal, min(p.Ready-1, linked)) && !pods.OwnAPI().IsNamespaceDeleted(core)
}

// Leave removes this member from the cluster if its pod is scaled away, and reports whether it has. It is called when
// the member must stop. The member makes the change itself, so no client needs the right to do it.
func (m *Member) Leave(core context.Context) bool {
	ordinal, known := m.podOrdinal()
	if !known || !m.isScaledAway(core, ordinal) {
		return false
	}
	m.Log.Info("the StatefulSet was scaled down: this member leaves the cluster", "statefulset", m.Config.StatefulSet)
	ctx, cancel := context.WithTimeout(core, leaveTimeout)
	defer cancel()
	for ctx.Err() == nil {
		result, err := m.ChangeMembers(ctx, command.Caller{}, []command.MemberChange{{Action: command.RemoveMember, ID: m.Identity.MemberID}})
		if err == nil && (result.Code == state.OK || result.Code == state.MemberNotFound) {
			return true
		}
		wait.Sleep(ctx, pods.PollInterval)
		// The others may refuse this member before the answer comes.
		if errors.Is(context.Cause(core), replica.ErrRemoved) {
			return true
		}
		m.Log.Warn("this member cannot leave the cluster yet", "code", result.Code, "error", err)
	}
	m.Log.Error("this member stops, but could not leave the cluster: remove it", "command", "okapi member remove "+m.Config.Name)
	return false
}

// isScaledAway reports whether the StatefulSet is to lose the pod of this member and to keep others. If the Kubernetes
// API does not answer, it returns false.
func (m *Member) isScaledAway(core context.Context, ordinal int) bool {
	ctx, cancel := context.WithTimeout(core, stopTimeout)
	defer cancel()
	for {
		p, err := pods.OwnAPI().Pods(ctx, m.Config.StatefulSet)
		if err == nil {
			return p.ShouldRemove(ordinal)
		}
		if ctx.Err() != nil {
			m.Log.Warn("this member stops and stays in the cluster: it cannot find out whether its StatefulSet was scaled down", "reason", err)
			return false
		}
		wait.Sleep(ctx, pods.PollInterval)
	}
}
