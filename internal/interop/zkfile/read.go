package zkfile

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

var (
	errNothing    = errors.New("it has no snapshot and no log of ZooKeeper")
	errNoSnapshot = errors.New("no snapshot is complete: use the files of another server, or a backup; " +
		"if you know that the logs have everything, write snapshot.trust.empty=true into zoo.cfg, as for ZooKeeper")
)

// Files says where the files of a ZooKeeper are.
type Files struct {
	DataDir string
	// LogDir is the dataLogDir. If it is empty, the logs are in the dataDir.
	LogDir string
	// TrustLogs says that the logs have everything if no snapshot is complete (snapshot.trust.empty).
	TrustLogs bool
}

// logDir returns the folder of the logs.
func (f Files) logDir() string { return filepath.Clean(cmp.Or(f.LogDir, f.DataDir)) }

// list returns the snapshots and the logs. As in ZooKeeper, a dataLogDir must have all logs and no snapshots
// (org.apache.zookeeper.server.persistence.FileTxnSnapLog). Otherwise the setting may be new, or wrong.
func (f Files) list() (snapshots, logs []file, err error) {
	snapshots, err = list(f.DataDir, snapshotPrefix)
	if err == nil {
		logs, err = list(f.logDir(), logPrefix)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read ZooKeeper's files: %w", err)
	}
	if f.logDir() == filepath.Clean(f.DataDir) {
		return snapshots, logs, nil
	}
	const advice = "%s is in the %s, and ZooKeeper does not start like this either: name the dataDir and the dataLogDir with which it ran last"
	if misplaced, _ := list(f.DataDir, logPrefix); len(misplaced) > 0 {
		return nil, nil, fmt.Errorf(advice, misplaced[0].name, "dataDir, not in the dataLogDir")
	}
	if misplaced, _ := list(f.LogDir, snapshotPrefix); len(misplaced) > 0 {
		return nil, nil, fmt.Errorf(advice, misplaced[0].name, "dataLogDir, not in the dataDir")
	}
	return snapshots, logs, nil
}

// Read makes a machine with the znodes and sessions from the files of a ZooKeeper. It has no members yet: see
// state.StartNewCluster. notes say what was read, and what was left out. seed is for state.New.
//
// A ZooKeeper that starts with these files has the same znodes, except for the bug that createAgain avoids. Read
// refuses the files if ZooKeeper does, and also if transactions are missing in the middle.
//
// Read does not change the files. The server must not run, because it would write more after they were read.
func Read(from Files, seed uint64) (m *state.Machine, notes []string, err error) {
	snapshots, logs, err := from.list()
	if err != nil {
		return nil, nil, err
	}
	if len(snapshots)+len(logs) == 0 {
		return nil, nil, fmt.Errorf("%s: %w", from.DataDir, errNothing)
	}
	p, err := newReplayer(snapshots, logs, from.TrustLogs)
	if err == nil {
		err = p.replay(logs)
	}
	if err == nil && len(logs) == 0 {
		p.note("warning: %s has no log, so any writes after the snapshot are missing: if this ZooKeeper has a dataLogDir, name that too", from.logDir())
	}
	if err == nil {
		m, err = p.machine(seed)
	}
	return m, p.notes, err
}

// replayer applies transactions to the tree of a snapshot.
type replayer struct {
	tree *tree
	// at is the zxid up to which the tree certainly has all transactions.
	at int64
	// count is the number of replayed transactions.
	count int
	// sum is the checksum that the server had of the tree at the end. summed says that there is one.
	sum    int64
	summed bool
	notes  []string
}

// newReplayer begins with the newest complete snapshot, as ZooKeeper does. A crash can leave incomplete ones.
//
// Without a snapshot, it begins with the tree of a new server if that lacks nothing. Servers of version 3.4 may have
// only logs.
func newReplayer(snapshots, logs []file, trustLogs bool) (p replayer, err error) {
	for _, f := range slices.Backward(snapshots) {
		if p.tree, err = readSnapshot(f.name); err == nil {
			p.at = f.zxid
			p.note("read the snapshot %s", f.name)
			return p, nil
		}
		p.note("skipped the snapshot %s: %v", f.name, err)
		trustLogs = trustLogs && errors.Is(err, errCut)
	}
	p.tree = newTree()
	switch {
	case len(logs) == 0 && snapshots[len(snapshots)-1].zxid == 0: // The server has never written.
	case len(logs) > 0 && trustLogs:
		p.at = logs[0].zxid - 1
	case len(logs) > 0 && len(snapshots) == 0 && logs[0].zxid>>32 <= 1: // The logs begin with the first leader.
	default:
		return p, fmt.Errorf("%w (%s)", errNoSnapshot, strings.Join(p.notes[:min(len(p.notes), 1)], ""))
	}
	return p, nil
}

