package zkfile

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/adler32"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/snappy"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// testdata holds the files of a real ZooKeeper 3.9 that was killed twice. The file znodes has what it then showed to a
// client. TestBackupFromZooKeeper of test/conformance made them, and says how.
const (
	testdata       = "testdata"
	newestSnapshot = "snapshot.19.snappy"
	newestLog      = "log.1a"
	owner          = 72057753503465472 // the session of /1/ephemeral
)

// describe returns the text of all znodes, in the form of the file znodes.
func describe(t *testing.T, m *state.Machine) string {
	t.Helper()
	var lines strings.Builder
	var walk func(path string)
	walk = func(path string) {
		data, s, _ := m.View().Data(&command.Caller{}, path)
		list, _, _ := m.View().ACL(&command.Caller{}, path)
		acl := []string{}
		for _, e := range list {
			acl = append(acl, fmt.Sprintf("{%d %s %s}", e.Perms, e.Scheme, e.ID))
		}
		fmt.Fprintf(&lines, "%s %q %v %v\n", path, data, acl, []any{
			s.Czxid, s.Mzxid, s.Ctime, s.Mtime, s.Version, s.Cversion, s.Aversion, s.EphemeralOwner, s.DataLength, s.NumChildren, s.Pzxid,
		})
		children, _, code := m.View().Children(&command.Caller{}, path)
		if code != state.OK {
			t.Fatalf("children of %s: %v", path, code)
		}
		for _, name := range children {
			if below := strings.TrimSuffix(path, "/") + "/" + name; below != "/zookeeper/config" {
				walk(below)
			}
		}
	}
	walk("/")
	return lines.String()
}

// wanted is what the real ZooKeeper showed.
func wanted(t *testing.T) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(testdata, "znodes"))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// files is a set of files by name, which a test changes.
type files map[string][]byte

func load(t *testing.T) files {
	t.Helper()
	all := files{}
	entries, err := os.ReadDir(filepath.Join(testdata, folder))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if all[e.Name()], err = os.ReadFile(filepath.Join(testdata, folder, e.Name())); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// write writes the files whose names have a prefix into a new directory.
func (f files) write(t *testing.T, prefix string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, folder), 0o700); err != nil {
		t.Fatal(err)
	}
	for name := range f {
		if strings.HasPrefix(name, prefix) {
			f.put(t, dir, name, f[name])
		}
	}
	return dir
}

func (files) put(t *testing.T, dir, name string, b []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, folder, name), b, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestRead(t *testing.T) {
	all := load(t)
	without := func(names ...string) files {
		some := load(t)
		for _, name := range names {
			delete(some, name)
		}
		return some
	}
	cut := load(t)
	cut[newestSnapshot] = cut[newestSnapshot][:100]
	damaged := without("snapshot.0.gz")
	damaged[newestSnapshot] = cut[newestSnapshot]
	for _, c := range []struct {
		name      string
		data, log string
		want      string // in the error; "" for all znodes
	}{
		{"all", all.write(t, ""), "", ""},
		{"a dataLogDir", all.write(t, "snapshot"), all.write(t, "log"), ""},
		{"the newest snapshot is cut", cut.write(t, ""), "", ""},
		{"an older snapshot", without(newestSnapshot).write(t, ""), "", ""},
		{"logs alone", all.write(t, "log"), "", ""},
		{"nothing", all.write(t, "other"), "", errNothing.Error()},
		{"no snapshot that is whole", damaged.write(t, ""), "", newestSnapshot},
		{"a log is missing", without(newestSnapshot, "log.1").write(t, ""), "", "transactions are missing between zxid 0x0 and 0x1a"},
		{"no such directory", "none", "", errNothing.Error()},
	} {
		m, notes, err := Read(Files{DataDir: c.data, LogDir: c.log}, 1)
		switch {
		case c.want != "":
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: %v, want %q", c.name, err, c.want)
			}
		case err != nil:
			t.Errorf("%s: %v", c.name, err)
		default:
			if diff := cmp.Diff(wanted(t), describe(t, m)); diff != "" || strings.Contains(fmt.Sprint(notes), "checksum") {
				t.Errorf("%s (-ZooKeeper +okapi):\n%s%v", c.name, diff, notes)
			}
		}
	}
}

