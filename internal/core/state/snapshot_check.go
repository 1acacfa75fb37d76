package state

import (
	"errors"

	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// ErrCorrupt says that Load would refuse a snapshot of the state.
var ErrCorrupt = errors.New("the data in this member's memory are corrupt")

// exportCheck does the checks of Load on what an Export writes, without a second copy of the state. So an unreadable
// snapshot does not replace a good one, or the log.
//
// It lacks one check: the size of the history is a part of the digest too. See DigestError.
type exportCheck struct {
	// rest is the digest of the machine, less the hashes of the live records so far. It must end at 0.
	rest uint64
	// isMalformed says that a record has failed another check.
	isMalformed bool
	// key is the last key of the present space, and acl the last ACL that was hashed. Most znodes share one.
	key string
	acl *accessList
}

func (c *exportCheck) hasFailed() bool { return c.rest != 0 || c.isMalformed }

// state loads the first record.
func (c *exportCheck) state(record []byte) {
	l := &loader{m: newMachine(0)}
	if l.record(recordState, record) != nil {
		c.isMalformed = true
		return
	}
	l.m.sumTables()
	c.rest -= l.m.digestRecords()
}

func (c *exportCheck) lease(l *lease) { c.rest -= digestLease(l) }

// beginKey checks the order of the keys.
func (c *exportCheck) beginKey(key string) {
	c.isMalformed, c.key = c.isMalformed || key <= c.key, key
}

func (c *exportCheck) value(v *plainVersion, isLive bool) {
	if isLive {
		c.rest -= digestValue(c.key, v.Rev, &v.Record)
	}
}

func (c *exportCheck) node(v *treeVersion, isLive bool) {
	c.isMalformed = c.isMalformed || v.Record.kind > implicit
	if !isLive {
		return
	}
	c.rest -= digestNode(c.key, &v.Record)
	if acl := v.Record.acl; acl != nil && acl != c.acl { // digestNode uses only the stored hash.
		c.acl, c.rest = acl, c.rest+acl.digest-digestACL(acl.entries)
	}
}

// checkVersion checks the order of a version and the one before it, as loadKey does. older may be nil.
func checkVersion[R any](c *exportCheck, v, older *mvcc.Version[R]) {
	seq, rev := uint64(0), int64(0)
	if older != nil {
		seq, rev = older.Seq(), older.Rev
	}
	c.isMalformed = c.isMalformed || v.Seq() <= seq || v.Rev < rev
}
