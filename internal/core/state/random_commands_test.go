package state

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// draw makes random commands of both protocols over few keys, nodes, leases and sessions, so that they meet.
type draw struct {
	t *rapid.T
	m *Machine // decides the order of sessions' commands
}

func pick[T any](d draw, what string, from ...T) T { return rapid.SampledFrom(from).Draw(d.t, what) }

func (d draw) chance(percent int) bool { return rapid.IntRange(0, 99).Draw(d.t, "chance") < percent }

func (d draw) path() string {
	return pick(d, "path", "/a", "/a/b", "/a/b/c", "/a/d", "/b", "/b-x", "/b/c", "/e", "/zookeeper/quota/a", "/a//b", "/")
}

func (d draw) key() string {
	if d.chance(50) {
		return "/zk" + d.path()
	}
	return pick(d, "key", "a", "b", "c", "/zj", "/zkx", "/zl")
}

func (d draw) end(key string) string {
	return pick(d, "end", "", "", "", "\x00", "/zl", "/zk/b", "d", key+"0", key)
}

func (d draw) data() []byte {
	return pick(d, "data", nil, []byte{}, []byte("1"), []byte("12"), []byte("count=3,bytes=-1"), make([]byte, 200), make([]byte, deferredSumMin),
		append(make([]byte, 1100), 1), append([]byte("packs"), make([]byte, 1100)...))
}

func (d draw) lease() int64 { return pick[int64](d, "lease", 0, 0, 7, 7, 8, 1, 99) }

func (d draw) list() []command.ACL {
	return pick(d, "acl", openList(), openList(), openList(), nil,
		[]command.ACL{acl(command.PermRead, "world", "anyone")},
		each(20, func(i int) command.ACL { return acl(command.Permission(i)|command.PermAll, "world", "anyone") }),
		[]command.ACL{acl(command.PermAll, "ip", "10.0.0.1"), acl(command.PermRead|command.PermWrite, "world", "anyone")})
}

func (d draw) put() *command.Put {
	return &command.Put{
		Key: d.key(), Value: d.data(), Lease: d.lease(),
		PrevKV: d.chance(30), IgnoreValue: d.chance(10), IgnoreLease: d.chance(10),
	}
}

func (d draw) deleteRange() *command.DeleteRange {
	key := d.key()
	return &command.DeleteRange{Key: key, End: d.end(key), PrevKV: d.chance(30)}
}

func (d draw) rangeOf() *command.Range {
	key := d.key()
	return &command.Range{Key: key, End: d.end(key), Revision: pick[int64](d, "rev", 0, 0, 0, 2, 5, 9, -1)}
}

func (d draw) txn(depth int) *command.Txn {
	t := &command.Txn{}
	if d.chance(50) {
		key := d.key()
		t.Compares = []command.Compare{{
			Key: key, End: d.end(key), Target: command.CompareTarget(rapid.IntRange(0, 4).Draw(d.t, "target")),
			Result: command.CompareResult(rapid.IntRange(0, 3).Draw(d.t, "result")), Number: pick[int64](d, "number", 0, 1, 2, 7),
		}}
	}
	for range rapid.IntRange(0, 4).Draw(d.t, "ops") {
		t.Success = append(t.Success, d.txnOp(depth))
	}
	for range rapid.IntRange(0, 2).Draw(d.t, "ops") {
		t.Failure = append(t.Failure, d.txnOp(depth))
	}
	return t
}

func (d draw) txnOp(depth int) command.Command {
	switch rapid.IntRange(0, 9).Draw(d.t, "op") {
	case 0, 1, 2, 3:
		return d.put()
	case 4, 5, 6:
		return d.deleteRange()
	case 7:
		if depth > 0 {
			return d.txn(depth - 1)
		}
		fallthrough
	default:
		return d.rangeOf()
	}
}

func (d draw) version() int32 { return pick[int32](d, "version", -1, -1, -1, 0, 1) }

func (d draw) nodeOp() command.Command {
	path := d.path()
	if d.chance(5) {
		path = "/zookeeper/quota/a/" + pick(d, "quota", limitsName, statsName)
	}
	switch rapid.IntRange(0, 7).Draw(d.t, "node op") {
	case 0, 1, 2:
		ttl := command.NoTTL
		flags := pick(d, "flags", 0, 0, 0, 1, 2, 3, 4, command.FlagTTL, command.FlagPersistentSequentialTTL, 9)
		if flags == command.FlagTTL || flags == command.FlagPersistentSequentialTTL {
			ttl = 100
		}
		return &command.Create{Path: path, Data: d.data(), ACL: d.list(), Flags: flags, TTL: ttl, IfMissing: d.chance(10)}
	case 3, 4:
		if d.chance(15) {
			return &command.DeleteTree{Path: path, Max: pick[uint32](d, "most", 0, 1, 2, 5, 1000)}
		}
		return &command.Delete{Path: path, Version: d.version(), IfPossible: d.chance(20)}
	case 5, 6:
		return &command.SetData{Path: path, Data: d.data(), Version: d.version()}
	default:
		return &command.Check{Path: path, Version: d.version(), Absent: d.chance(30)}
	}
}

