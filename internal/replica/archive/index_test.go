package archive

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

func TestHistoryInMemoryIsNoFlood(t *testing.T) {
	effort.Slow(t)
	m, machine := newMember(), state.New(1)
	apply := func(times int, c command.Command) {
		var out state.Output
		for range times {
			index, _ := machine.Index()
			batch := command.Batch{Time: 1, Proposals: []command.Proposal{{Command: c}}}
			machine.Apply(&state.Entry{Index: index + 1, Term: 1, Batch: batch}, &out, nil)
		}
	}
	apply(1, &command.Bootstrap{})
	apply(paceBurst+1, &command.Put{Key: "k"})
	m.opts.Read, m.opts.Bytes = func(fn func(state.View)) { fn(machine.View()) }, 1<<30
	m.start(t, 1)
	m.UpdateIndex(t.Context())
	if m.FlushIndex(t.Context()); len(m.keys.runs) == 0 || m.keys.runs[0].From != 0 {
		t.Fatalf("the index lacks the history in memory: %v\n%s", m.keys.runs, &m.logged)
	}
	apply(paceBurst+1, &command.Put{Key: "k"})
	m.UpdateIndex(t.Context())
	if m.FlushIndex(t.Context()); len(m.keys.runs) != 0 {
		t.Errorf("the index has not given way to new writes: %v", m.keys.runs)
	}
}
