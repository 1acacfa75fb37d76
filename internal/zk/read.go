package zk

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// treeRead reads the tree for one request: it has the request and the results. Each connection reuses its own for all
// reads, so that a read allocates only what it returns. Nothing is encoded while the view is locked.
type treeRead struct {
	// fn is the method readView. It is made once.
	fn       func(state.View)
	children *childrenCache
	lists    budget.Turns
	hasTurn  bool
	// requestBytes is the largest request that the server takes.
	requestBytes int
	item         *item
	caller       command.Caller

	// alive says that the session exists and is attached here. closeRequested says that the client is closing it. local
	// says that only this member knows the session, so no view has it.
	alive, closeRequested, local bool
	result                       readResult
	// parts are the results of a multiRead. bytes is their approximate size in the reply.
	parts []readResult
	bytes int
}

const (
	// stepReads is the number of operations of a multiRead in one step. The applier can work between two steps.
	stepReads = 256
	// multiReadMax bounds the results of a multiRead, in bytes; the last one may go beyond. Without it, a request of 1
	// MiB could ask for 65,000 copies of the largest node.
	multiReadMax = 64 << 20
)

// readResult is the result of one read.
type readResult struct {
	code         state.Code
	data         []byte
	stat         state.Stat
	names        []string
	encodedNames []byte // encoded names, instead of names
	// stats and values belong to the children in names. bytes is the approximate size of a list that may become long.
	stats  []jute.Stat
	values [][]byte
	bytes  int
	acl    []command.ACL
	count  int32
}

// read reads what an item asks for, from the tree at the connection's position. An error is why the connection ends
// instead.
func (l *treeRead) read(c *conn, it *item) error {
	l.item, l.caller, l.closeRequested, l.local = it, c.caller, c.closeRequested, c.opening != nil
	l.caller.Identities = it.identities
	l.result, l.parts, l.bytes = readResult{}, l.parts[:0], 0
	defer func() { l.item = nil }()
	for {
		switch ok := c.srv.replica.ReadTree(c.at.seq, c.at.zxid, l.fn); {
		case !ok:
			return errPositionGone
		case !l.alive && !c.closeRequested:
			return errSessionGone
		case it.code != jute.CodeOK || len(l.parts) == len(it.reads):
			return nil
		}
	}
}

// readView runs while the view is locked. It reads nothing if the session has ended, or is attached to another
// connection, unless the client itself has closed it. Even an old view has the current sessions.
func (l *treeRead) readView(v state.View) {
	s, ok := v.Session(l.caller.Session)
	l.alive = l.local || ok && s.Generation == l.caller.Generation
	if !l.alive && !l.closeRequested {
		return
	}
	it := l.item
	if it.code != jute.CodeOK {
		return
	}
	if it.op != jute.OpMultiRead {
		l.result.read(v, l, &readOp{op: it.op, path: it.path, extended: it.extended}, l.children)
		l.finish(v, it.op, it.path, &l.result)
		return
	}
	rest := it.reads[len(l.parts):]
	for _, op := range rest[:min(len(rest), stepReads)] {
		if l.bytes > multiReadMax {
			it.code = codeTooMuch
			return
		}
		var part readResult
		part.read(v, l, &op, nil)
		l.finish(v, op.op, op.path, &part)
		l.parts = append(l.parts, part)
		l.bytes += part.size()
	}
}

// finish completes the result of one operation. If a node does not exist, it may be one that only ClickHouse Keeper
// has. A result that has become too long is refused.
func (l *treeRead) finish(v state.View, op jute.OpCode, path string, s *readResult) {
	if s.code == state.NoNode && (op == jute.OpGetData || op == jute.OpExists) {
		if data, is := keeperNode(path, v, l.requestBytes); is {
			s.code, s.data = state.OK, data
		}
	}
	if s.bytes > multiReadMax {
		l.item.code = codeTooMuch
	}
}

// read carries out one operation. If cache has the names of the children, it takes them from there.
func (s *readResult) read(v state.View, l *treeRead, o *readOp, cache *childrenCache) {
	c, path := &l.caller, o.path
	switch o.op {
	case jute.OpExists:
		s.stat, s.code = v.Exists(c, path)
	case jute.OpGetData:
		s.data, s.stat, s.code = v.Data(c, path)
	case jute.OpReconfig: // A caller that may change the members also gets them, whether or not it may read the node.
		s.data, s.stat, s.code = v.Data(&command.Caller{Protocol: command.Internal}, path)
	case jute.OpGetChildren, jute.OpGetChildren2:
		s.names, s.stat, s.code = v.ChildrenUnless(c, path, func(stat *state.Stat) bool {
			s.encodedNames = l.cachedOrTurn(v, cache, path, stat)
			return s.encodedNames != nil
		})
	case jute.OpGetACL:
		s.acl, s.stat, s.code = v.ACL(c, path)
	case jute.OpGetAllChildrenNumber:
		s.count, s.code = v.CountDescendants(c, path)
	case jute.OpGetEphemerals:
		s.names = v.Ephemerals(c.Session)
	default:
		if o.extended != nil {
			s.readClickHouse(v, c, o)
		}
	}
}

// resultEntryBytes is counted for each result and each name, beside its own bytes.
const resultEntryBytes = 100

// size returns the approximate size of the result in a reply.
func (s *readResult) size() int {
	if s.bytes > 0 {
		return s.bytes
	}
	n := resultEntryBytes + len(s.data) + len(s.encodedNames)
	for _, name := range s.names {
		n += 4 + len(name)
	}
	return n
}

// size returns the approximate size of the reply.
func (l *treeRead) size() int { return l.bytes + l.result.size() }

// release drops the results. Call it after each read, also after one that has failed.
func (l *treeRead) release() {
	l.endTurn()
	l.result = readResult{}
	clear(l.parts)
	if cap(l.parts) > queueKeep {
		l.parts = nil
	}
}
