package remote

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// machine applies commands to a state. For multis and transactions, the conformance tests compare it with the peers.
type machine struct {
	*state.Machine
	index uint64
}

func newMachine() *machine {
	m := &machine{Machine: state.New(1)}
	m.apply(&command.Bootstrap{Settings: command.Settings{ExtendedTypes: true}})
	m.apply(&command.SetLevel{Level: command.LevelNewest})
	m.apply(&command.LeaseGrant{ID: 7, TTL: 60})
	m.apply(&command.Put{Key: "/a", Lease: 7})
	m.apply(&command.Put{Key: "/b", Lease: 7})
	return m
}

func (m *machine) apply(c command.Command) state.Result {
	m.index++
	var out state.Output
	m.Apply(&state.Entry{Index: m.index, Term: 1, Batch: command.Batch{Time: 1000, Proposals: []command.Proposal{{Command: c}}}}, &out, nil)
	return out.Results[0]
}

func (m *machine) keys(from, end string) []state.KeyValue {
	var found state.RangeResult
	m.View().Range(&command.Caller{}, &command.Range{Key: from, End: end}, &found)
	return found.KVs
}

// String returns all values, kinds, ACLs and leases.
func (m *machine) String() (text string) {
	m.View().Znodes(func(path string, z *state.Znode) { text += fmt.Sprintln(path, string(z.Data), z.OwnerMark(), z.ACL) })
	for _, kv := range m.keys("/a", "/c") {
		text += fmt.Sprintln("key", kv.Key, string(kv.Value), kv.Lease)
	}
	return text
}

func (m *machine) applyPlan(c *command.Edit) state.Result {
	if !c.Items[0].Node {
		plan, r := PlanTxn(c)
		if r.Code == state.OK {
			r = m.apply(&plan.Txn)
		}
		if done, is := r.Body.(*state.TxnResult); is && !done.Succeeded {
			return plan.Refusal(done)
		}
		return r
	}
	plan, r := PlanMulti(c, ZnodesOf(m.View()))
	if r.Code == state.OK {
		r = m.apply(&plan.Multi)
	}
	for i := 0; r.Code == state.OK && i < len(plan.NewACLs); i++ {
		it := c.Items[plan.NewACLs[i]]
		r = m.apply(&command.SetACL{Path: it.Name, ACL: it.ACL, Version: -1})
	}
	return r
}

// drawEdit returns an Edit that removes and writes each name at most once, and changes no kind.
func drawEdit(t *rapid.T, m *machine) *command.Edit {
	node := rapid.Bool().Draw(t, "node")
	item := rapid.Custom(func(t *rapid.T) command.EditItem {
		oneIn := func(n int) bool { return rapid.IntRange(1, n).Draw(t, "chance") == n }
		it := command.EditItem{
			Node: node, Name: rapid.SampledFrom([]string{"/a", "/a/b", "/a/b/c", "/a/b/c/d", "/b"}).Draw(t, "name"),
			Data: []byte{rapid.ByteRange('0', '9').Draw(t, "value")}, Remove: oneIn(3), KeepData: oneIn(6), DropLease: !node && oneIn(3),
		}
		for it.If < command.IfUnchanged && oneIn(2) {
			it.If++
		}
		z, exists := m.View().ZnodeAt(it.Name)
		if kvs := m.keys(it.Name, ""); node {
			it.Changed, it.Aversion = z.Mzxid, z.Aversion
		} else if len(kvs) > 0 {
			it.Changed = kvs[0].ModRevision
		}
		if node && oneIn(2) {
			it.ACL = []command.ACL{{Perms: command.PermAll, Scheme: "ip", ID: "10.0.0." + string(it.Data)}}
		}
		if node && !exists && oneIn(3) {
			if it.Kind = command.NodeContainer; oneIn(2) {
				it.Kind, it.TTL = command.NodeTTL, 5000
			}
		}
		return it
	})
	return &command.Edit{
		Parents: rapid.SampledFrom([]command.NodeKind{command.NodePersistent, command.NodeKeep}).Draw(t, "parents"),
		Items:   rapid.SliceOfNDistinct(item, 1, 4, func(it command.EditItem) string { return fmt.Sprint(it.Name, it.Remove) }).Draw(t, "items"),
	}
}

// A plan is refused if its Edit is, and else gives the same values, kinds, ACLs and leases.
func TestPlanIsLikeEdit(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		direct := newMachine()
		var history []*command.Edit
		for range 20 {
			planned, c := newMachine(), drawEdit(t, direct)
			for _, earlier := range history {
				planned.apply(earlier)
			}
			history = append(history, c)
			want, got := direct.apply(c), planned.applyPlan(c)
			if (want.Code == state.OK) != (got.Code == state.OK) || direct.String() != planned.String() {
				t.Fatalf("%+v gives %v and\n%v\nIts plan gives %v and\n%v", c, want.Code, direct, got.Code, planned)
			}
		}
	})
}