func (d draw) zookeeper() command.Command {
	switch rapid.IntRange(0, 9).Draw(d.t, "zookeeper") {
	case 0:
		return &command.SetACL{Path: d.path(), ACL: d.list(), Version: d.version()}
	case 1, 2:
		m := &command.Multi{}
		for range rapid.IntRange(0, 4).Draw(d.t, "ops") {
			m.Ops = append(m.Ops, d.nodeOp())
		}
		return m
	case 3:
		if d.chance(20) {
			return &command.CloseSession{}
		}
		fallthrough
	default:
		return d.nodeOp()
	}
}

// zkCaller is mostly the next caller of a session.
func (d draw) zkCaller() command.Caller {
	id := pick[int64](d, "session", 1, 1, 2)
	c := command.Caller{Protocol: command.ZooKeeper, Session: id, Generation: 1, Sequence: 1}
	if s, ok := d.m.View().Session(id); ok {
		c.Generation, c.Sequence = s.Generation, s.Sequence+1
	}
	if d.chance(3) {
		c.Sequence++
	}
	return c
}

// proposal makes one proposal.
func (d draw) proposal() command.Proposal {
	etcd := func(c command.Command) command.Proposal {
		who := etcdCaller()
		who.Identities = []command.Identity{{Scheme: schemeIP, ID: pick(d, "address", "10.0.0.7", "10.0.0.8", "::1")}}
		return command.Proposal{ID: command.ID{Member: 3}, Caller: who, Command: c}
	}
	internal := func(c command.Command) command.Proposal { return command.Proposal{Command: c} }
	id := pick[int64](d, "id", 1, 2, 7, 8)
	switch rapid.IntRange(0, 19).Draw(d.t, "kind") {
	case 0, 1, 2, 3:
		return etcd(d.put())
	case 4:
		return etcd(d.deleteRange())
	case 5, 6:
		if d.m.level < command.LevelClickHouse && d.chance(30) {
			return internal(&command.SetLevel{Level: pick[uint64](d, "level", command.LevelEdits, command.LevelClickHouse)})
		}
		return etcd(d.edit())
	case 7, 8, 9:
		return etcd(d.txn(2))
	case 10:
		return etcd(&command.Compact{Revision: d.m.revision - rapid.Int64Range(0, 5).Draw(d.t, "back")})
	case 11:
		return etcd(&command.LeaseGrant{ID: id, TTL: 5})
	case 12:
		return etcd(pick[command.Command](d, "rare", &command.LeaseRevoke{ID: id},
			&command.ChangeUser{Name: pick(d, "user", "root", "ann"), PasswordHash: "x"},
			&command.ChangeUser{Action: command.GrantRole, Name: "ann", Role: pick(d, "role", "root", "some")},
			&command.ChangeRole{Action: pick(d, "role action", command.AddRole, command.GrantPermission, command.DeleteRole), Name: "some", Key: "a", End: "b"},
			&command.Alarm{Action: command.AlarmDeactivate, Member: 3, Alarm: command.AlarmNoSpace}))
	case 13:
		open := &command.OpenSession{ID: id, Password: passwordOf(id), Timeout: 1000}
		return pick(d, "session", internal(open), internal(open),
			internal(&command.AttachSession{ID: id, Password: passwordOf(id), Timeout: 2000}),
			internal(&command.Expire{ID: id, Generation: 1, Term: d.m.term}),
			internal(&command.SetLevel{Level: pick[uint64](d, "level", 2, 3, 4, 5, 6, 7, 7)}))
	case 14:
		if d.chance(50) {
			return pick(d, "cluster", internal(d.changeMembers()), etcd(d.changeMembers()), internal(d.declare()), internal(d.declare()),
				internal(&command.PublishMember{ID: d.member(), Name: pick(d, "name", "n1", "n2"), ClientURLs: []string{"http://c:1"}, ZooKeeper: pick(d, "address", "", "zk:1"), Elections: pick[uint16](d, "elections", 0, 1, 2)}),
				internal(&command.AttachSession{ID: id, Password: passwordOf(id), Timeout: 2000}),
				etcd(&command.SetAuth{Enabled: d.chance(20)}))
		}
		reap := &command.Reap{Path: d.path()}
		if z := d.m.node(reap.Path); z != nil {
			reap.Czxid = z.czxid
		}
		return internal(reap)
	default:
		return command.Proposal{Caller: d.zkCaller(), Command: d.zookeeper()}
	}
}

