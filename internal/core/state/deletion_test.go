package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// twins are two machines that apply the same commands. Only one of them prepares deletions.
type twins struct {
	t               failer
	rng             *rand.Rand
	plain, prepared *Machine
	keys            int        // how many different keys there are
	deletions       []Deletion // the deletions that a round chooses from
	reading         *View      // the view of the running preparation; nil if there is none
	used            int        // how many prepared tombstones were linked
}

func newTwins(t failer, seed uint64, keys int, b Bounds) *twins {
	w := &twins{t: t, rng: rand.New(rand.NewPCG(seed, 0)), plain: New(1), prepared: New(2), keys: keys}
	w.plain.SetBounds(b)
	w.prepared.SetBounds(b)
	w.apply(command.Caller{}, &command.Bootstrap{Settings: zkSettings()})
	if w.rng.IntN(4) > 0 {
		w.apply(command.Caller{}, &command.SetLevel{Level: command.LevelNewest})
	}
	w.deletions = []Deletion{
		{Lease: 7}, {Lease: 8}, {Key: "k", End: fromKey}, {Key: w.key(), End: "l", PrevKV: true}, {Key: "a", End: w.key()}, {Key: w.key(), End: w.key()},
	}
	return w
}

func (w *twins) key() string { return fmt.Sprintf("k%d", w.rng.IntN(w.keys)) }

func (w *twins) put() *command.Put {
	return &command.Put{Key: w.key(), Value: make([]byte, w.rng.IntN(20)), Lease: []int64{0, 7, 7, 8}[w.rng.IntN(4)]}
}

// fill grants the leases, and puts keys.
func (w *twins) fill() {
	w.apply(etcdCaller(), &command.LeaseGrant{ID: 7, TTL: 100})
	w.apply(etcdCaller(), &command.LeaseGrant{ID: 8, TTL: 100})
	w.apply(etcdCaller(), &command.Txn{Success: each(w.rng.IntN(2*w.keys), func(int) command.Command { return w.put() })})
}

// refusedAtTheEnd returns a txn that is undone after it has applied some operations.
func refusedAtTheEnd(ops ...command.Command) *command.Txn {
	return &command.Txn{Success: append(ops, &command.Put{Key: "/zk//"})}
}

// disturb applies a command that may change what a preparation has seen.
func (w *twins) disturb() {
	var c command.Command
	switch w.rng.IntN(12) {
	case 0:
		c = &command.Compact{Revision: w.plain.revision - int64(w.rng.IntN(8))}
	case 1, 2, 3:
		c = &command.DeleteRange{Key: w.key()}
	case 4:
		c = refusedAtTheEnd(w.put(), &command.DeleteRange{Key: w.key()}, w.put())
	case 5: // many versions of one key, so that its tombstone may be listed in mvcc's skips
		c = &command.Txn{Success: slices.Repeat([]command.Command{w.put()}, 61+w.rng.IntN(3))}
	case 6:
		c = &command.LeaseRevoke{ID: 8}
	default:
		c = w.put()
	}
	w.apply(etcdCaller(), c)
}

// prepare prepares a deletion while commands are applied.
func (w *twins) prepare(d Deletion) {
	v := w.prepared.View()
	v.Yield = func() {
		if w.rng.IntN(1+w.keys/4) == 0 {
			w.disturb()
		}
	}
	v.Aside = func(work func()) { v.Yield(); work(); v.Yield() }
	w.reading = &v
	w.prepared.SetPrepared(v.Prepare(d))
	w.reading = nil
}

// commandOf returns a command that makes a deletion.
func (w *twins) commandOf(d Deletion) command.Command {
	if d.Lease != 0 {
		return &command.LeaseRevoke{ID: d.Lease}
	}
	c := &command.DeleteRange{Key: d.Key, End: d.End, PrevKV: d.PrevKV}
	switch w.rng.IntN(4) {
	case 0:
		return &command.Txn{Success: []command.Command{w.put(), &command.DeleteRange{Key: w.key()}, c, w.put(), c}}
	case 1:
		return refusedAtTheEnd(w.put(), c)
	default:
		return c
	}
}

