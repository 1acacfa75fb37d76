package zkfile

import (
	"bytes"
	"errors"
	"fmt"
	"hash/adler32"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// logOf makes a log that creates one znode for each zxid. end replaces the last bytes of the file.
func logOf(first, last int64, end string) []byte {
	b := jute.AppendInt64(jute.AppendInt32(jute.AppendInt32(nil, logMagic), snapshotVersion), 0)
	for zxid := first; zxid <= last; zxid++ {
		body := transaction(7, zxid, jute.OpCreate, created(fmt.Sprintf("/%x", zxid), 0, int32(zxid)))
		b = append(jute.AppendBytes(jute.AppendInt64(b, int64(adler32.Checksum(body))), body), endMark)
	}
	return append(b[:len(b)-len(end)], end...)
}

// snapshotOf makes a snapshot of a tree that has these znodes besides those of a new server.
func snapshotOf(t *testing.T, names ...string) []byte {
	t.Helper()
	p := replayer{tree: newTree()}
	for _, name := range names {
		p.tree.put(name, &node{acl: openACL})
	}
	m, err := p.machine(1)
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if _, err := Encode(&b, m.View()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestReadAfterCrash: a crash can leave files that are incomplete. What ZooKeeper reads of them is read, and what it
// refuses is refused. A real ZooKeeper 3.8 agrees in each case, except that it does not notice missing transactions.
func TestReadAfterCrash(t *testing.T) {
	empty, one := snapshotOf(t), snapshotOf(t, "/1")
	logs, torn := logOf(1, 3, ""), logOf(1, 4, "\x00")
	for _, c := range []struct {
		name  string
		files files
		want  string // the znodes and the last note, or a part of the error
	}{
		{"a log goes on behind a torn end", files{"snapshot.0": empty, "log.1": torn, "log.4": logOf(4, 5, "")}, "[1 2 3 4 5] left out the end of log.1 from offset 208"},
		{"a log is cut off", files{"snapshot.0": empty, "log.1": logs[:len(logs)-9]}, "[1 2] left out the end of log.1 from offset 144"},
		{"a cut snapshot", files{"snapshot.0": empty, "snapshot.1": one[:99], "log.1": logs}, "[1 2 3] replayed 3 transactions, up to zxid 0x3"},
		{"a snapshot alone", files{"snapshot.1": one}, "[1] " + noLog},
		{"the snapshot of a new server is empty", files{"snapshot.0": nil}, "[] " + noLog},
		{"another snapshot is empty", files{"snapshot.1": nil}, errNoSnapshot.Error()},
		{"no snapshot is complete", files{"snapshot.0": nil, "log.1": logs}, errNoSnapshot.Error()},
		{"there never was a snapshot", files{"log.1": logs}, "[1 2 3] replayed 3 transactions, up to zxid 0x3"},
		{"logs that begin with a later leader", files{"log.300000001": logs}, errNoSnapshot.Error()},
		{"the last log is empty", files{"snapshot.0": empty, "log.1": logs, "log.4": nil}, "[1 2 3] replayed 3 transactions, up to zxid 0x3"},
		{"another log is empty", files{"snapshot.0": empty, "log.1": nil, "log.4": logs}, errEmpty.Error()},
		{"the last log has only its header", files{"snapshot.0": empty, "log.1": logs, "log.4": logs[:headerBytes]}, "[1 2 3] replayed 3 transactions, up to zxid 0x3"},
		{"the header is cut off", files{"snapshot.0": empty, "log.1": logs, "log.4": logs[:headerBytes-1]}, errHeader.Error()},
		{"a log has only zeros", files{"snapshot.0": empty, "log.1": logs, "log.4": make([]byte, 4096)}, errMagic.Error()},
		{"zeros follow", files{"snapshot.0": empty, "log.1": append(logs[:len(logs):len(logs)], make([]byte, 4096)...)}, "[1 2 3] replayed 3 transactions, up to zxid 0x3"},
		{"other bytes follow", files{"snapshot.0": empty, "log.1": append(logs[:len(logs):len(logs)], "no transaction"...)}, "log.1 is damaged at offset 208"},
		{"the last transaction is damaged", files{"snapshot.0": empty, "log.1": logOf(1, 3, "xB")}, "log.1 is damaged at offset 144"},
	} {
		dir := c.files.write(t, "")
		m, notes, err := Read(Files{DataDir: dir}, 1)
		got := ""
		if err != nil {
			got = err.Error()
		} else {
			names, _, _ := m.View().Children(&command.Caller{}, "/")
			got = fmt.Sprint(names[:len(names)-1], " ", notes[len(notes)-1]) // without /zookeeper
		}
		if got = strings.ReplaceAll(strings.ReplaceAll(got, dir+"/version-2/", ""), dir, "."); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s\nwant %s", c.name, got, c.want)
		}
	}
}

// TestTrustLogs: with snapshot.trust.empty, the logs may begin anywhere. A snapshot that is damaged still ends the
// import.
func TestTrustLogs(t *testing.T) {
	const leader = 3 << 32
	all := files{"snapshot.0": nil, "log.300000005": logOf(leader+5, leader+6, "")}
	if m, _, err := Read(Files{DataDir: all.write(t, ""), TrustLogs: true}, 1); err != nil || m.View().Zxid() != leader+6 {
		t.Errorf("an unfinished snapshot: %v", err)
	}
	all["snapshot.0"] = snapshotOf(t)
	all["snapshot.0"][50]++
	if _, _, err := Read(Files{DataDir: all.write(t, ""), TrustLogs: true}, 1); !errors.Is(err, errNoSnapshot) {
		t.Errorf("a damaged snapshot: %v", err)
	}
}

// TestFoldersOfFiles: a dataLogDir that may be wrong is refused. Otherwise the newest transactions could be missing.
func TestFoldersOfFiles(t *testing.T) {
	all := files{"snapshot.0": snapshotOf(t), "log.1": logOf(1, 3, "")}
	data, snapshots, logs := all.write(t, ""), all.write(t, "snapshot"), all.write(t, "log")
	for _, c := range []struct {
		from Files
		want string
	}{
		{Files{DataDir: data}, ""},
		{Files{DataDir: data, LogDir: data + "/"}, ""},
		{Files{DataDir: snapshots, LogDir: logs}, ""},
		{Files{DataDir: snapshots, LogDir: t.TempDir()}, ""},
		{Files{DataDir: data, LogDir: logs}, "log.1 is in the dataDir"},
		{Files{DataDir: snapshots, LogDir: data}, "snapshot.0 is in the dataLogDir"},
	} {
		if _, _, err := Read(c.from, 1); (err != nil) != (c.want != "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v, want %q", c.from, err, c.want)
		}
	}
}

// TestCreateOfOldServers: ZooKeeper 3.3 does not log the new value of the parent's counter. Each znode adds one.
func TestCreateOfOldServers(t *testing.T) {
	p := replayer{tree: newTree()}
	for zxid, name := range []string{1: "/a", 2: "/b"} {
		if name != "" {
			record := created(name, 0, 0)
			p.mustPlay(t, transaction(7, int64(zxid), jute.OpCreate, record[:len(record)-4]))
		}
	}
	if s := p.tree.nodes[rootPath].stat; s.creates != 2 || s.pzxid != 2 {
		t.Errorf("creates %d, pzxid %d, want 2 and 2", s.creates, s.pzxid)
	}
}

const noLog = "warning: . has no log, so any writes after the snapshot are missing: if this ZooKeeper has a dataLogDir, name that too"