// edit brings some znodes and keys to states, most of them without a condition.
func (d draw) edit() *command.Edit {
	e := &command.Edit{Parents: pick(d, "parents", command.NodeKeep, command.NodePersistent, command.NodeImplicit)}
	for range rapid.IntRange(0, 5).Draw(d.t, "items") {
		it := command.EditItem{
			Node: d.chance(70), Data: d.data(), Remove: d.chance(30), KeepData: d.chance(20), DropLease: d.chance(20),
			If: pick(d, "condition", command.IfAny, command.IfAny, command.IfAny, command.IfAbsent, command.IfPresent, command.IfMissing, command.IfUnchanged),
		}
		if it.Name = pick(d, "key", "a", "b", "c", "/zj"); it.Node {
			it.Name = d.path()
			it.Kind = pick(d, "kind", command.NodeKeep, command.NodeKeep, command.NodePersistent, command.NodeContainer, command.NodeTTL, command.NodeImplicit)
			if z := d.m.node(it.Name); z != nil {
				it.Changed, it.Aversion = z.mzxid, z.aversion
			}
		}
		if it.Kind == command.NodeTTL {
			it.TTL = 100
		}
		if it.Node && d.chance(30) {
			it.ACL = d.list()
		}
		e.Items = append(e.Items, it)
	}
	return e
}

func (d draw) member() uint64 { return pick[uint64](d, "member", 1, 2, 3, 4) }

// declare draws what a member says about settings and the list of servers. There are few of each, so that members
// agree.
func (d draw) declare() command.Command {
	c := &command.Declare{ID: d.member()}
	for which := command.SettingTreeHistory; which <= command.SettingTreeQuotaBytes; which++ {
		if d.chance(50) {
			c.Settings = append(c.Settings, command.SettingValue{Setting: which, Value: pick[int64](d, "value", 20_000, 20_000, 10_000, 0)})
		}
	}
	for number := uint64(1); number <= 3; number++ {
		if d.chance(70) {
			c.Servers = append(c.Servers, command.Server{Number: number, PeerURLs: []string{fmt.Sprintf("http://p%d:1", number)}})
		}
	}
	return c
}

// changeMembers draws a change of members, which the leader may have allowed.
func (d draw) changeMembers() command.Command {
	c := &command.ChangeMembers{Verdict: pick(d, "verdict", command.Proceed, command.Proceed, command.Proceed, command.NotCaughtUp)}
	for range rapid.IntRange(0, 3).Draw(d.t, "changes") {
		c.Changes = append(c.Changes, command.MemberChange{
			Action: command.MemberAction(rapid.IntRange(0, 4).Draw(d.t, "action")), ID: d.member(), Role: command.Role(rapid.IntRange(0, 3).Draw(d.t, "role")),
			Number: pick[uint64](d, "number", 0, 0, 0, 1, 7), PeerURLs: pick(d, "peers", []string{"http://p1:1"}, []string{"http://p2:1"}, []string{"http://p3:1", "http://p4:1"}, nil),
		})
	}
	return c
}

// bounds are often so small that everything is cut into pieces.
func (d draw) bounds() Bounds {
	return pick(d, "bounds", Bounds{}, Bounds{StepKeys: 1, RecordBytes: 1}, Bounds{StepKeys: 3, StepBytes: 100, RecordBytes: 100})
}

// randomSettings draws settings for random tests: quotas and history small enough to matter.
func randomSettings(t *rapid.T) command.Settings {
	return command.Settings{
		TreePrefix:  pick(draw{t: t}, "prefix", "/zk", "/zk", ""),
		TreeHistory: 20_000, QuotaBytes: 12_000, TreeQuotaBytes: 20_000, ExtendedTypes: true, EnforceQuota: true,
	}
}

// next makes the next entry of a machine, of these proposals.
func next(m *Machine, ps ...command.Proposal) *Entry {
	return &Entry{Index: m.index + 1, Term: max(m.term, 1), Batch: command.Batch{Time: max(m.clock.now, 1000), Proposals: ps}}
}

