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
		"txn":         {unapplied: &command.Txn{}},
		"grant":       {unapplied: &command.LeaseGrant{ID: absent, TTL: 60}, waiting: []int64{absent}},
		"revoke":      {unapplied: &command.LeaseRevoke{ID: first}, waiting: []int64{first}},
		"expire":      {unapplied: &command.Expire{ID: second}, waiting: []int64{second}},
		"open":        {unapplied: &command.OpenSession{ID: absent}, waiting: []int64{absent}},
		"attach":      {unapplied: &command.AttachSession{ID: first}, waiting: []int64{first}},
		"close":       {&command.CloseSession{}, command.Caller{Session: first}, []int64{first}},
		"first write": {&command.Create{Path: "/a"}, command.Caller{Session: absent, Opening: &command.Opening{}}, []int64{absent}},
		"any lease":   {unapplied: &command.FollowEtcd{}, waiting: []int64{first, second, absent}},
	} {
		for _, renew := range []bool{true, false} {
			o, ids := newLeader(t), []int64{first, second, absent}
			o.propose(&command.LeaseGrant{ID: first, TTL: 60})
			o.propose(&command.LeaseGrant{ID: second, TTL: 60})
			o.busy = true
			o.propose(&command.Txn{})
			encoded := command.AppendProposal(nil, &command.Proposal{Caller: c.caller, Command: c.unapplied})
			o.step(Propose{Commands: []EncodedCommand{{Encoded: encoded, forwarded: true}}})
			o.step(LeaseQuery{Number: 1, IDs: ids, Renew: renew})
			for range 3 {
				o.step(Tick{})
			}
			waiting := slices.Clone(ids)
			for _, a := range o.answers {
				waiting = slices.DeleteFunc(waiting, func(id int64) bool { return id == ids[a.At] })
				if a.Known != (ids[a.At] != absent) {
					t.Errorf("%s, renew %v: %+v", name, renew, a)
				}
			}
			if !slices.Equal(waiting, c.waiting) {
				t.Errorf("%s, renew %v: %v wait, want %v", name, renew, waiting, c.waiting)
			}
			o.busy = false
			o.until("an answer for each id", func() bool { return len(o.answers) == len(ids) })
		}
	}
}
