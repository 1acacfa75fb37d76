package apply

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// What txns have read is there for those who wait here. Who cannot be told all of it is told that the outcome is
// unknown, not that there was nothing.
func TestTxnsAreHeard(t *testing.T) {
	f := newFeeder(t)
	c := command.Caller{Protocol: command.Etcd}
	f.apply(c, &command.Put{Key: "a"})
	f.applier.store.machine.SetBounds(state.Bounds{TxnResultBytes: 1})
	var told []string
	tell := func(r state.Result, err error) {
		if err != nil {
			told = append(told, err.Error())
			return
		}
		told = append(told, r.Body.(*state.TxnResult).Responses[0].(*state.RangeResult).KVs[0].Key)
	}
	read := &command.Txn{Success: []command.Command{&command.Range{Key: "a"}, &command.Put{Key: "b"}}}
	much := &command.Txn{Success: read.Success}
	for range 1000 {
		much = &command.Txn{Success: append([]command.Command{&command.Range{Key: "a"}}, much.Success...)}
	}
	for range 3 {
		f.applier.waiters.Add(tell)
	}
	f.apply(c, read, much, read, read) // nobody waits for the last one
	if diff := cmp.Diff([]string{"a", command.Unknown.Error(), "a"}, told); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	var dropped []bool
	for _, r := range f.applier.Results() {
		dropped = append(dropped, r.Dropped)
	}
	if diff := cmp.Diff([]bool{false, true, false, true}, dropped); diff != "" {
		t.Errorf("dropped (-want +got):\n%s", diff)
	}
}