// entry makes the next entry, of a few proposals.
func (d draw) entry() *Entry {
	e := next(d.m)
	e.Batch.Time += rapid.Int64Range(-100, 5000).Draw(d.t, "time")
	if d.chance(5) {
		e.Term++
	}
	for range rapid.IntRange(0, 3).Draw(d.t, "proposals") {
		e.Batch.Proposals = append(e.Batch.Proposals, d.proposal())
	}
	return e
}

// run applies some entries.
func (d draw) run(most int) {
	for range rapid.IntRange(1, most).Draw(d.t, "entries") {
		d.m.Apply(d.entry(), &Output{}, nil)
	}
}

// begin begins with a new machine that has settings.
func begin(t *rapid.T, settings command.Settings) draw {
	d := draw{t, New(1)}
	d.m.Apply(next(d.m, command.Proposal{Command: &command.Bootstrap{Settings: settings}}), &Output{}, nil)
	return d
}

// tape keeps the records of a snapshot.
type tape struct {
	kinds []uint8
	data  [][]byte
	next  int
}

func (t *tape) Record(kind uint8, data []byte) error {
	t.kinds = append(t.kinds, kind)
	t.data = append(t.data, append([]byte(nil), data...))
	return nil
}

func (t *tape) Next() (uint8, []byte, error) {
	if t.next == len(t.kinds) {
		return 0, nil, fmt.Errorf("end of tape")
	}
	t.next++
	return t.kinds[t.next-1], t.data[t.next-1], nil
}

// snapshot writes all of a machine to a tape.
func snapshot(t failer, m *Machine) *tape {
	out := &tape{}
	if err := m.Export(m.View(), out); err != nil {
		t.Fatalf("export: %v", err)
	}
	return out
}

// reload is a machine rebuilt from a snapshot of another.
func reload(t failer, m *Machine) *Machine {
	n, err := Load(snapshot(t, m), 2)
	if err != nil {
		t.Fatalf("load: %v", err)
	}
	n.SetBounds(m.View().Bounds())
	return n
}

// sameState insists that two machines hold the same, history included. Hashes of the past may be missing: each machine
// computes them when it can.
func sameState(t failer, what string, got, want *Machine) {
	t.Helper()
	defer func(a, b compactedHashes) { got.hashes, want.hashes = a, b }(got.hashes, want.hashes)
	got.hashes, want.hashes = compactedHashes{}, compactedHashes{}
	if d := difference(snapshot(t, want), snapshot(t, got), cmp.AllowUnexported(tape{})); d != "" {
		t.Fatalf("%s (-want +got):\n%s", what, d)
	}
	if g, w := got.View().Sizes(), want.View().Sizes(); g != w {
		t.Fatalf("%s: sizes %+v, want %+v", what, g, w)
	}
}

// sameOutput insists that two machines did the same.
func sameOutput(t failer, got, want *Output) {
	t.Helper()
	if d := difference(want, got, cmp.AllowUnexported(accessList{}), cmpopts.EquateEmpty()); d != "" {
		t.Fatalf("outputs differ (-want +got):\n%s", d)
	}
}

// Whatever is applied: the sums are right, the tree is a tree, a refused command leaves nothing, and an old view stays
// the same.
func TestRandomCommands(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		d := beginAnyhow(t, randomSettings(t))
		m := d.m
		m.SetBounds(d.bounds())
		for i := range rapid.IntRange(1, 40).Draw(t, "entries") {
			old := m.View()
			var before []any
			if i%8 == 7 {
				before = readAll(t, old)
			}
			users, level, out := m.auth, m.level, Output{}
			m.Apply(d.entry(), &out, nil)
			if !out.TablesChanged && (m.auth != users || m.level != level) {
				t.Fatalf("the users or the feature level have changed, and nobody is told")
			}
			auditMachine(t, m)
			if before == nil {
				continue
			}
			if d := difference(before, readAll(t, old)); d != "" {
				t.Fatalf("a view changed (-before +after):\n%s", d)
			}
		}
	})
}

// readAll reads everything that a view shows, as okapi itself.
func readAll(t failer, v View) []any {
	var all []any
	for _, r := range []command.Range{{Key: "\x00", End: "\x00"}, {Key: "/zk", End: "/zl"}} {
		res, code := rangeAt(v, &command.Caller{}, &r)
		if code != OK {
			t.Fatalf("range: %v", code)
		}
		all = append(all, res)
	}
	v.m.walkBelow(rootPath, v.seq, func(path string, z *znode) bool {
		list, st, _ := v.ACL(&command.Caller{}, path)
		data, _, _ := v.Data(&command.Caller{}, path)
		all = append(all, path, list, st, data)
		return true
	}, &stepper{})
	return all
}