// apply applies a command to both machines, and compares what they did. Memory is freed between the steps.
func (w *twins) apply(caller command.Caller, c command.Command) {
	w.t.Helper()
	caller.User = fmt.Sprint("user", w.rng.IntN(3))
	m, p := w.prepared, w.prepared.prepared
	e := next(m, command.Proposal{Caller: caller, Command: c})
	var got, want Output
	scanned := w.plain.steps.scanned - m.steps.scanned
	w.plain.Apply(e, &want, nil)
	before := m.View()
	count := func() int { return keysOfView(before) }
	had := count()
	m.Apply(e, &got, func() {
		if w.rng.IntN(20) == 0 {
			w.reclaim()
			same(w.t, "keys that a reader counts meanwhile", count(), had)
		}
	})
	w.reclaim()
	got.LargeLeases = want.LargeLeases // it may name leases that were large only within the command
	sameOutput(w.t, &got, &want)
	same(w.t, "digest", m.Digest(), w.plain.Digest())
	if c.Kind() == command.KindTxn {
		same(w.t, "difference in what counts for txnScanMax", w.plain.steps.scanned-m.steps.scanned, scanned)
	}
	if p != nil && m.prepared == nil {
		for i := range tombstonesOf(p).Len() {
			w.used += int(flag(tombstonesOf(p).At(i).Seq() != 0))
		}
	}
}

// keysOfView counts the plain keys by the index.
func keysOfView(v View) int {
	c := mvcc.NewCount(plainOf(v.m), v.seq, mvcc.KeyRange{From: "k1", To: "k8"})
	c.Step(1 << 30)
	return c.Sum()
}

func (w *twins) reclaim() {
	oldest := w.prepared.View().seq
	if w.reading != nil {
		oldest = w.reading.seq
	}
	w.prepared.hashes = compactedHashes{} // they would keep all history
	if w.rng.IntN(2) == 0 {
		plainOf(w.prepared).Reclaim(w.rng.IntN(2*w.keys), oldest) // this leaves tombstones unsettled
	} else {
		w.prepared.Reclaim(w.rng.IntN(1+w.keys/8), oldest)
	}
}

// compare compares the whole state of both machines.
func (w *twins) compare() {
	w.t.Helper()
	auditMachine(w.t, w.prepared)
	w.plain.hashes = compactedHashes{}
	got, want := snapshot(w.t, w.prepared), snapshot(w.t, w.plain)
	if !slices.EqualFunc(got.data, want.data, slices.Equal) {
		sameState(w.t, "snapshots", w.prepared, w.plain)
	}
	same(w.t, "sizes", w.prepared.View().Sizes(), w.plain.View().Sizes())
	same(w.t, "changes", slices.Equal(past(w.prepared), past(w.plain)), true)
	for range 10 {
		d := Deletion{Key: w.key(), End: w.key()}
		same(w.t, "keys in the index", w.prepared.keysOf(d), w.plain.keysOf(d))
		same(w.t, "key in the table", w.prepared.liveKey(d.Key) == nil, w.plain.liveKey(d.Key) == nil)
	}
}

// round prepares a deletion, and applies its command after some other commands.
func (w *twins) round() {
	if w.rng.IntN(4) > 0 {
		w.fill()
	}
	for range w.rng.IntN(10) {
		w.disturb()
	}
	d := w.deletions[w.rng.IntN(len(w.deletions))]
	w.prepare(d)
	for range w.rng.IntN(3) * w.rng.IntN(10) {
		w.disturb()
	}
	if w.rng.IntN(8) == 0 { // the preparation stays for later
		d = w.deletions[w.rng.IntN(len(w.deletions))]
	}
	w.apply(etcdCaller(), w.commandOf(d))
	w.compare()
}

// A machine with preparations does exactly what one without them does, whatever happens during a preparation and
// between it and its command.
func TestPreparedChangesNothing(t *testing.T) {
	proptest.Slice(t, 40)
	used := 0
	proptest.Check(t, func(t *rapid.T) {
		d := draw{t: t}
		b := Bounds{StepKeys: pick(d, "step", 1, 5, 256), LargeKeys: 1}
		w := newTwins(t, rapid.Uint64().Draw(t, "seed"), pick(d, "keys", 3, 10, 30, 200), b)
		for range rapid.IntRange(1, 6).Draw(t, "rounds") {
			w.round()
		}
		used += w.used
	})
	if used == 0 {
		t.Error("no preparation was used")
	}
}

