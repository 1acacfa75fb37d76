package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// imported makes a machine from the rows and leases of another.
func imported(t failer, v View) *Machine {
	t.Helper()
	in, rows := NewImport(5), NewRows(v)
	for {
		key, value, ok := rows.Next()
		if !ok {
			break
		}
		var row mvccpb.KeyValue
		if err := proto.Unmarshal(value, &row); err != nil {
			t.Fatalf("row %q: %v", key, err)
		}
		kv := keyValueOf(&row)
		kv.ModRevision = int64(binary.BigEndian.Uint64(key))
		if err := in.Row(&kv, len(key) == 18); err != nil {
			t.Fatalf("row %q: %v", key, err)
		}
	}
	for _, l := range v.Leases() {
		if !l.Session {
			in.Lease(l.ID, l.TTL)
		}
	}
	return in.Done(v.CompactRevision(), v.Zxid())
}

// importedTree makes a machine from the znodes and sessions of another, as from the files of a ZooKeeper.
func importedTree(t failer, v View) *Machine {
	t.Helper()
	in := NewImport(5)
	for _, s := range v.Sessions() {
		in.Session(s)
	}
	v.Znodes(func(path string, z *Znode) {
		if _, lives := v.Session(z.Owner); z.Owner != 0 && !lives {
			return // it is of a lease
		}
		if err := in.Znode(path, z); err != nil {
			t.Fatalf("%v", err)
		}
	})
	return in.Done(-1, v.Zxid())
}

// beginAnyhow begins with a machine that has settings: a new one, or the first one of a cluster that is restored from a
// backup.
func beginAnyhow(t *rapid.T, settings command.Settings) draw {
	from := rapid.SampledFrom([]string{"nothing", "a member", "an etcd", "a ZooKeeper"}).Draw(t, "begins with")
	if from == "nothing" {
		return begin(t, settings)
	}
	d := begin(t, randomSettings(t))
	d.run(15)
	switch from {
	case "an etcd":
		d.m = imported(t, d.m.View())
	case "a ZooKeeper":
		d.m = importedTree(t, d.m.View())
	}
	if d.chance(50) {
		d.m.SkipRevisions(pick[int64](d, "bump", 1, 1000))
	}
	StartNewCluster(d.m, []Member{{ID: 1, Number: 1, Name: "n1"}})
	if _, found := d.m.View().KeyInTree(settings.TreePrefix); found {
		settings.TreePrefix = ""
	}
	auditMachine(t, d.m)
	d.m.Apply(next(d.m, command.Proposal{Command: &command.Bootstrap{Settings: settings}}), &Output{}, nil)
	return d
}

// Whatever was applied and compacted: a machine that is made from the rows has the same keys at each revision, the same
// changes and the same leases, and takes commands alike.
func TestImport(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		settings := command.Settings{TreePrefix: "/zk", TreeHistory: 20_000}
		d := begin(t, settings)
		d.run(60)
		m := d.m
		n := imported(t, m.View())
		checkRows(t, n.View())
		same(t, "rows", rowsOf(t, n.View()), rowsOf(t, m.View()))
		for _, l := range n.View().Leases() {
			want, _ := m.View().Lease(l.ID)
			want.Generation, want.Ephemerals = 1, 0 // rows have no znodes
			same(t, "lease", l, want)
		}
		StartNewCluster(n, []Member{{ID: 1}})
		var out Output
		n.Apply(next(n, command.Proposal{Command: &command.Bootstrap{Settings: settings}}), &out, nil)
		auditMachine(t, n)
		sameState(t, "loaded", reload(t, n), n)
		n.Apply(next(n,
			command.Proposal{Caller: etcdCaller(), Command: &command.DeleteRange{Key: "\x00", End: "\x00"}},
			command.Proposal{Caller: etcdCaller(), Command: &command.Put{Key: "a"}},
		), &out, nil)
		auditMachine(t, n)
		if r := out.Results[1]; r.Code != OK || r.Revision <= m.revision || r.Zxid <= m.zxid {
			t.Fatalf("a put after %d, zxid %x: %+v", m.revision, m.zxid, r)
		}
	})
}

func TestImportRefusesDisorder(t *testing.T) {
	in := NewImport(1)
	for _, rev := range []int64{5, 5, 4, 0, -1} {
		want := error(nil)
		if rev < 5 {
			want = ErrRowOrder
		}
		if err := in.Row(&KeyValue{Key: fmt.Sprint(rev), ModRevision: rev}, false); !errors.Is(err, want) {
			t.Errorf("revision %d: %v, want %v", rev, err, want)
		}
	}
}