func (p *replayer) note(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

// replay replays the logs. It begins with the last log that starts at or before the first transaction behind the
// snapshot.
func (p *replayer) replay(logs []file) error {
	first := 0
	for i, f := range logs {
		if f.zxid <= p.at+1 {
			first = i
		}
	}
	var left []string
	for i, f := range logs[first:] {
		torn, err := replayLog(f.name, p.apply)
		switch {
		case errors.Is(err, errEmpty) && first+i == len(logs)-1: // The server has just begun it.
		case err != nil:
			return err
		case torn > 0:
			left = append(left, fmt.Sprintf("left out the end of %s from offset %d: it is a transaction that was not written completely", f.name, torn))
		}
	}
	p.note("replayed %d transactions, up to zxid %#x", p.count, p.at)
	p.notes = append(p.notes, left...)
	if p.summed && p.sum != p.tree.digest() {
		p.note("the restored znodes do not match the checksum in ZooKeeper's log: compare them before you use them")
	}
	return nil
}

// apply replays a transaction, unless the snapshot certainly has it.
func (p *replayer) apply(x *txn) error {
	if x.Zxid <= p.at {
		return nil
	}
	if !state.FollowsZxid(p.at, x.Zxid) {
		return fmt.Errorf("transactions are missing between zxid %#x and %#x: check that all of the dataLogDir is there, or use the files of another server",
			p.at, x.Zxid)
	}
	p.tree.replay(x)
	p.at = x.Zxid
	p.count++
	p.sum, p.summed = x.Digest, x.HasDigest
	return nil
}

// machine makes a machine from the tree, and uses up the tree.
func (p *replayer) machine(seed uint64) (*state.Machine, error) {
	if n := p.tree.removeOrphans(p.at); n > 0 {
		p.note("removed %d ephemeral znodes whose sessions had ended", n)
	}
	if config := p.tree.nodes[configPath]; config != nil {
		// Each server sets its own time there, but the files of all servers must make the same machine.
		config.stat.mtime = 0
	}
	in := state.NewImport(seed)
	for id, timeout := range p.tree.sessions { // in any order: they go into a table
		in.Session(state.Session{ID: id, TimeoutMS: timeout, Password: password(id)})
	}
	for _, name := range p.tree.paths() {
		n := p.tree.nodes[name]
		delete(p.tree.nodes, name) // frees memory for the machine
		if n.acl == nil {
			return nil, fmt.Errorf("znode %q: its ACL is missing in the snapshot", name)
		}
		if err := in.Znode(name, n.znode()); err != nil {
			return nil, err
		}
	}
	return in.Done(-1, p.at), nil
}

func (n *node) znode() *state.Znode {
	s := &n.stat
	z := &state.Znode{
		Data: n.data, ACL: n.acl, Czxid: s.czxid, Mzxid: s.mzxid, Pzxid: s.pzxid, Ctime: s.ctime, Mtime: s.mtime,
		Version: s.version, Aversion: s.aversion, Creates: s.creates,
	}
	z.SetOwnerMark(s.owner)
	return z
}

// password returns the password of a session. ZooKeeper does not store it. It derives it from the id, as the first
// bytes of a java.util.Random (ZooKeeperServer.generatePasswd).
func password(session int64) (b [command.PasswordSize]byte) {
	const secret, multiplier, addend, mask = 0xB3415C00, 0x5DEECE66D, 0xB, 1<<48 - 1
	seed := (uint64(session) ^ secret ^ multiplier) & mask
	for i := range b {
		if i%4 == 0 {
			seed = (seed*multiplier + addend) & mask
		}
		b[i] = byte(seed >> (16 + i%4*8))
	}
	return b
}