// TestPreparedChangesNothingOfManyKeys is TestPreparedChangesNothing with an index of three levels.
func TestPreparedChangesNothingOfManyKeys(t *testing.T) {
	w := newTwins(t, 1, 8000, Bounds{LargeKeys: 1})
	for w.used < effort.Pick(1, 3*w.keys/2) {
		w.round()
	}
}

func TestLargeDeletion(t *testing.T) {
	s := newStore(t)
	s.m.SetBounds(Bounds{LargeKeys: 3})
	s.ok(&command.LeaseGrant{ID: 7, TTL: 100})
	s.ok(&command.LeaseGrant{ID: 8, TTL: 100})
	s.put("/zk/a=1", "/zk/b=1", "/zk/c=1")
	for _, key := range []string{"k1", "k2", "k3"} {
		same(t, "leases that were reported too early", s.out.LargeLeases, nil)
		s.ok(&command.Put{Key: key, Lease: 7})
	}
	same(t, "leases that have become large", s.out.LargeLeases, []int64{7})
	same(t, "large leases", s.m.View().LargeLeases(), []int64{7})

	large, small := &command.DeleteRange{Key: "k", End: "l", PrevKV: true}, &command.DeleteRange{Key: "k2", End: "l"}
	ofLarge := Deletion{Key: "k", End: "l", PrevKV: true}
	fails := []command.Compare{{Key: "k1", Target: command.CompareVersion, Result: command.CompareEqual, Number: 5}}
	ops := func(c ...command.Command) []command.Command { return c }
	for name, c := range map[string]struct {
		command command.Command
		want    Deletion
	}{
		"range":            {large, ofLarge},
		"small range":      {small, Deletion{}},
		"one key":          {&command.DeleteRange{Key: "k"}, Deletion{}},
		"znodes":           {&command.DeleteRange{Key: "/zk/", End: "/zk0"}, Deletion{}},
		"lease":            {&command.LeaseRevoke{ID: 7}, Deletion{Lease: 7}},
		"expiry":           {&command.Expire{ID: 7}, Deletion{Lease: 7}},
		"small lease":      {&command.LeaseRevoke{ID: 8}, Deletion{}},
		"no lease":         {&command.LeaseRevoke{}, Deletion{}},
		"branch not taken": {&command.Txn{Compares: fails, Success: ops(large)}, Deletion{}},
		"nested txn":       {&command.Txn{Success: ops(small, &command.Txn{}, &command.Txn{Compares: fails, Failure: ops(large)})}, ofLarge},
	} {
		got, found := s.m.View().LargeDeletion(new(etcdCaller()), c.command)
		if found != (c.want != Deletion{}) || found && got != c.want {
			t.Errorf("%s: %+v, %v, want %+v", name, got, found, c.want)
		}
	}
}

// A preparation belongs to its machine: a snapshot may replace the machine while the preparation is made.
func TestPreparedOfAnotherMachine(t *testing.T) {
	s := newStore(t)
	s.m.SetBounds(Bounds{LargeKeys: 1})
	s.put("k=1")
	other := reload(t, s.m)
	if other.SetPrepared(s.m.View().Prepare(Deletion{Key: "k", End: "l"})); other.View().HasPrepared() {
		t.Error("a machine has taken the tombstones of another one")
	}
}

// TestDeletionSkipsDeletedKeys: a range with few live keys is deleted in one step, however many tombstones it has.
func TestDeletionSkipsDeletedKeys(t *testing.T) {
	s, all := newStore(t), &command.DeleteRange{Key: "k", End: "l"}
	s.ok(&command.Txn{Success: each(10*stepKeys, func(i int) command.Command { return &command.Put{Key: fmt.Sprint("k", i)} })})
	s.ok(all)
	s.ok(&command.Put{Key: "k5"})
	s.ok(&command.Put{Key: "l"})
	var out Output
	s.m.SetBounds(Bounds{})
	s.m.steps.keys = 0
	s.m.Apply(next(s.m, command.Proposal{Caller: etcdCaller(), Command: all}), &out, func() { t.Error("the deletion takes more than one step") })
	if deleted := out.Results[0].Body.(*DeleteRangeResult).Deleted; deleted != 1 {
		t.Errorf("%d keys are deleted, want 1", deleted)
	}
}