func TestSkipRevisions(t *testing.T) {
	s := newStore(t)
	s.put("a=1")
	s.m.SkipRevisions(1000)
	StartNewCluster(s.m, []Member{{ID: 1}})
	loaded := reload(t, s.m)
	for _, m := range []*Machine{s.m, loaded} {
		m.Apply(next(m), &Output{}, nil)
	}
	sameState(t, "after an entry without commands", loaded, s.m)
	s.index = s.m.index
	s.put("b=2")
	same(t, "rows", rowsOf(t, s.m.View()), []string{"2/0 a=1 c2 m2 v1", "1003/0 b=2 c1003 m1003 v1"})
	if plain, tree := s.m.View().Log(false).Floor(), s.m.View().Log(true).Floor(); plain != 1002 || tree != 1002 {
		t.Errorf("the history of keys begins at %d, that of the tree at %d", plain, tree)
	}
	s.make("/node")
	s.audit()
	sameState(t, "loaded", reload(t, s.m), s.m)
}

// importedAt makes the first machine of a cluster that begins with an etcd at a revision. Its one key names a lease.
func importedAt(t failer, revision, lease int64) *Machine {
	t.Helper()
	in := NewImport(1)
	if err := in.Row(&KeyValue{Key: "a", CreateRevision: revision, ModRevision: revision, Version: 1, Lease: lease}, false); err != nil {
		t.Fatalf("%v", err)
	}
	m := in.Done(revision, 0)
	StartNewCluster(m, []Member{{ID: 1, PeerURLs: []string{"http://a:1"}}})
	return m
}

// A tree works after an import with a revision far above all sequence numbers, with and without keys. It also works in
// data directories of older programs, which stamped a znode with that revision.
func TestTreeBehindAnImport(t *testing.T) {
	for _, prefix := range []string{"", "/zk"} {
		for _, by := range []string{"this program", "an older one", "an older one, which wrote the settings"} {
			settings := command.Settings{TreePrefix: prefix, TreeHistory: 5000}
			m := importedAt(t, 1000, 0)
			if by != "this program" {
				m.seq++
				treeOf(m).Update(treeOf(m).Get(configPath), m.seq, m.revision, *m.node(configPath))
				m.publish()
			}
			if by == "an older one, which wrote the settings" {
				m.Apply(next(m, command.Proposal{Command: &command.Bootstrap{Settings: settings}}), &Output{}, nil)
			}
			if by != "this program" {
				m = reload(t, m)
			}
			w := worldOf(t, m, settings)
			w.make("/a")
			w.must(OK, command.Caller{}, judged(command.MemberChange{Action: command.AddMember, ID: 4, PeerURLs: []string{"http://b:1"}}))
			w.now += 10_000
			w.make("/b")
			auditMachine(t, w.m)
			if floor := treeOf(w.m).Floor(); floor == 0 || floor > w.m.treeStamp() {
				t.Errorf("prefix %q, restored by %s: the history begins at %d, and is at %d", prefix, by, floor, w.m.treeStamp())
			}
			sameState(t, by, reload(t, w.m), w.m)
		}
	}
}

// A read of the tree at a revision at which it is not known is refused, rather than answered with nothing.
func TestTreeBeforeAnImport(t *testing.T) {
	tree := NewImport(1)
	if err := tree.Znode("/a", &Znode{ACL: openList()}); err != nil {
		t.Fatal(err)
	}
	moved := tree.Done(-1, 5)
	moved.SkipRevisions(998)
	StartNewCluster(moved, []Member{{ID: 1}})
	for name, m := range map[string]*Machine{"an etcd": importedAt(t, 1000, 0), "a ZooKeeper, moved on": moved} {
		s := &store{worldOf(t, reload(t, m), zkSettings())}
		s.put("/zk/b=1")
		for rev, want := range map[int64]Code{500: Compacted, 999: Compacted, 1000: OK, 1001: OK} {
			if _, code := s.get(command.Range{Key: "/zk/a", Revision: rev}); code != want {
				t.Errorf("%s: the tree at revision %d: %v, want %v", name, rev, code, want)
			}
		}
	}
}

// A key whose lease was not in the backup has no lease. Neither a lease nor a session that gets the id later takes the
// key along, on any member.
func TestImportedKeyWithoutItsLease(t *testing.T) {
	for _, c := range []command.Command{&command.LeaseGrant{ID: 77, TTL: 5}, &command.OpenSession{ID: 77, Timeout: 5000}} {
		w := worldOf(t, importedAt(t, 1000, 77), zkSettings())
		w.must(OK, command.Caller{}, c)
		for _, m := range []*Machine{w.m, reload(t, w.m)} {
			m.Apply(next(m, command.Proposal{Command: &command.Expire{ID: 77, Generation: 1, Term: m.term}}), &w.out, nil)
			if m.liveKey("a") == nil || w.out.Results[0].Code != OK {
				t.Errorf("behind %T its end comes to %v, and the key lives: %v", c, w.out.Results[0].Code, m.liveKey("a") != nil)
			}
			auditMachine(t, m)
		}
	}
}

