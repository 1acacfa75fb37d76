package state

import (
	"errors"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestRecordsAreChecked reads parts of records that no program writes, beside similar ones that are whole.
func TestRecordsAreChecked(t *testing.T) {
	members := func(ids, removed []uint64) func(*encoder) {
		ms := Membership{Removed: removed}
		for _, id := range ids {
			ms.Members = append(ms.Members, Member{ID: id, Elections: 3888})
		}
		return func(e *encoder) { e.members(ms, newestFormat) }
	}
	readMembers := func(d *decoder) { d.members(newestFormat) }
	declared := func(ids ...uint64) func(*encoder) {
		return func(e *encoder) {
			e.declared(each(len(ids), func(i int) Declaration { return Declaration{Member: ids[i]} }))
		}
	}
	readDeclared := func(d *decoder) { d.declared() }
	times := func(all ...timePoint) func(*encoder) { return func(e *encoder) { e.timeline(all) } }
	readTimes := func(d *decoder) { d.timeline(10) }
	author := func(n uint64, name string) func(*encoder) { return func(e *encoder) { e.uint(n); e.string(name) } }
	readAuthor := func(d *decoder) { (&authorCodec{}).read(d, &authors{}, versionByOther) }
	ints := func(x int64) func(*encoder) { return func(e *encoder) { e.ints(x) } }
	readInt32 := func(d *decoder) { d.int32() }
	readLease := func(d *decoder) { d.lease() }
	node := func(z znode, bits byte) func(*encoder) {
		z.acl = newAccessList(openList())
		return func(e *encoder) { e.node(&z, bits) }
	}
	readNode := func(bits byte) func(*decoder) {
		return func(d *decoder) { d.node(&znode{}, bits, &znode{}, &aclTable{}) }
	}
	cut := func(write func(*encoder)) func(*encoder) {
		return func(e *encoder) { write(e); e.b = e.b[:len(e.b)-1] }
	}
	auth := func(e *encoder) { e.auth(newAuth()) }
	session := func(e *encoder) { e.lease(&lease{id: 1, kind: leaseSession}) }
	for _, c := range []struct {
		name  string
		write func(*encoder)
		read  func(*decoder)
		whole bool
	}{
		{"members", members([]uint64{1, 2}, []uint64{3, 4}), readMembers, true},
		{"members out of order", members([]uint64{2, 1}, nil), readMembers, false},
		{"a member twice", members([]uint64{2, 2}, nil), readMembers, false},
		{"former members out of order", members(nil, []uint64{4, 3}), readMembers, false},
		{"a former member twice", members(nil, []uint64{3, 3}), readMembers, false},
		{"declarations", declared(1, 2), readDeclared, true},
		{"declarations out of order", declared(2, 1), readDeclared, false},
		{"a declaration twice", declared(2, 2), readDeclared, false},
		{"times", times(timePoint{5, 9, 1}, timePoint{6, 10, 2}), readTimes, true},
		{"times without a change between them", times(timePoint{5, 9, 1}, timePoint{6, 9, 1}), readTimes, false},
		{"a time that is to come", times(timePoint{5, 11, 1}), readTimes, false},
		{"a new author", author(1, "ann"), readAuthor, true},
		{"an author that was not named", author(2, "ann"), readAuthor, false},
		{"a number of 32 bits", ints(-1 << 31), readInt32, true},
		{"a number of more bits", ints(1 << 31), readInt32, false},
		{"users", auth, func(d *decoder) { d.auth() }, true},
		{"users with part of a key", func(e *encoder) { auth(e); e.b = e.b[:10] }, func(d *decoder) { d.auth() }, false},
		{"a session", session, readLease, true},
		{"a session with part of a password", cut(session), readLease, false},
		{"a lease of no kind", func(e *encoder) { e.lease(&lease{id: 1, kind: leaseSession + 1}) }, readLease, false},
		{"a znode", node(znode{kind: implicit}, 0), readNode(0), true},
		{"a znode of no kind", node(znode{kind: implicit + 1}, 0), readNode(0), false},
		{"a znode with the ACL of none", node(znode{}, versionSharesACL), readNode(versionSharesACL), false},
	} {
		var e encoder
		c.write(&e)
		d := decoder{b: e.b}
		if c.read(&d); d.bad == c.whole || c.whole && len(d.b) > 0 {
			t.Errorf("%s: refused %v, %d bytes are left", c.name, d.bad, len(d.b))
		}
	}
}

// TestLoadMembers: the members can be read without the rest, also those of a snapshot that is damaged behind them.
func TestLoadMembers(t *testing.T) {
	s := founded(t)
	s.raise(command.LevelClickHouse)
	s.must(OK, command.Caller{}, &command.PublishMember{ID: 9, Name: "n9", ZooKeeper: "n9:2181", Elections: 3888})
	s.must(OK, command.Caller{}, &command.PublishMember{ID: 9, Name: "n9", ZooKeeper: "n9:2181"}) // which keeps the port
	if m, _ := s.m.members.ByID(9); m.Elections != 3888 {
		t.Errorf("the member is %+v", m)
	}
	written := snapshot(t, s.m)
	same(t, "members after a load", reload(t, s.m).View().Members(), s.m.members)
	got, err := LoadMembers(&tape{kinds: written.kinds[:1], data: written.data[:1]})
	if same(t, "members alone", got, s.m.members); err != nil {
		t.Error(err)
	}
	if got, err := LoadMembers(&tape{}); err == nil || len(got.Members) > 0 {
		t.Errorf("without a record: %v, %+v", err, got)
	}
	if got, err := LoadMembers(&tape{kinds: written.kinds[1:], data: written.data[1:]}); !errors.Is(err, ErrSnapshot) || len(got.Members) > 0 {
		t.Errorf("without the first record: %v, %+v", err, got)
	}
}
