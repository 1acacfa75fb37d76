package robustness

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// newFlagsHour returns an hour of a cluster whose members are started with flags. They begin with the released program.
func newFlagsHour(t *testing.T, released string, seed uint64) *hour {
	t.Helper()
	t.Logf("seed %d: okapi serve", seed)
	cluster := harness.NewCluster(t, tools, 3, "--tree-history", "1h", "--quota-backend-bytes", "1073741824", "--log-level", "info")
	for _, m := range cluster.Members {
		m.Program = released
	}
	h := newHour(t, cluster, seed)
	h.released, h.quota, h.acts = released, 1<<30, h.edits()
	return h
}

// old returns a member that still runs the released program, or nil.
func (h *hour) old() *harness.Member {
	for _, m := range h.serving {
		if m.Program == h.released {
			return m
		}
	}
	return nil
}

// edits returns the acts for a cluster whose members are started with flags.
func (h *hour) edits() []act {
	upgraded := func() bool { return h.old() == nil }
	sized := func(least, most int) func() bool {
		return func() bool { return upgraded() && len(h.serving) >= least && len(h.serving) <= most }
	}
	return []act{
		{6, func() bool { return !upgraded() }, h.upgrade},
		{1, func() bool { return true }, h.kill},
		{4, upgraded, h.edit},
		{2, upgraded, h.rename},
		{2, upgraded, h.move},
		{1, upgraded, h.raiseQuota},
		{1, upgraded, h.changeHistory},
		{1, upgraded, h.backup},
		{1, upgraded, h.moveLeader},
		{3, sized(3, 4), h.grow},
		{3, sized(4, 5), h.shrink},
		{2, sized(3, 5), h.replaceLost},
		{2, sized(4, 5), h.demoteAndPromote},
	}
}

func (h *hour) upgrade() {
	m := h.old()
	h.restart(m, " with the new program", func() { m.Program, h.upgraded[m] = tools.Okapi, len(harness.Log(m)) })
}

// edit restarts a member with other values of the flags that are only for new clusters.
func (h *hour) edit() {
	m := h.any()
	list := func(members ...string) string { return strings.Join(members, ",") }
	self, ghost := m.Name+"=http://"+m.Peer, "ghost=http://"+harness.FreeAddress(h.t)
	edits := []struct {
		why  string
		flag string
		to   string
	}{
		{" with --initial-cluster that names it alone", "--initial-cluster", self},
		{" with --initial-cluster that names somebody who does not exist", "--initial-cluster", list(self, ghost)},
		{" with --initial-cluster under other names", "--initial-cluster", list("a=http://"+m.Peer, "b=http://"+h.any().Peer)},
		{" with --initial-cluster that does not name it", "--initial-cluster", ghost},
		{" without --initial-cluster", "--initial-cluster", ""},
		{" with another token", "--initial-cluster-token", fmt.Sprint("token", h.random.Uint32())},
		{" without a token", "--initial-cluster-token", ""},
		{" with --initial-cluster-state existing", "--initial-cluster-state", "existing"},
		{" with --initial-cluster-state new", "--initial-cluster-state", "new"},
		{" as it was", "--log-level", "info"},
	}
	e := edits[h.random.IntN(len(edits))]
	h.restart(m, e.why, func() { harness.Set(m, e.flag, e.to) })
}

func (h *hour) rename() {
	m := h.any()
	name := fmt.Sprintf("%s-%d", strings.Split(m.Name, "-")[0], h.random.IntN(1000))
	h.restart(m, " under the name "+name, func() {
		m.Name = name
		harness.Set(m, "--name", name)
	})
	h.eventually(m, "name", func(one listed) bool { return one.Name == name })
}

// raiseQuota restarts all members with a higher quota, one after the other.
func (h *hour) raiseQuota() {
	h.quota += 1 << 20
	for _, m := range slices.Clone(h.serving) {
		h.restart(m, " with a higher quota", func() { harness.Set(m, "--quota-backend-bytes", fmt.Sprint(h.quota)) })
	}
	want := "etcd_server_quota_backend_bytes " + strconv.FormatFloat(float64(h.quota), 'g', -1, 64) + "\n"
	waittest.Eventually(h.t, "the quota of all", func() string {
		for _, m := range h.serving {
			if text, err := harness.Metrics(m); !strings.Contains(text, want) {
				return fmt.Sprintf("%s does not have it (%v)", m.Name, err)
			}
		}
		return ""
	})
}

func (h *hour) changeHistory() {
	history := fmt.Sprintf("%dm", 60+h.random.IntN(60))
	for _, m := range slices.Clone(h.serving) {
		h.restart(m, " with a --tree-history of "+history, func() { harness.Set(m, "--tree-history", history) })
	}
}

// grow adds a member, starts it and makes it a voter.
func (h *hour) grow() {
	m := h.cluster.Add()
	harness.Set(m, "--quota-backend-bytes", fmt.Sprint(h.quota))
	h.step("add "+m.Name, func() {
		m.Join(h.startFlags(h.run("add", m.Name, "--peer-urls", "http://"+m.Peer))...)
		m.Start()
		mend := h.disturb(m)
		h.insistOn("promote", h.idAt(m))
		mend()
		m.WaitReady()
		h.welcome(m)
	})
}

// shrink removes a member.
func (h *hour) shrink() {
	m := h.any()
	h.step("remove "+m.Name, func() {
		h.farewell(m)
		mend := h.disturb(m)
		waittest.Eventually(h.t, "removal of "+m.Name, func() string {
			answer := h.command("remove", m.Name)
			if answer.Failed() && !strings.Contains(answer.Messages, "no member has") {
				return answer.Messages
			}
			return ""
		})
		mend()
		m.WaitRefused("this member was removed from the cluster")
	})
}

// replaceLost kills a member, deletes its data, and replaces it by a new one.
func (h *hour) replaceLost() {
	m := h.any()
	if h.described(m).Role != "voter" {
		return
	}
	h.step("lose the disk of "+m.Name+" and replace it", func() {
		m.Kill()
		h.farewell(m)
		h.empty(m)
		for _, edited := range []string{"--initial-cluster", "--initial-cluster-token", "--initial-cluster-state"} {
			harness.Set(m, edited, "") // these flags have an effect again, and the command says which values they need
		}
		m.Join(h.startFlags(h.insistOn("replace", m.Name, m.Name, "--peer-urls", "http://"+m.Peer))...)
		m.Start()
		h.insistOn("promote", h.idAt(m))
		m.WaitReady()
		h.welcome(m)
	})
}

func (h *hour) demoteAndPromote() {
	m := h.any()
	if h.described(m).Role != "voter" {
		return
	}
	h.step("take the vote of "+m.Name+" and give it back", func() {
		h.insistOn("demote", m.Name)
		h.insistOn("promote", m.Name)
	})
}