func TestKeyInTree(t *testing.T) {
	in := NewImport(1)
	for i, key := range []string{"/zj", "/zk1", "/zl"} {
		if err := in.Row(&KeyValue{Key: key, ModRevision: int64(i + 2)}, false); err != nil {
			t.Fatal(err)
		}
	}
	v := in.Done(-1, 0).View()
	for prefix, want := range map[string]string{"/zk": "/zk1", "/z": "/zj", "/zm": "", "": "", "/zk2": ""} {
		if got, found := v.KeyInTree(prefix); got != want || found != (want != "") {
			t.Errorf("%q covers %q (%v), want %q", prefix, got, found, want)
		}
	}
}

// In a cluster that begins with a backup, ZooKeeper clients see its own members, not those of the backup.
func TestRefoundConfig(t *testing.T) {
	s := newStore(t)
	StartNewCluster(s.m, []Member{
		{ID: 7, Number: 1, Name: "a", PeerURLs: []string{"http://a:1"}}, {ID: 3, Number: 2, Name: "b", PeerURLs: []string{"http://b:1"}},
	})
	data, stat, code := s.m.View().Data(&command.Caller{Protocol: command.ZooKeeper}, configPath)
	same(t, "code", code, OK)
	same(t, "config", string(data), fmt.Sprintf("server.1=a:1:0:participant\nserver.2=b:1:0:participant\nversion=%x", s.m.zxid))
	same(t, "mzxid", stat.Mzxid, s.m.zxid)
	s.audit()
}

// znodesOf returns all znodes as they are imported, and the Stats that clients see. Statistics of quotas are left out,
// because an import counts them again.
func znodesOf(m *Machine) (nodes map[string]Znode, stats map[string]Stat) {
	nodes, stats = map[string]Znode{}, map[string]Stat{}
	m.View().Znodes(func(path string, z *Znode) {
		n, s := *z, m.node(path).stat()
		if nameOf(path) == statsName {
			n.Data, s.DataLength = nil, 0
		}
		nodes[path], stats[path] = n, s
	})
	return nodes, stats
}

// Whatever ZooKeeper clients did: a machine that is made from the znodes and sessions has the same, and takes commands
// alike.
func TestImportZnodes(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		settings := command.Settings{ExtendedTypes: true} // without keys in the tree, which ZooKeeper has not
		d := begin(t, settings)
		d.run(60)
		m := d.m
		nodes, stats := znodesOf(m)
		n := importedTree(t, m.View())
		auditMachine(t, n)
		gotNodes, gotStats := znodesOf(n)
		same(t, "number of znodes", len(nodes), treeOf(m).Sizes().Keys)
		same(t, "znodes", gotNodes, nodes)
		same(t, "what clients see", gotStats, stats)

		StartNewCluster(n, []Member{{ID: 1}})
		settings.TreePrefix = "/zk"
		var out Output
		n.Apply(next(n, command.Proposal{Command: &command.Bootstrap{Settings: settings}}), &out, nil)
		sameState(t, "loaded", reload(t, n), n)
		n.Apply(next(n, command.Proposal{Caller: etcdCaller(), Command: &command.Put{Key: "/zk/a/new", Value: []byte("x")}}), &out, nil)
		auditMachine(t, n)
		if r := out.Results[0]; r.Code == OK && r.Zxid <= m.zxid {
			t.Fatalf("a put after zxid %x: %+v", m.zxid, r)
		}
	})
}

// The statistics of quotas are counted again, and clients can reconnect to their sessions.
func TestImportQuotaAndSession(t *testing.T) {
	in := NewImport(1)
	in.Session(Session{ID: 7, Password: passwordOf(7), TimeoutMS: 4000})
	for _, n := range []struct {
		path string
		Znode
	}{
		{"/a", Znode{Data: []byte("12")}},
		{"/a/b", Znode{Data: []byte("345"), Owner: 7}},
		{"/zookeeper/quota/a", Znode{}},
		{"/zookeeper/quota/a/" + limitsName, Znode{Data: []byte("count=1,bytes=-1")}},
		{"/zookeeper/quota/a/" + statsName, Znode{Data: []byte("count=9,bytes=9")}},
	} {
		n.ACL = openList()
		if err := in.Znode(n.path, &n.Znode); err != nil {
			t.Fatal(err)
		}
	}
	for path, want := range map[string]error{"/c/d": errNoParent, "/c": errNoOwner, "/a/b/c": errBadParent} {
		if err := in.Znode(path, &Znode{ACL: openList(), Owner: map[error]int64{errNoOwner: 8}[want]}); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", path, err, want)
		}
	}
	if err := in.Znode("/c/", &Znode{}); err == nil {
		t.Error("a path that ends with / was taken")
	}
	m := in.Done(-1, 5)
	if got := string(m.node("/zookeeper/quota/a/" + statsName).data); got != "count=2,bytes=5" {
		t.Errorf("statistics %s, want 2 nodes and 5 bytes", got)
	}
	var out Output
	m.Apply(&Entry{Index: 1, Term: 1, Batch: command.Batch{Proposals: []command.Proposal{
		{Command: &command.Bootstrap{}},
		{Command: &command.AttachSession{ID: 7, Password: passwordOf(8), Timeout: 4000}},
		{Command: &command.AttachSession{ID: 7, Password: passwordOf(7), Timeout: 4000}},
	}}}, &out, nil)
	if bad, good := out.Results[1].Code, out.Results[2].Code; bad == OK || good != OK {
		t.Errorf("with a wrong password %v, with the right one %v", bad, good)
	}
}

