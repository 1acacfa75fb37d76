package zkfile

import (
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// Stream is the data of a running ZooKeeper as its leader sends them to another server: first a snapshot, and then each
// committed transaction. The leader goes on while it sends the snapshot, so the data are only complete when the
// transactions of that time have been added.
type Stream struct {
	// FromLeader says that the snapshot does not come from a file. Set it before the first Add.
	FromLeader bool

	p replayer
}

// NewStream begins with a snapshot, which has no header and no checksum. The server has reported zxid with it.
// An empty one stands for the tree of a new server.
func NewStream(snapshot []byte, zxid int64) (*Stream, error) {
	if len(snapshot) == 0 && zxid == 0 {
		return &Stream{p: replayer{tree: newTree()}}, nil
	}
	r := &jute.Reader{}
	r.Reset(snapshot)
	t := decodeTree(r)
	if r.Err() != nil || r.Remaining() > 0 {
		return nil, fmt.Errorf("a snapshot of %d bytes: %w", len(snapshot), errBroken)
	}
	return &Stream{p: replayer{tree: t, at: zxid}}, nil
}

// Add adds a transaction, and returns it decoded.
func (s *Stream) Add(transaction []byte) (*command.Replay, error) {
	x, err := decodeTxn(transaction)
	if err != nil {
		return nil, err
	}
	s.maybeComplete(x)
	return &x.Replay, s.p.apply(x)
}

// maybeComplete replays the transaction with the snapshot's own zxid, if the snapshot can lack a part of it.
// ZooKeeper 3.4 raises its zxid after the first operation of a multi (ZOOKEEPER-3127). Before 3.6, it also does so
// before it removes a session (ZooKeeperServer.processTxn).
//
// A file stays incomplete. The server may have restarted from it, and its later transactions then build on that state.
func (s *Stream) maybeComplete(x *txn) {
	switch p := &s.p; {
	case !s.FromLeader || p.count > 0 || x.Zxid != p.at:
	case len(x.Changes) > 1:
		p.tree.replay(x)
	case len(x.Changes) == 1 && x.Changes[0].Kind == command.ChangeClose:
		p.tree.closeSession(x.Changes[0].Owner, nil, x.Zxid)
	}
}

// Zxid returns the zxid of the last transaction.
func (s *Stream) Zxid() int64 { return s.p.at }

// WrittenAfter returns the znodes that were created or set after a zxid, sorted.
func (s *Stream) WrittenAfter(zxid int64) (paths []string) {
	for path, n := range s.p.tree.nodes { // in any order
		if n.stat.mzxid > zxid {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// Differs reports whether the ZooKeeper had another checksum of its tree after the last transaction.
func (s *Stream) Differs() bool { return s.p.summed && s.p.sum != s.p.tree.digest() }

// Machine makes a machine from the data, and uses them up. seed is for state.New.
func (s *Stream) Machine(seed uint64) (*state.Machine, error) { return s.p.machine(seed) }
