package sim

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// realTime proves that all writes and linearizable reads, of clients of both protocols, have one order. If one
// operation ends before another begins, it is also first in that order. Reads show the state at their place in it.
type realTime struct {
	world  *World
	newest uint64 // the highest position that any client has seen
	reads  []readCheck
}

// readCheck is a linearizable read, to be compared with the history at the end.
type readCheck struct {
	key      string
	revision int64
	found    bool
	value    string
}

// returned checks that an operation comes after all operations that had returned before it began. floor is the result
// of began at that time.
func (o *realTime) returned(what string, floor, seq uint64) {
	if seq < floor {
		o.world.fail("%s is answered from position %d, but position %d had been told before it began", what, seq, floor)
	}
	o.newest = max(o.newest, seq)
}

// began returns the highest position that any client has seen.
func (o *realTime) began() uint64 { return o.newest }

// readsMatch compares the linearizable reads with the history.
func (o *realTime) readsMatch(v state.View) {
	for _, r := range o.reads {
		var res state.RangeResult
		code := v.Range(&command.Caller{Protocol: command.Internal}, &command.Range{Key: r.key, Revision: r.revision}, &res)
		found, value := code == state.OK && len(res.KVs) == 1, ""
		if found {
			value = string(res.KVs[0].Value)
		}
		if code == state.Compacted {
			value, found = o.world.check.history.at(r.key, r.revision)
		}
		if found != r.found || value != r.value {
			o.world.fail("key %q was read as %v %q at revision %d, history says %v %q", r.key, r.found, r.value, r.revision, found, value)
		}
	}
}
