package consensus

import (
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

func sentBy(connection string, number uint64, c command.Command) EncodedCommand {
	p := &command.Proposal{ID: command.ID{Number: number}, Caller: command.Caller{Connection: connection}, Command: c}
	return Encode(p, command.Size(p))
}

// flooded returns a node without a leader. Commands 1 and 2 fill its window, and 3 to 9 wait.
func flooded(t *testing.T) *Node {
	m, _ := oneOfThree(t, nil)
	for n := range uint64(9) {
		m.Step(Time{}, Propose{Commands: []EncodedCommand{sentBy("loud", n+1, &command.Put{Value: make([]byte, windowBytes-100)})}}, new(Effects))
	}
	return m
}

func TestWhoWaitsForATurn(t *testing.T) {
	m := flooded(t)
	m.Step(Time{}, Propose{Commands: []EncodedCommand{
		sentBy("loud", 10, &command.CloseSession{}), sentBy("quiet", 11, &command.Put{}),
		sentBy("leaving", 12, &command.CloseSession{}), sentBy("", 13, &command.Compact{}),
	}}, new(Effects))
	for range 10 {
		m.Step(Time{}, Tick{}, new(Effects)) // No caller waits, so each tick frees the window.
	}
	if got, want := ownNumbers(m.queue.waiting()), []uint64{1, 2, 12, 13, 11, 3, 4, 5, 6, 7, 8, 9, 10}; !slices.Equal(got, want) {
		t.Errorf("commands go to the log as %v, want %v", got, want)
	}
}

// The outcome of a change of members can take an election timeout. The window frees its room in order, so it would stay
// full meanwhile.
func TestChangeTakesNoRoom(t *testing.T) {
	m := flooded(t)
	m.Step(Time{}, Propose{Commands: []EncodedCommand{sentBy("operator", 10, &command.ChangeMembers{}), sentBy("loud", 11, &command.ChangeMembers{})}}, new(Effects))
	for range 10 {
		m.Step(Time{}, Tick{}, new(Effects))
		if slices.ContainsFunc(m.window.flights, func(f flight) bool { return f.last >= 10 }) {
			t.Fatalf("the window waits for a change: %+v", m.window.flights)
		}
	}
	if m.turns.Len() > 0 {
		t.Errorf("%d commands still wait", m.turns.Len())
	}
}

func TestWaitingCommandsAreRefusedWithTheQueue(t *testing.T) {
	var fx Effects
	flooded(t).Step(Time{MonotonicMS: 1_000_000}, Tick{}, &fx)
	full := flooded(t)
	full.fx = &fx
	full.setDiskFull(true)
	if want := []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9}; !slices.Equal(fx.NotDone, want) || !slices.Equal(fx.Refused, want) {
		t.Errorf("without a leader %v are not done, and with full disks %v are refused; want %v", fx.NotDone, fx.Refused, want)
	}
}

func TestFlowOfCaller(t *testing.T) {
	ip := command.Identity{Scheme: "ip", ID: "10.0.0.1"}
	for want, c := range map[string]command.Caller{
		"":      {Identities: []command.Identity{ip}},
		"shop":  {User: "shop", Identities: []command.Identity{ip}},
		"kafka": {Identities: []command.Identity{ip, {Scheme: "sasl", ID: "kafka"}, {Scheme: "digest", ID: "later"}}},
	} {
		if got := c.Flow().User; got != want {
			t.Errorf("the user of %+v is %q, want %q", c, got, want)
		}
	}
}

// The attach of a client that reconnects never waits, so the write that opens its local session must not either.
func TestOpeningWriteDoesNotWait(t *testing.T) {
	m := flooded(t)
	p := &command.Proposal{Caller: command.Caller{Connection: "new", Opening: new(command.Opening)}, Command: &command.Create{Data: make([]byte, 20_000)}}
	if m.Step(Time{}, Propose{Commands: []EncodedCommand{Encode(p, 0)}}, new(Effects)); len(m.queue.waiting()) != 3 {
		t.Error("the opening write waits for a turn")
	}
}

type endedCall struct{}

func (endedCall) Done() bool { return true }

func TestFullDisksDoNotReviveAnAbandonedCommand(t *testing.T) {
	m, deletion := flooded(t), sentBy("loud", 10, &command.DeleteRange{})
	deletion.Call = endedCall{}
	m.fx = new(Effects)
	m.submit([]EncodedCommand{deletion})
	if m.setDiskFull(true); !slices.Equal(m.fx.NotDone, []uint64{10}) {
		t.Errorf("%v are not done, want the deletion", m.fx.NotDone)
	}
}

func TestOutdatedCostsDoNotDelayAConnection(t *testing.T) {
	for name, change := range map[string]func(*EncodedCommand){
		"cheap again": func(c *EncodedCommand) { c.Work = windowBytes },
		"abandoned":   func(c *EncodedCommand) { c.ScanWork, c.Call = windowBytes, endedCall{} },
	} {
		m := flooded(t)
		for n := uint64(10); n <= 30; n++ {
			c := sentBy("other", n, &command.Put{})
			if c.flow.User = "user"; n < 30 {
				change(&c)
			}
			m.Step(Time{}, Propose{Commands: []EncodedCommand{c}}, new(Effects))
		}
		for range 30 {
			m.Step(Time{}, Tick{}, new(Effects))
		}
		if got := ownNumbers(m.queue.waiting()); !slices.Contains(got[:slices.Index(got, 5)], 30) {
			t.Errorf("%s: commands go to the log as %v, want 30 before 5", name, got)
		}
	}
}

func TestStalledQueueDropsAbandonedCommands(t *testing.T) {
	for name, resume := range map[string]func(*Node){
		"leader": func(m *Node) { m.proposeBatch() }, "new leader": (*Node).takeChanges, "follower": (*Node).forwardQueue,
	} {
		m, abandoned := newLeader(t).Node, sentBy("c", 1, &command.Put{})
		m.fx, abandoned.Call = new(Effects), endedCall{}
		m.submit([]EncodedCommand{abandoned, sentBy("c", 2, &command.Put{})})
		m.now.MonotonicMS += m.opts.TickMS
		if resume(m); !slices.Equal(m.fx.NotDone, []uint64{1}) {
			t.Errorf("at a %s, %v are not done, want only the abandoned command", name, m.fx.NotDone)
		}
	}
}