// TestImportOfTakenIDs: a session or lease with an id that is taken is ignored, and one without an id.
func TestImportOfTakenIDs(t *testing.T) {
	in := NewImport(1)
	in.Lease(0, 5)
	in.Lease(7, 5)
	in.Lease(7, 6)
	in.Session(Session{ID: 7, TimeoutMS: 4000})
	in.Session(Session{TimeoutMS: 4000})
	in.Session(Session{ID: 8, TimeoutMS: 4000})
	in.Session(Session{ID: 8, TimeoutMS: 5000})
	in.Lease(8, 6)
	same(t, "leases", in.Done(-1, 0).View().Leases(), []Lease{
		{ID: 7, TTL: 5, TTLMS: 5000, Generation: 1}, {ID: 8, TTL: 4, TTLMS: 4000, Generation: 1, Session: true},
	})
}

// TestImportUsers: users and roles come in any order. What no command could have made allows nothing.
func TestImportUsers(t *testing.T) {
	role := func(name string, p ...Permission) Role { return Role{Name: name, Permissions: p} }
	for _, c := range []struct {
		name string
		auth Auth
		want string // as authText
	}{
		{"nothing", Auth{Revision: 9}, "1"},
		{"only a user", Auth{Users: []User{{Name: "ann"}}}, "2; ann: [] since 2"},
		{"only a role", Auth{Revision: 9, Roles: []Role{role("r")}}, "9; role r"},
		{
			"all", Auth{
				Enabled: true, Revision: 9,
				Users: []User{{Name: "tom", PasswordHash: "t", Roles: []string{"r", "root", "gone", "a"}, Since: 3}, {Name: "ann", NoPassword: true}},
				Roles: []Role{
					role("r", Permission{Key: "b", End: "c", Use: command.UseRead}, Permission{Key: "z", End: "y"}, Permission{Key: "a", Use: command.UseReadWrite}, Permission{}),
					role("a"),
				},
			}, `9 on; ann: [] since 9 without a password; tom:t [a r root] since 9; role a; role r "a"-"":2 "b"-"c":0`,
		},
	} {
		in := NewImport(1)
		in.Auth(c.auth)
		m := in.Done(-1, 0)
		same(t, c.name, authText(m.auth), c.want)
		same(t, c.name+", loaded", authText(reload(t, m).auth), c.want)
	}

	in := NewImport(1)
	in.Auth(Auth{Enabled: true, Revision: 9, Users: []User{{Name: "tom", Roles: []string{"r"}}}, Roles: []Role{role("r", Permission{Key: "b", End: "c"}, Permission{Key: "a", Use: command.UseWrite})}})
	v := in.Done(-1, 0).View()
	tom := command.Caller{Protocol: command.Etcd, User: "tom", AuthRevision: 9}
	for key, want := range map[string]Code{"b": OK, "a": PermissionDenied, "c": PermissionDenied} {
		same(t, "tom reads "+key, v.MayWatch(&tom, key, ""), want)
	}
}

// TestRefoundedClusterHasItsOwnTokens: a token of root in the copy of a cluster is not valid in the original.
func TestRefoundedClusterHasItsOwnTokens(t *testing.T) {
	s := newGuarded(t)
	first, second := reload(t, s.m), reload(t, s.m)
	for _, m := range []*Machine{first, second} {
		StartNewCluster(m, []Member{{ID: 1, Number: 1, Name: "n1"}})
	}
	if key := first.auth.TokenKey; key == s.m.auth.TokenKey || key != second.auth.TokenKey {
		t.Error("the members of the new cluster have the key of the old one, or different ones")
	}
	sameState(t, "members", first, second)
	reload(t, first)
}