// TestNotesOfRead: the notes name the snapshot, and say what was left out.
func TestNotesOfRead(t *testing.T) {
	all := load(t)
	all[newestSnapshot] = all[newestSnapshot][:100]
	dir := all.write(t, "")
	_, notes, err := Read(Files{DataDir: dir}, 1)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"skipped the snapshot DIR/" + newestSnapshot + ": " + errSnappy.Error(),
		"read the snapshot DIR/snapshot.0.gz",
		"replayed 52 transactions, up to zxid 0x34",
	}
	for i := range notes {
		notes[i] = strings.ReplaceAll(notes[i], filepath.Join(dir, folder), "DIR")
	}
	if diff := cmp.Diff(want, notes); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

// TestKinds: a directory and its files are recognised by their contents.
func TestKinds(t *testing.T) {
	all := load(t)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write([]byte("no snapshot")); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	plain, err := unsnappy(all[newestSnapshot], math.MaxInt)
	if err != nil {
		t.Fatal(err)
	}
	all["plain"], all["other.gz"], all["cut.gz"], all["empty"] = plain, packed.Bytes(), []byte(gzipMagic), nil
	dir := all.write(t, "")
	for name, want := range map[string]bool{
		newestSnapshot: true, "snapshot.0.gz": true, "plain": true, newestLog: false, "other.gz": false, "cut.gz": false, "empty": false, "none": false,
	} {
		if is := IsSnapshot(filepath.Join(dir, folder, name)); is != want {
			t.Errorf("%s is a snapshot: %v, want %v", name, is, want)
		}
	}
	file := t.TempDir()
	if err := os.WriteFile(filepath.Join(file, folder), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if !IsDataDir(dir) || IsDataDir(file) || IsDataDir(filepath.Join(dir, folder)) {
		t.Errorf("a data directory: %v; one with a file: %v; the folder in it: %v", IsDataDir(dir), IsDataDir(file), IsDataDir(filepath.Join(dir, folder)))
	}
}

// A snapshot can have any of the transactions that follow it. This one has all of them, so they change nothing more.
func TestReplayAgain(t *testing.T) {
	logs, err := list(testdata, logPrefix)
	if err != nil {
		t.Fatal(err)
	}
	p := replayer{tree: newTree()}
	for range 2 {
		p.at = 0
		if err := p.replay(logs); err != nil {
			t.Fatal(err)
		}
		if got := p.tree.digest(); !p.summed || got != p.sum {
			t.Errorf("the checksum is %x, want %x, as ZooKeeper wrote it", got, p.sum)
		}
	}
}

// The parts of znodes that clients do not see, and sessions.
func TestReadKindsAndSessions(t *testing.T) {
	snapshots, err := list(testdata, snapshotPrefix)
	if err != nil {
		t.Fatal(err)
	}
	p, err := newReplayer(snapshots, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	if z := p.tree.nodes["/1/ttl"].znode(); z.TTL != 3600_000 || z.Owner != 0 || z.Container {
		t.Errorf("a TTL node became %+v", z)
	}
	if z := p.tree.nodes["/1/container"].znode(); !z.Container || z.Owner != 0 || z.TTL != 0 {
		t.Errorf("a container became %+v", z)
	}
	m, err := p.machine(1)
	if err != nil {
		t.Fatal(err)
	}
	s, found := m.View().Session(owner)
	// These are the bytes of java.util.Random for the id.
	if got := hex.EncodeToString(s.Password[:]); !found || s.TimeoutMS != 40_000 || got != "7f089541a0e9bf95f5041df6e9824d7a" {
		t.Errorf("session %+v with the password %s", s, got)
	}
}

// ends returns where the transactions of a log end, their marks included.
func ends(log []byte) (all []int) {
	at := headerBytes
	for at+frameBytes < len(log) {
		length := int(binary.BigEndian.Uint32(log[at+8:]))
		if length == 0 {
			break
		}
		at += frameBytes + length + 1
		all = append(all, at)
	}
	return all
}

// count returns how many transactions are read from a log.
func count(log []byte) (n int, err error) {
	l := &logReader{name: newestLog, in: bufio.NewReader(bytes.NewReader(log)), size: int64(len(log))}
	err = l.replay(func(*txn) error { n++; return nil })
	return n, err
}

// A log that is damaged anywhere is refused with file and offset, unless the damaged part has no effect.
func TestDamagedLog(t *testing.T) {
	log := load(t)[newestLog]
	marks := ends(log)
	end, refused := marks[len(marks)-1], 0
	for i := range end + frameBytes {
		log[i] ^= 0x10
		n, err := count(log)
		log[i] ^= 0x10
		switch {
		case err != nil:
			refused++
			if text := err.Error(); !strings.Contains(text, newestLog) || i >= headerBytes && !strings.Contains(text, "damaged at offset ") {
				t.Fatalf("byte %d: %v", i, err)
			}
		case n != len(marks):
			t.Fatalf("byte %d is wrong, and %d transactions are read, want %d", i, n, len(marks))
		}
	}
	// All except the version and the id in the header, and the end marks.
	if want := end - 12 - len(marks); refused != want {
		t.Errorf("%d damages were refused, want %d", refused, want)
	}
}

// A log that a crash has cut off anywhere, with or without zeros behind, has all complete transactions.
func TestCutLog(t *testing.T) {
	log := load(t)[newestLog]
	marks := ends(log)
	for end := headerBytes; end <= marks[len(marks)-1]; end++ {
		for _, cut := range [][]byte{log[:end], append(bytes.Clone(log[:end]), make([]byte, len(log)-end)...)} {
			whole := 0
			for _, end := range marks {
				if len(cut) >= end && bytes.Equal(cut[:end], log[:end]) {
					whole++
				}
			}
			n, err := count(cut)
			if err != nil || n != whole {
				t.Fatalf("cut at %d: %d transactions, %v, want %d", end, n, err, whole)
			}
		}
	}
}

// A snapshot that is damaged or cut off anywhere is refused, unless the damaged part has no effect.
func TestDamagedSnapshot(t *testing.T) {
	b := load(t)[newestSnapshot]
	whole, err := decodeSnapshot(newestSnapshot, b)
	if err != nil {
		t.Fatal(err)
	}
	refused := 0
	for i := range b {
		flipped := bytes.Clone(b)
		flipped[i] ^= 0x10
		for _, bad := range [][]byte{flipped, b[:i]} {
			got, err := decodeSnapshot(newestSnapshot, bad)
			if err != nil {
				refused++
			} else if !reflect.DeepEqual(got, whole) {
				t.Fatalf("byte %d is wrong, and so is the tree", i)
			}
		}
	}
	if refused < len(b) {
		t.Errorf("%d damages were refused, of %d", refused, 2*len(b))
	}
}

// transaction encodes one as a log has it.
func transaction(session, zxid int64, op jute.OpCode, record []byte) []byte {
	b := jute.AppendInt32(jute.AppendInt64(nil, session), 0)
	b = jute.AppendInt32(jute.AppendInt64(jute.AppendInt64(b, zxid), 1000), int32(op))
	return append(b, record...)
}

// created encodes a CreateTxn without access list.
func created(path string, ephemeral byte, creates int32) []byte {
	return jute.AppendInt32(append(jute.AppendInt32(jute.AppendInt32(jute.AppendString(nil, path), -1), -1), ephemeral), creates)
}

func (p *replayer) mustPlay(t *testing.T, transactions ...[]byte) {
	t.Helper()
	for _, b := range transactions {
		x, err := decodeTxn(b)
		if err == nil {
			err = p.apply(x)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestCreateAgain: a snapshot may have a node, and lack the access list that came with it.
func TestCreateAgain(t *testing.T) {
	p := replayer{tree: newTree()}
	p.tree.put("/a", &node{data: []byte("newer"), stat: stat{mzxid: 9}})
	p.mustPlay(t, transaction(7, 1, jute.OpCreate, created("/a", 0, 1)))
	if n := p.tree.nodes["/a"]; string(n.data) != "newer" || n.stat.mzxid != 9 || !reflect.DeepEqual(n.acl, openACL) {
		t.Errorf("the node is %+v, want its data, and the access list of the transaction", n)
	}
}

// Servers before 3.6 do not log the nodes that end with a session, and others can be configured not to.
func TestCloseSessionWithoutPaths(t *testing.T) {
	for name, record := range map[string][]byte{"3.5": nil, "a checksum alone": jute.AppendInt64(jute.AppendInt32(nil, 2), 0x123456789)} {
		p := replayer{tree: newTree()}
		p.mustPlay(t,
			transaction(7, 1, jute.OpCreateSession, jute.AppendInt32(nil, 4000)),
			transaction(7, 2, jute.OpCreate, created("/a", 1, 1)),
			transaction(7, 3, jute.OpCreate, created("/b", 0, 2)),
			transaction(7, 4, jute.OpCloseSession, record))
		if p.tree.nodes["/a"] != nil || p.tree.nodes["/b"] == nil || len(p.tree.sessions) > 0 {
			t.Errorf("%s: left are %v and the sessions %v", name, p.tree.paths(), p.tree.sessions)
		}
	}
}

// With closeSessionTxn.enabled=false, the digest directly follows the header.
func TestCloseSessionWithOnlyADigest(t *testing.T) {
	x, err := DecodeTransaction(transaction(7, 4, jute.OpCloseSession, jute.AppendInt64(jute.AppendInt32(nil, digestVersion), 42)))
	if err != nil || !x.HasDigest || x.Digest != 42 || len(x.Changes) != 1 {
		t.Errorf("got %+v, %v", x, err)
	}
}

// TestCloseSessionLeavesNodesOfOthers: a session makes a lock and deletes it, and then another session makes it under
// the same name. It outlasts the first session.
func TestCloseSessionLeavesNodesOfOthers(t *testing.T) {
	p := replayer{tree: newTree()}
	p.mustPlay(t,
		transaction(7, 1, jute.OpCreateSession, jute.AppendInt32(nil, 4000)),
		transaction(8, 2, jute.OpCreateSession, jute.AppendInt32(nil, 4000)),
		transaction(7, 3, jute.OpCreate, created("/lock", 1, 1)),
		transaction(7, 4, jute.OpDelete, jute.AppendString(nil, "/lock")),
		transaction(8, 5, jute.OpCreate, created("/lock", 1, 2)),
		transaction(7, 6, jute.OpCloseSession, nil))
	if n := p.tree.nodes["/lock"]; n == nil || n.stat.owner != 8 {
		t.Errorf("left are %v, want /lock with its second owner", p.tree.paths())
	}
}

// A snapshot can have nodes of a session that ended before the log begins.
func TestNodesOfDeadSessions(t *testing.T) {
	p := replayer{tree: newTree()}
	p.mustPlay(t, transaction(7, 1, jute.OpCreate, created("/a", 1, 1)))
	m, err := p.machine(1)
	if err != nil {
		t.Fatal(err)
	}
	if _, code := m.View().Exists(&command.Caller{}, "/a"); code != state.NoNode || !strings.Contains(fmt.Sprint(p.notes), "removed 1 ephemeral") {
		t.Errorf("exists: %v; notes %v", code, p.notes)
	}
}

// The configuration has the time at which each server started.
func TestServersMakeOneMachine(t *testing.T) {
	digests := map[uint64]bool{}
	for started := range int64(3) {
		p := replayer{tree: newTree()}
		p.tree.put(configPath, &node{acl: openACL, stat: stat{mtime: started}})
		m, err := p.machine(uint64(started))
		if err != nil {
			t.Fatal(err)
		}
		digests[m.Digest()] = true
	}
	if len(digests) != 1 {
		t.Errorf("the machines have the digests %v", digests)
	}
}

// A snapshot can be newer than the log, if the end of the log was lost. Sequence numbers still do not go back.
func TestSequenceStaysAhead(t *testing.T) {
	p := replayer{tree: newTree()}
	root := p.tree.nodes[rootPath]
	root.stat.creates, root.stat.pzxid = 5, 9
	p.mustPlay(t, transaction(7, 1, jute.OpCreate, created("/a", 0, 3)))
	if s := root.stat; s.creates != 5 || s.pzxid != 9 {
		t.Errorf("creates %d, pzxid %d, want 5 and 9", s.creates, s.pzxid)
	}
}

// Transactions that a snapshot has are skipped. The server's own transactions are replayed like those of clients.
func TestTransactionsOfTheServer(t *testing.T) {
	set := jute.AppendInt32(jute.AppendBytes(jute.AppendString(nil, configPath), []byte("server.1=a")), 3)
	p := replayer{tree: newTree(), at: 4}
	p.tree.put(configPath, &node{acl: openACL})
	p.mustPlay(t,
		transaction(7, 4, jute.OpCreate, created("/early", 0, 1)),
		transaction(7, 5, jute.OpCreate, created("/container", 0, 1)),
		transaction(0, 6, jute.OpDeleteContainer, jute.AppendString(nil, "/container")),
		transaction(7, 7, jute.OpReconfig, set))
	if p.tree.nodes["/early"] != nil || p.tree.nodes["/container"] != nil {
		t.Errorf("left are %v", p.tree.paths())
	}
	if n := p.tree.nodes[configPath]; string(n.data) != "server.1=a" || n.stat.version != 3 {
		t.Errorf("the configuration is %q in version %d", n.data, n.stat.version)
	}
}

// If the tree differs from ZooKeeper's, the user is told. Other versions compute the checksum in a different way.
func TestTreeDiffersFromItsChecksum(t *testing.T) {
	const ownVersion, newerVersion = 0, 1 // is added to the version of the last checksum
	for version, want := range map[byte]bool{ownVersion: true, newerVersion: false} {
		all := load(t)
		log := all[newestLog]
		marks := ends(log)
		body := log[marks[len(marks)-2]+frameBytes : marks[len(marks)-1]-1]
		body[len(body)-1] ^= 1
		body[len(body)-9] += version
		binary.BigEndian.PutUint64(log[marks[len(marks)-2]:], uint64(adler32.Checksum(body)))
		_, notes, err := Read(Files{DataDir: all.write(t, "")}, 1)
		if told := strings.Contains(fmt.Sprint(notes), "do not match the checksum"); err != nil || told != want {
			t.Errorf("version +%d: %v, %v", version, notes, err)
		}
	}
}

func TestFollows(t *testing.T) {
	const epoch = 1 << 32
	for _, c := range []struct {
		zxid, next int64
		want       bool
	}{
		{0, 1, true}, {5, 6, true}, {5, 7, false}, {5, epoch + 1, true}, {5, 3*epoch + 1, true}, {5, epoch + 2, false}, {epoch + 9, epoch + 1, false},
	} {
		if got := state.FollowsZxid(c.zxid, c.next); got != c.want {
			t.Errorf("%#x follows %#x: %v", c.next, c.zxid, got)
		}
	}
}

// FuzzDecode: any snapshot and any transaction lead to a machine or an error. Checksums give no protection here,
// because other programs can write such files.
func FuzzDecode(f *testing.F) {
	b, err := os.ReadFile(filepath.Join(testdata, folder, newestSnapshot))
	if err != nil {
		f.Fatal(err)
	}
	if b, err = unsnappy(b, math.MaxInt); err != nil {
		f.Fatal(err)
	}
	log, err := os.ReadFile(filepath.Join(testdata, folder, newestLog))
	if err != nil {
		f.Fatal(err)
	}
	from := headerBytes
	for _, end := range ends(log) {
		f.Add(b[headerBytes:], log[from+frameBytes:end-1])
		from = end
	}
	f.Fuzz(func(t *testing.T, snapshot, transaction []byte) {
		r := &jute.Reader{}
		r.Reset(snapshot)
		p := replayer{tree: decodeTree(r)}
		x, err := decodeTxn(transaction)
		if err := errors.Join(r.Err(), err); err != nil {
			return
		}
		p.tree.replay(x)
		p.tree.digest()
		m, err := p.machine(1)
		if (m == nil) != (err != nil) {
			t.Fatalf("machine %v, error %v", m, err)
		}
	})
}

// Data that was read and then written is read again without a change.
func TestWrite(t *testing.T) {
	m, _, err := Read(Files{DataDir: testdata}, 1)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	name, notes, err := Write(dir, m.View())
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := Write(dir, m.View()); err == nil {
		t.Error("a second one is written beside it")
	}
	if len(notes) != 1 || !strings.Contains(notes[0], "2 znodes have a TTL: set extendedTypesEnabled=true") {
		t.Errorf("notes %q", notes)
	}
	if want := fmt.Sprintf("snapshot.%x", m.View().Zxid()); filepath.Base(name) != want {
		t.Errorf("the file is %s, want %s", name, want)
	}
	again, _, err := Read(Files{DataDir: dir}, 1)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(wanted(t), describe(t, again)); diff != "" {
		t.Errorf("-ZooKeeper +written and read:\n%s", diff)
	}
	if a, b := m.Digest(), again.Digest(); a != b {
		t.Errorf("the states have digests %x and %x", a, b)
	}
}

// A single snapshot, compressed or not, gives the state with its zxid.
func TestEncodeAndDecode(t *testing.T) {
	m, _, err := Read(Files{DataDir: testdata}, 1)
	if err != nil {
		t.Fatal(err)
	}
	var plain, packed bytes.Buffer
	if _, err := Encode(&plain, m.View()); err != nil {
		t.Fatal(err)
	}
	z := gzip.NewWriter(&packed)
	if _, err := z.Write(plain.Bytes()); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	for _, b := range [][]byte{plain.Bytes(), packed.Bytes()} {
		again, err := Decode(b, plain.Len()+1, 1)
		if err != nil {
			t.Fatal(err)
		}
		if a, b := m.Digest(), again.Digest(); a != b || m.View().Zxid() != again.View().Zxid() {
			t.Errorf("the states have digests %x and %x, and zxids %x and %x", a, b, m.View().Zxid(), again.View().Zxid())
		}
	}
	for _, damaged := range [][]byte{nil, []byte("ZKSN"), plain.Bytes()[:plain.Len()/2], append([]byte("x"), plain.Bytes()...)} {
		if _, err := Decode(damaged, math.MaxInt, 1); err == nil {
			t.Errorf("%d bytes that are no snapshot are taken for one", len(damaged))
		}
	}
}

// TestZxidOfASnapshot: the zxid is at the end of the snapshot. If these bytes cannot be one, it is the highest of a
// znode.
func TestZxidOfASnapshot(t *testing.T) {
	const highest = 0x100000005
	for _, s := range []stat{{czxid: highest}, {czxid: 1, mzxid: highest}, {czxid: 1, pzxid: highest}} {
		tr := newTree()
		tr.put("/a", &node{stat: s})
		for zxid, want := range map[int64]int64{
			highest: highest, highest + 1: highest + 1, 0x200000001: 0x200000001, 0x2ffffffff: 0x2ffffffff, highest - 1: highest, 0x300000000: highest, -1: highest,
		} {
			b := jute.AppendInt64([]byte("the znodes"), zxid)
			sealed := jute.AppendString(jute.AppendInt64(b, int64(adler32.Checksum(b))), rootPath)
			if got := lastZxid(tr, sealed); got != want {
				t.Errorf("%+v, and %#x at the end: %#x, want %#x", s, zxid, got, want)
			}
			sealed[0]++
			if got := lastZxid(tr, sealed); got != highest {
				t.Errorf("%+v, and %#x with a wrong checksum: %#x, want %#x", s, zxid, got, highest)
			}
		}
		if got := lastZxid(tr, nil); got != highest {
			t.Errorf("%+v, and nothing at the end: %#x", s, got)
		}
	}
}

// A few compressed bytes cannot fill the memory.
func TestDecodeBounded(t *testing.T) {
	const unpacked = 1 << 20
	var zipped, snapped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	if _, err := z.Write(make([]byte, unpacked)); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	snapped.WriteString(snappyMagic + "\x00\x00\x00\x01\x00\x00\x00\x01")
	for range 2 {
		block := snappy.Encode(nil, make([]byte, unpacked/2))
		snapped.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(block))), block...))
	}
	for name, packed := range map[string][]byte{"gzip": zipped.Bytes(), "snappy": snapped.Bytes()} {
		if _, err := Decode(packed, unpacked, 1); !errors.Is(err, errLarge) {
			t.Errorf("%s: %v, want %v", name, err, errLarge)
		}
		if _, err := Decode(packed, unpacked+1, 1); !errors.Is(err, errMagic) {
			t.Errorf("%s with room: %v, want %v", name, err, errMagic)
		}
	}
}

// A snapshot is written while others write, and has none of these changes.
func TestEncodeAside(t *testing.T) {
	m, _, err := Read(Files{DataDir: testdata}, 1)
	if err != nil {
		t.Fatal(err)
	}
	var alone, aside bytes.Buffer
	v, rests := m.View(), 0
	if _, err := Encode(&alone, v); err != nil {
		t.Fatal(err)
	}
	m.SetBounds(state.Bounds{StepKeys: 2})
	v.Aside = func(work func()) {
		rests++
		work()
	}
	if _, err := Encode(&aside, v); err != nil || !bytes.Equal(alone.Bytes(), aside.Bytes()) || rests < 10 {
		t.Errorf("%v: %d and %d bytes, %d rests", err, alone.Len(), aside.Len(), rests)
	}
}

// The user must be told how large the largest znodes are, if ZooKeeper needs a setting for them.
func TestWriteLarge(t *testing.T) {
	p := replayer{tree: newTree()}
	p.tree.put("/large", &node{data: make([]byte, 3_000_000), acl: openACL})
	m, err := p.machine(1)
	if err != nil {
		t.Fatal(err)
	}
	if _, notes, err := Write(t.TempDir(), m.View()); err != nil || len(notes) != 1 || !strings.Contains(notes[0], "-Djute.maxbuffer=3001024") {
		t.Errorf("notes %q, error %v", notes, err)
	}
}

// An access list without entries refuses no client.
func TestEmptyAccessList(t *testing.T) {
	for _, list := range [][]jute.ACL{nil, {}} {
		if got := accessList(list); !reflect.DeepEqual(got, openACL) {
			t.Errorf("%#v became %v", list, got)
		}
	}
}
