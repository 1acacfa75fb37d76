package upkeep

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// TestPlanIsLogged: the log has each new list of servers once, and what has become of it.
func TestPlanIsLogged(t *testing.T) {
	log := new(servertest.Log)
	p := planner{m: &Member{Member: &boot.Member{Log: slog.New(slog.NewTextHandler(log, nil)), Clock: clock.NewManual(time.Unix(1000, 0))}}}
	plan := []command.Server{{Number: 1, PeerURLs: []string{"http://a:1", "http://b:1"}}, {Number: 2, PeerURLs: []string{"http://c:1"}, Role: command.Observer}}
	const (
		changes = `msg="most servers have a new list of servers in their files: the cluster changes to that, step by step" servers="server.1=http://a:1|http://b:1 (voter), server.2=http://c:1 (observer)"`
		arrived = `msg="the cluster has changed to the servers in the files"`
		given   = `msg="the cluster no longer changes to the servers in the files: someone has changed the members or the files"`
	)
	for i, c := range []struct {
		plan    []command.Server
		arrived bool
		want    string
	}{{nil, true, ""}, {plan, false, changes}, {plan, false, ""}, {nil, true, arrived}, {nil, true, ""}, {plan, false, changes}, {nil, false, given}} {
		before := len(log.String())
		p.logged = "a server"
		p.announce(c.plan, c.arrived)
		text := log.String()[before:]
		if !strings.HasSuffix(text, strings.TrimPrefix(c.want+"\n", "\n")) || (text == "") != (c.want == "") || (p.logged == "") != (c.want != "") || c.want != "" && !p.since.Equal(time.Unix(1000, 0)) {
			t.Errorf("step %d: %q, want %q; it has logged %q since %v", i, text, c.want, p.logged, p.since)
		}
	}
}

// TestServerGivesUpItsAddress: a server with a new number may start at the address of a former one only when that one
// has been away for a while.
func TestServerGivesUpItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const first, second = "http://127.0.0.1:3", "http://127.0.0.1:4"
		var ids []uint64
		m := assembled(t, load(t, "data-dir=/data", "name=n1", "listen-peer-urls="+first, "initial-cluster=n1="+first+",n2="+second), func(members []uint64) (all []command.Command) {
			ids = members
			for _, number := range []uint64{2, 3} {
				for _, id := range ids {
					all = append(all, &command.Declare{ID: id, Servers: []command.Server{{Number: 1, PeerURLs: []string{first}}, {Number: number, PeerURLs: []string{second}}}})
				}
			}
			return all
		})
		remove := &command.MemberChange{Action: command.RemoveMember, ID: ids[1]}
		const waits = "n2 to stop, because server.3 is to start without data at its address; a server that has data keeps its number"
		if got := m.addressInUse(remove); got != waits {
			t.Errorf("it waits for %q, want %q", got, waits)
		}
		for _, c := range []*command.MemberChange{{Action: command.RemoveMember, ID: ids[0]}, {Action: command.SetRole, ID: ids[1]}} {
			if got := m.addressInUse(c); got != "" {
				t.Errorf("for %+v it waits for %q", c, got)
			}
		}
		time.Sleep(planLogDelay + 1)
		if got := m.addressInUse(remove); got != "" {
			t.Errorf("after a while it still waits for %q", got)
		}
	})
}

// TestPlanWaits: the log says what a refused change waits for, with the name of the member.
func TestPlanWaits(t *testing.T) {
	var ids []uint64
	m := assembled(t, load(t, "data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4"), func(members []uint64) []command.Command { ids = members; return nil })
	change := &command.MemberChange{Action: command.RemoveMember, ID: ids[1]}
	for code, want := range map[state.Code]string{
		state.NotCaughtUp: "n2 to start and to catch up", state.QuorumAtRisk: "more voters to start: otherwise the change would cost the cluster its majority",
		state.PeerURLTaken: "a change of n2, which the cluster refuses: " + state.PeerURLTaken.String(),
	} {
		if got := m.waitsFor(change, code); got != want {
			t.Errorf("%v: it waits for %s, want %s", code, got, want)
		}
	}
	if wait := m.addressInUse(change); wait != "" {
		t.Errorf("nobody is to get the address of n2, and it waits for %s", wait)
	}
}
