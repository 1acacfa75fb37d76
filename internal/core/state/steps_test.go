package state

import (
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Large values make steps shorter, wherever others wait while their bytes are processed.
func TestStepsEndByBytes(t *testing.T) {
	const keys = 20
	var puts []command.Proposal
	for i := range keys {
		puts = append(puts, command.Proposal{Caller: etcdCaller(), Command: &command.Put{Key: fmt.Sprintf("k%02d", i), Value: make([]byte, 500), Lease: 7}})
	}
	one := func(c command.Command) []command.Proposal {
		return []command.Proposal{{Caller: etcdCaller(), Command: c}}
	}
	for name, work := range map[string][]command.Proposal{
		"puts": puts, "deletion": one(&command.DeleteRange{Key: "k", End: "l"}), "end of a lease": one(&command.LeaseRevoke{ID: 7}), "hash": nil,
	} {
		s := newStore(t)
		s.ok(&command.LeaseGrant{ID: 7, TTL: 10})
		for i := range puts {
			s.ok(puts[i].Command)
		}
		s.m.SetBounds(Bounds{StepBytes: 1000})
		rests := 0
		rest := func() { rests++ }
		if work == nil {
			v := s.m.View()
			v.Yield = rest
			v.HashKV(0)
		} else {
			s.index++
			s.m.Apply(&Entry{Index: s.index, Term: 1, Batch: command.Batch{Proposals: work}}, &s.out, rest)
		}
		if rests < keys/2-1 {
			t.Errorf("%s: the machine let others run %d times while it went through %d bytes, with a bound of 1000", name, rests, 500*keys)
		}
	}
}

// Sorting and undoing a refused command can take long too. Others run meanwhile, and see nothing of it.
func TestSortsAndUndoingRest(t *testing.T) {
	const keys = 64
	s := newStore(t)
	s.ok(&command.LeaseGrant{ID: 7, TTL: 10})
	for i := range keys {
		s.ok(&command.Put{Key: fmt.Sprintf("k%02d", i*37%keys), Lease: 7})
	}
	s.m.SetBounds(Bounds{StepKeys: 8})
	rests := 0
	v := s.m.View()
	v.Yield = func() { rests++ }
	c := etcdCaller()
	all := &command.Range{Key: "k", End: "l", SortTarget: command.SortByMod, SortOrder: command.SortDescending}
	if res, code := rangeAt(v, &c, all); code != OK || res.Count != keys || rests < 2*keys/8 {
		t.Errorf("sorted range: %v, %d keys, %d rests", code, res.Count, rests)
	}
	apply := func(want Code, cmd command.Command, least int) {
		t.Helper()
		rests = 0
		s.index++
		s.m.Apply(&Entry{Index: s.index, Term: 1, Batch: command.Batch{Proposals: []command.Proposal{{Caller: c, Command: cmd}}}}, &s.out, func() {
			rests++
			if res, code := rangeAt(s.m.View(), &c, all); code != OK || res.Count != keys {
				t.Errorf("%T, rest %d: %v, %d keys", cmd, rests, code, res.Count)
			}
		})
		if got := s.out.Results[0].Code; got != want || rests < least {
			t.Errorf("%T: %v with %d rests, want %v with %d at least", cmd, got, rests, want, least)
		}
	}
	// Looking at the keys, deleting them and undoing that take 8 steps each.
	refused := &command.Txn{Success: []command.Command{&command.DeleteRange{Key: "k", End: "l"}, &command.Put{Key: "k00", IgnoreValue: true}}}
	apply(KeyNotFound, refused, 3*keys/8-2)
	auditMachine(t, s.m)
	many := &command.Txn{
		Compares: each(keys, func(int) command.Compare { return command.Compare{Key: "none"} }),
		Success:  each(keys, func(i int) command.Command { return put(fmt.Sprintf("l%02d", i), "") }),
	}
	apply(OK, many, 2*keys/8)
	apply(OK, &command.LeaseRevoke{ID: 7}, 4*keys/8)
}
