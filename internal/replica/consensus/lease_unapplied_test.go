package consensus

import (
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

func TestKeepAlivesWaitOnlyForCommandsOfTheirLease(t *testing.T) {
	const first, second, absent = 1, 2, 3
	for name, c := range map[string]struct {
		unapplied command.Command
		caller    command.Caller
		waiting   []int64
	}{
		"txn":       {unapplied: &command.Txn{}},
		"grant":     {unapplied: &command.LeaseGrant{ID: first, TTL: 60}, waiting: []int64{first}},
		"revoke":    {unapplied: &command.LeaseRevoke{ID: first}, waiting: []int64{first}},
		"expire":    {unapplied: &command.Expire{ID: second}, waiting: []int64{second}},
		"attach":    {unapplied: &command.AttachSession{ID: first}, waiting: []int64{first}},
		"close":     {&command.CloseSession{}, command.Caller{Session: first}, []int64{first}},
		"any lease": {unapplied: &command.FollowEtcd{}, waiting: []int64{first, second}},
	} {
		for _, renew := range []bool{true, false} {
			o, ids := newLeader(t), []int64{first, second, absent}
			o.propose(&command.LeaseGrant{ID: first, TTL: 60})
			o.propose(&command.LeaseGrant{ID: second, TTL: 60})
			o.busy = true
			o.propose(&command.Txn{})
			encoded := command.AppendProposal(nil, &command.Proposal{Caller: c.caller, Command: c.unapplied})
			o.step(Propose{Commands: []EncodedCommand{sentBy("", 0, &command.Txn{}), {Encoded: encoded, forwarded: true}}})
			o.step(LeaseQuery{Number: 1, IDs: ids, Renew: renew})
			for range 3 {
				o.step(Tick{})
			}
			waiting := slices.Clone(ids)
			for _, a := range o.answers {
				waiting = slices.DeleteFunc(waiting, func(id int64) bool { return id == ids[a.At] })
				if !a.Known {
					t.Errorf("%s, renew %v: %+v", name, renew, a)
				}
			}
			if want := slices.Concat(c.waiting, []int64{absent}); !slices.Equal(waiting, want) {
				t.Errorf("%s, renew %v: %v wait, want %v", name, renew, waiting, want)
			}
			o.busy = false
			o.until("an answer for each id", func() bool { return len(o.answers) == len(ids) })
		}
	}
}

func TestRefusedCommandsDoNotStarveAKeepAlive(t *testing.T) {
	o := newLeader(t)
	o.propose(&command.LeaseGrant{ID: 1, TTL: 60})
	o.propose(&command.LeaseGrant{ID: 2, TTL: 60})
	o.busy = true
	o.propose(&command.Expire{ID: 1})
	o.step(LeaseQuery{Number: 1, IDs: []int64{1, 2}, Renew: true})
	for range 3 {
		o.propose(&command.Expire{ID: 1})
		o.step(Tick{})
	}
	applied, err := o.applier.Apply(o.behind[0]) // only what came before the question
	if err != nil {
		t.Fatal(err)
	}
	if o.step(applied); len(o.answers) != 2 || !o.answers[1].Known {
		t.Errorf("answers: %+v, want that both live", o.answers)
	}
}

func TestFrozenLeaseIsNotRenewedAheadOfTheApplier(t *testing.T) {
	k := newLeaseLeader(100)
	k.lessor.Promote(0)
	k.lessor.Set(7, 0, 1)
	k.tick()
	if a := k.answerInPart(&touch{renew: []agedID{{id: 7}}}, nil); len(a.left) > 0 {
		t.Errorf("it is renewed: %+v", a)
	}
}

func TestFollowersAreAnsweredAheadOfTheApplier(t *testing.T) {
	for isInMemory, want := range map[bool][][2]int64{true: {{2, 8}, {3, 8}}, false: nil} {
		o := newLeader(t)
		o.propose(&command.LeaseGrant{ID: 7, TTL: 60})
		o.propose(&command.LeaseGrant{ID: 8, TTL: 60})
		o.busy = true
		o.propose(&command.LeaseRevoke{ID: 7})
		o.propose(&command.Txn{})
		if s := o.store; !isInMemory {
			s.tail, s.tailFirst = s.tail[len(s.tail)-1:], s.last()
		}
		for _, from := range []uint64{2, 3} {
			o.step(Frame{From: from, Data: (&touch{term: o.term(), report: 1, renew: []agedID{{id: 7}, {id: 8}}}).encode()})
		}
		o.step(Tick{})
		o.step(Tick{})
		var got [][2]int64
		for _, out := range o.sent {
			if a, err := decodeTouchAck(out.Data[1:]); out.Data[0] == byte(frameTouchAck) && err == nil {
				for _, l := range a.left {
					got = append(got, [2]int64{int64(out.To), l.id})
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("in memory: %v: members and renewed leases are %v, want %v", isInMemory, got, want)
		}
	}
}
