package state

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// unwritable makes each later write of a znode break a rule.
func (w *world) unwritable() { treeOf(w.m).SetFloor(1 << 40) }

// A command that breaks a rule is refused, and everything that it did is undone. Other commands work as before.
func TestDefectiveCommandIsUndone(t *testing.T) {
	s := newStore(t)
	s.put("a=1", "b=1")
	s.ok(&command.LeaseGrant{ID: 7, TTL: 60})
	s.ok(&command.Put{Key: "leased", Lease: 7})
	s.ok(&command.Put{Key: "/zk/leased", Lease: 7})
	var told []Defect
	s.m.UndoDefects(func(d Defect) { told = append(told, d) })
	s.unwritable()
	for _, c := range []command.Command{
		&command.Put{Key: "/zk/x"},
		&command.Txn{Success: []command.Command{&command.Put{Key: "a", Value: []byte("2")}, &command.DeleteRange{Key: "b"}, &command.Put{Key: "/zk/x"}}},
		&command.LeaseRevoke{ID: 7},
		&command.Expire{ID: 7, Term: s.term, Generation: 1},
	} {
		told = nil
		r := s.refused(Defective, c)
		if len(told) != 1 || told[0].Index != s.index || told[0].Kind != c.Kind() || !strings.Contains(told[0].Rule, "in order") {
			t.Errorf("%v: told of %+v", c.Kind(), told)
		}
		if !strings.Contains(r.Detail, "in order") {
			t.Errorf("%v: the client is told %q", c.Kind(), r.Detail)
		}
	}
	if kv, _ := s.kv("a"); string(kv.Value) != "1" {
		t.Errorf("a is %q after a txn that was undone", kv.Value)
	}
	s.put("a=3")
	if got := s.m.leases.get(7); got == nil || len(got.keys) != 1 || len(got.nodes) != 1 {
		t.Errorf("the lease that could not end is %+v", got)
	}
	s.want(Defective, newNode("/n"))
	s.want(Defective, &command.Multi{Ops: []command.Command{newNode("/n"), newNode("/m")}})
}

// The same holds for commands that change tables, which have no versions. Each of these cannot write /zookeeper/config.
func TestDefectLeavesTables(t *testing.T) {
	for _, c := range []command.Command{&command.SetLevel{Level: command.LevelUsers}, &command.PublishMember{ID: 1, ZooKeeper: "one:2181"}} {
		s := newStore(t)
		s.m.members = NewMembership([]Member{{ID: 1}, {ID: 2}})
		if c.Kind() == command.KindPublishMember {
			s.m.members = s.m.members.numbered() // SetLevel does it itself
		}
		s.m.sumTables()
		s.m.UndoDefects(func(Defect) {})
		s.unwritable()
		before := s.m.digestRecords()
		s.refused(Defective, c)
		same(t, "level", s.m.level, command.LevelFirst)
		same(t, "members, users, alarms and all records", s.m.digestRecords(), before)
	}
}

// If not everything can be undone, the member ends: half of the command would stay. It also ends if UndoDefects was not
// called.
func TestDefectThatEndsTheMember(t *testing.T) {
	added := &command.ChangeMembers{Verdict: command.Proceed, Changes: []command.MemberChange{{Action: command.AddMember, ID: 9, Role: command.Voter, PeerURLs: []string{"http://nine:1"}}}}
	for name, c := range map[string]struct {
		breaks func(*Machine)
		cmd    command.Command
	}{
		"a change of members": {func(*Machine) {}, added},
		"without a guard":     {func(m *Machine) { m.UndoDefects(nil) }, &command.Put{Key: "/zk/x"}},
		"a space that is half changed": {func(m *Machine) {
			shape, broken := plainShape(), false
			shape.Size = func(string, *value) int64 {
				if !broken {
					broken = true
					panic("half way")
				}
				return 0
			}
			m.plain = mvcc.NewSpace(shape, 1)
		}, &command.Put{Key: "x"}},
	} {
		s := newStore(t)
		// a member with a number, so that /zookeeper/config lists it
		s.m.members = NewMembership([]Member{{ID: 1, Number: 1, PeerURLs: []string{"http://one:1"}}})
		s.m.UndoDefects(func(Defect) {})
		s.unwritable()
		c.breaks(s.m)
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: the member goes on", name)
				}
			}()
			s.etcd(c.cmd)
		}()
	}
}

// A machine that takes the place of another one, as after a snapshot, works like it.
func TestInheritOptions(t *testing.T) {
	old, told := newStore(t), 0
	old.m.UndoDefects(func(Defect) { told++ })
	old.m.SetBounds(Bounds{StepKeys: 7, StepBytes: 8, RecordBytes: 9, TxnResultBytes: 10, LargeKeys: 11})
	m := New(2)
	m.InheritOptions(old.m.View())
	w := worldOf(t, m, zkSettings())
	same(t, "bounds", m.View().Bounds(), Bounds{StepKeys: 7, StepBytes: 8, RecordBytes: 9, TxnResultBytes: 10, LargeKeys: 11})
	w.unwritable()
	w.must(Defective, etcdCaller(), &command.Put{Key: "/zk/x"})
	same(t, "defects that were reported", told, 1)
}
