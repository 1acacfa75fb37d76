package state

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Where no caller waits for a txn, what it has read takes no memory, and nothing else changes.
func TestUnheardTxnsReturnNothing(t *testing.T) {
	s, twin := newStore(t), newStore(t)
	txn := func(key string) *command.Txn {
		return &command.Txn{Success: ops{put(key, ""), &command.Range{Key: "a", End: "z"}, &command.Txn{Success: ops{get("a")}}}}
	}
	for _, one := range []*store{s, twin} {
		one.put("a=1", "b=1")
	}
	entry := func(heard []bool) *Entry {
		var batch command.Batch
		for _, key := range []string{"c", "d"} {
			batch.Proposals = append(batch.Proposals, command.Proposal{Caller: etcdCaller(), Command: txn(key)})
		}
		return &Entry{Index: s.index + 1, Term: s.term, Batch: batch, Wanted: heard}
	}
	s.m.Apply(entry([]bool{false, true}), &s.out, nil)
	twin.m.Apply(entry(nil), &twin.out, nil)
	same(t, "the answer that is heard", s.out.Results[1], twin.out.Results[1])
	got := &s.out.Results[0]
	same(t, "dropped", got.Dropped, true)
	same(t, "keys returned", returned(got.Body.(*TxnResult)), 0)
	same(t, "keys returned to all", returned(twin.out.Results[0].Body.(*TxnResult)), 4)
	got.Dropped, got.Body, twin.out.Results[0].Body = false, nil, nil
	same(t, "else", *got, twin.out.Results[0])
	sameState(t, "state", s.m, twin.m)
}

// The txns of one entry return as many keys as one txn may read, and little after that: an entry may have a thousand
// txns.
func TestTxnsOfEntryReturnSoMuch(t *testing.T) {
	s := newStore(t)
	s.m.SetBounds(Bounds{TxnResultBytes: 1})
	const few = fewBytes / (keyValueBytes + len("a"))
	path := "/zk/" + strings.Repeat("n", fewBytes)
	s.put("a=1", path+"=")
	ranges := func(n int) command.Command {
		return &command.Txn{Success: append(each(n, func(int) command.Command { return get("a") }), put("b", ""))}
	}
	// what it has read does not count
	refused := &command.Txn{Success: ops{get("a"), del("a"), &command.Put{Key: "a", IgnoreValue: true}}}
	batch := command.Batch{}
	long := &command.Txn{Success: ops{get(path), put("b", "")}}
	for _, c := range []command.Command{refused, ranges(few + 1), ranges(few + 1), ranges(few), long, put("c", "")} {
		batch.Proposals = append(batch.Proposals, command.Proposal{Caller: etcdCaller(), Command: c})
	}
	for range 2 { // each entry counts for itself
		s.index++
		s.m.Apply(&Entry{Index: s.index, Term: s.term, Batch: batch}, &s.out, nil)
		var dropped []bool
		for i := range s.out.Results {
			dropped = append(dropped, s.out.Results[i].Dropped)
		}
		same(t, "dropped", dropped, []bool{false, false, true, false, true, false})
	}
}

// returned counts the keys that a txn has returned.
func returned(r *TxnResult) (n int) {
	for _, response := range r.Responses {
		switch response := response.(type) {
		case *RangeResult:
			n += len(response.KVs)
		case *TxnResult:
			n += returned(response)
		}
	}
	return n
}