// A command that is rolled back, however far it came, leaves everything as it was.
func TestRollback(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		d := beginAnyhow(t, randomSettings(t))
		m := d.m
		m.SetBounds(d.bounds())
		d.run(15)
		p := d.proposal()
		if _, is := p.Command.(*command.Compact); is {
			return // it finds out before it changes anything
		}
		p.Caller.Session = 1
		before, sizes, digest := snapshot(t, m), m.View().Sizes(), m.digest
		out := Output{}
		m.out, m.steps.yield = &out, func() {}
		m.begin(&p)
		if code, _ := m.runCommand(p.Command); code == OK && d.chance(50) {
			m.finishDeletes()
		}
		m.rollback()
		m.out, m.steps.yield = nil, nil
		if diff := difference(before, snapshot(t, m), cmp.AllowUnexported(tape{})); diff != "" {
			t.Fatalf("%T%+v left a trace (-before +after):\n%s", p.Command, p.Command, diff)
		}
		if got := m.View().Sizes(); got != sizes || m.digest != digest || len(out.Events)+len(out.Leases) > 0 {
			t.Fatalf("sizes %+v, want %+v; digest %x, want %x; output %+v", got, sizes, m.digest, digest, out)
		}
		auditMachine(t, m)
	})
}

// A machine that was rebuilt from a snapshot does whatever the original does from then on. It does not matter when each
// frees memory.
func TestSnapshotGoesOn(t *testing.T) {
	proptest.Slice(t, 25)
	proptest.Check(t, func(t *rapid.T) {
		d := beginAnyhow(t, randomSettings(t))
		m := d.m
		m.SetBounds(d.bounds())
		var out, twinOut Output
		twin := reload(t, m)
		for range rapid.IntRange(1, 40).Draw(t, "entries") {
			e := d.entry()
			m.Apply(e, &out, nil)
			twin.Apply(e, &twinOut, nil)
			sameOutput(t, &twinOut, &out)
			if m.Digest() != twin.Digest() {
				t.Fatalf("digests %x and %x", m.Digest(), twin.Digest())
			}
			switch rapid.IntRange(0, 9).Draw(t, "between") {
			case 0:
				m.Reclaim(rapid.IntRange(1, 10).Draw(t, "steps"), m.View().Seq())
			case 1:
				twin.Reclaim(1000, twin.View().Seq())
			case 2:
				sameState(t, "twin", twin, m)
				twin = reload(t, m)
			}
		}
		auditMachine(t, twin)
		sameState(t, "twin", twin, m)
		sameHistory(t, twin, m)
	})
}

// past returns everything that people can learn about changes.
func past(m *Machine) (told []string) {
	b := Browse(m.View(), &command.Caller{})
	for _, e := range []Subtree{{Deep: true}, {Name: rootPath, Node: true, Deep: true}, {Name: systemPath, Node: true, Deep: true}} {
		b.Changes(ChangeQuery{Subtree: e}, func(p *ItemChange) bool {
			told = append(told, fmt.Sprintf("%d of %d: %d %q by %q at %d", p.Seq, p.Command, p.Kind, p.Name, p.By, p.ChangedMS))
			return true
		})
	}
	return told
}

// sameHistory insists that two machines show the same past, as far as they still have it.
func sameHistory(t failer, got, want *Machine) {
	t.Helper()
	if d := difference(past(want), past(got)); d != "" {
		t.Fatalf("who made changes, or when, differs (-want +got):\n%s", d)
	}
	for rev := int64(1); rev <= want.revision; rev++ {
		for _, r := range []command.Range{
			{Key: "\x00", End: "\x00", Revision: rev}, {Key: "/zk", End: "/zl", Revision: rev},
		} {
			g, gotCode := rangeAt(got.View(), &command.Caller{}, &r)
			w, wantCode := rangeAt(want.View(), &command.Caller{}, &r)
			if d := difference(w, g); d != "" || gotCode != wantCode {
				t.Fatalf("revision %d: %v, want %v (-want +got):\n%s", rev, gotCode, wantCode, d)
			}
			gotRead, _ := got.View().fetch(&command.Caller{}, &r, &RangeResult{})
			if wantRead, _ := want.View().fetch(&command.Caller{}, &r, &RangeResult{}); gotRead != wantRead {
				t.Fatalf("revision %d: went through %d, want %d: txns are refused by it", rev, gotRead, wantRead)
			}
		}
	}
}
