package state

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Schemes of ZooKeeper identities and ACL entries.
const (
	schemeWorld  = "world"  // everybody; only as world:anyone, and only in access lists
	schemeAuth   = "auth"   // in a request: the identities of the caller; never stored
	schemeDigest = "digest" // user:base64(hash)
	schemeIP     = "ip"     // address, in a list with an optional /bits
	schemeX509   = "x509"   // subject of a client certificate
	schemeSASL   = "sasl"   // authorization id
	schemeEtcd   = "etcd"   // an etcd user; no ZooKeeper client can have this identity
	schemeSuper  = "super"  // passes every list; never in a list

	anyone = "anyone"
)

// openList returns ZooKeeper's OPEN_ACL_UNSAFE, which lets everybody do everything.
func openList() []command.ACL {
	return []command.ACL{{Perms: command.PermAll, Scheme: schemeWorld, ID: anyone}}
}

// maxInterned limits the number of access lists in an aclTable, and maxInternedBytes their size together.
const (
	maxInterned      = 4096
	maxInternedBytes = 16 << 20
)

// aclTable makes equal access lists one object. Most trees have a handful of lists and millions of znodes. The table
// only saves memory: nothing depends on whether two equal lists are the same object. So it does not count references.
// When it is full it forgets all lists. Those in use stay with their znodes, and enter the table again with their next
// use.
type aclTable struct {
	byKey   map[string]*accessList
	bytes   int64 // of the lists in byKey
	scratch []byte
	// guards says that some list, which may no longer be in use, does not let everybody read.
	guards bool
	// changedSeq is a sequence number after which no existing znode has got another list. It depends on when the
	// machine was loaded, so no command may use it.
	changedSeq uint64
}

// intern returns the list with these entries. The entries are copied.
func (t *aclTable) intern(entries []command.ACL) *accessList {
	t.guards = t.guards || !slices.ContainsFunc(entries, func(e command.ACL) bool {
		return e.Scheme == schemeWorld && e.ID == anyone && e.Perms&command.PermRead != 0
	})
	size := sizeACL(entries)
	if size > maxInternedBytes {
		return newAccessList(entries)
	}
	t.scratch = appendListKey(t.scratch[:0], entries)
	if l := t.byKey[string(t.scratch)]; l != nil {
		return l
	}
	if t.byKey == nil || len(t.byKey) >= maxInterned || t.bytes+size > maxInternedBytes {
		t.byKey, t.bytes = make(map[string]*accessList), 0
	}
	l := newAccessList(entries)
	t.byKey[string(t.scratch)] = l
	t.bytes += size
	return l
}

// newAccessList copies entries into a list. A text that is in several of them is copied once, because each entry auth
// brings the same identities.
func newAccessList(entries []command.ACL) *accessList {
	texts := make(map[string]string)
	own := func(s string) string {
		if _, known := texts[s]; !known {
			s = strings.Clone(s)
			texts[s] = s
		}
		return texts[s]
	}
	l := &accessList{entries: make([]command.ACL, len(entries)), excess: max(0, sizeACL(entries)-usualListBytes)}
	for i, e := range entries {
		l.entries[i] = command.ACL{Perms: e.Perms, Scheme: own(e.Scheme), ID: own(e.ID)}
	}
	l.digest = digestACL(l.entries)
	return l
}

// appendListKey appends a key to b. Equal lists have equal keys, and different lists have different ones.
func appendListKey(b []byte, entries []command.ACL) []byte {
	for i := range entries {
		e := &entries[i]
		b = binary.AppendVarint(b, int64(e.Perms))
		b = binary.AppendUvarint(b, uint64(len(e.Scheme)))
		b = append(b, e.Scheme...)
		b = binary.AppendUvarint(b, uint64(len(e.ID)))
		b = append(b, e.ID...)
	}
	return b
}

// authMax is how many different entries auth a list may have from feature level 4 on: as many as there are sets of
// permissions. Each stands for all identities of the caller, so a small command with more of them could fill the
// memory.
const authMax = 32

// entriesMax is how many entries a new list may have from feature level 5 on. Every check of a list may go through all
// of it, on all members. A thousand small commands and a list of 50,000 addresses would block all clients for many
// seconds.
const entriesMax = 1000

// fixACL turns the list of a create or setACL into the one to store, as ZooKeeper's PrepRequestProcessor.fixupACL does.
// Repeated entries are dropped. An entry auth is replaced by all identities of the caller that say who it is.
//
// The list is invalid if it is empty or has too many entries, an unknown scheme, a bad id, or an entry auth that stands
// for no identity. Permission bits are taken as they are.
func fixACL(level uint64, c *command.Caller, list []command.ACL) (fixed []command.ACL, ok bool) {
	if len(list) == 0 {
		return nil, false
	}
	if e := &list[0]; len(list) == 1 && e.Scheme != schemeAuth {
		return list, validIdentity(e.Scheme, e.ID) // nearly always
	}
	fixed = make([]command.ACL, 0, len(list))
	auths := 0
	for _, e := range withoutRepeats(list) {
		if e.Scheme != schemeAuth {
			if !validIdentity(e.Scheme, e.ID) {
				return nil, false
			}
			fixed = append(fixed, e)
			continue
		}
		if auths++; auths > authMax && level >= command.LevelCommandBounds {
			return nil, false
		}
		before := len(fixed)
		for _, id := range c.Identities {
			if authenticated(id.Scheme) {
				fixed = append(fixed, command.ACL{Perms: e.Perms, Scheme: id.Scheme, ID: id.ID})
			}
		}
		if c.Protocol == command.Etcd && c.User != "" {
			fixed = append(fixed, command.ACL{Perms: e.Perms, Scheme: schemeEtcd, ID: c.User})
		}
		if len(fixed) == before {
			return nil, false
		}
	}
	return fixed, len(fixed) <= entriesMax || level < command.LevelDeclarations
}

// withoutRepeats returns list without repeated entries. Nearly all lists are short, and are compared pair by pair. A
// long one takes a map: a client may send it to keep the server busy.
func withoutRepeats(list []command.ACL) []command.ACL {
	const short = 8
	var seen map[command.ACL]struct{}
	if len(list) > short {
		seen = make(map[command.ACL]struct{}, len(list))
	}
	out := make([]command.ACL, 0, len(list))
	for _, e := range list {
		if seen == nil {
			if !contains(out, e) {
				out = append(out, e)
			}
			continue
		}
		if _, repeat := seen[e]; !repeat {
			seen[e] = struct{}{}
			out = append(out, e)
		}
	}
	return out
}

func contains(list []command.ACL, e command.ACL) bool {
	for i := range list {
		if list[i] == e {
			return true
		}
	}
	return false
}

// authenticated says whether an identity of the scheme says who the caller is, rather than where it connects from
// (AuthenticationProvider.isAuthenticated).
func authenticated(scheme string) bool {
	return scheme == schemeDigest || scheme == schemeX509 || scheme == schemeSASL
}

// aclAllows says whether an access list lets the caller do something that needs any one of the permissions perm.
// Commands of okapi itself always may. So may ZooKeeper clients where ACLs are switched off, the super user, and etcd
// users with the role root. An etcd user appears as etcd:name.
func (m *Machine) aclAllows(c *command.Caller, acl *accessList, perm command.Permission) bool {
	return m.allows(c, acl.entries, perm)
}

func (m *Machine) allows(c *command.Caller, list []command.ACL, perm command.Permission) bool {
	if c.Protocol == command.Internal || c.Protocol == command.ZooKeeper && m.settings.SkipACL {
		return true
	}
	for i := range list {
		if e := &list[i]; e.Perms&perm != 0 && matches(c, e, m.level) {
			return true
		}
	}
	return m.privileged(c)
}

// privileged says whether access lists do not apply to the caller.
func (m *Machine) privileged(c *command.Caller) bool {
	if c.Protocol == command.Etcd {
		if u := m.auth.User(c.User); u != nil && u.Has(rootName) {
			return true
		}
		if m.level < command.LevelEdits {
			return false
		}
	}
	for i := range c.Identities {
		if c.Identities[i].Scheme == schemeSuper {
			return true
		}
	}
	return false
}

// aclQuery asks an access list whether it gives a caller any one of the permissions perm.
type aclQuery struct {
	acl  *accessList
	perm command.Permission
}

// aclCache keeps the answers for one caller. A command may ask the same list very often: for each znode of a range, or
// for each operation of a multi. And a list may have as many entries as fit into a request. So the last answer is kept,
// and every answer of a list that is larger than usual.
type aclCache struct {
	last aclQuery
	code Code // the answer to last
	long map[aclQuery]Code
}

// ask is Machine.nodeAllows with the cache. Its work counts for the steps of p.
func (a *aclCache) ask(m *Machine, c *command.Caller, q aclQuery, p *stepper) Code {
	if q == a.last {
		return a.code
	}
	code, known := a.long[q]
	if !known {
		code = m.nodeAllows(c, q.acl, q.perm)
		p.bytes += int(q.acl.excess)
	}
	if !known && q.acl.excess > 0 {
		if a.long == nil {
			a.long = make(map[aclQuery]Code)
		}
		a.long[q] = code
	}
	a.last, a.code = q, code
	return code
}

// mayDo is nodeAllows for the caller of the present command.
func (m *Machine) mayDo(acl *accessList, perm command.Permission) Code {
	return m.cmd.aclCache.ask(m, m.cmd.caller, aclQuery{acl, perm}, &m.steps)
}

// matches says whether an entry of an access list is about the caller. From feature level 6 on, etcd clients have
// identities as ZooKeeper clients do, in addition to their user.
func matches(c *command.Caller, e *command.ACL, level uint64) bool {
	if e.Scheme == schemeWorld {
		return e.ID == anyone
	}
	if c.Protocol == command.Etcd && (e.Scheme == schemeEtcd || level < command.LevelEdits) {
		return e.Scheme == schemeEtcd && c.User != "" && e.ID == c.User
	}
	for i := range c.Identities {
		id := &c.Identities[i]
		if id.Scheme != e.Scheme {
			if id.Scheme == command.SchemeAnySASL && e.Scheme == schemeSASL && id.ID == e.ID && level >= command.LevelClickHouse {
				return true
			}
			continue
		}
		if id.ID == e.ID && e.Scheme != schemeIP || e.Scheme == schemeIP && addressMatches(id.ID, e.ID) {
			return true
		}
	}
	return false
}

// maskDigests returns the list without password hashes, for callers that may not change it.
func maskDigests(list []command.ACL) []command.ACL {
	out := make([]command.ACL, len(list))
	for i, e := range list {
		if e.Scheme == schemeDigest {
			if user, _, found := strings.Cut(e.ID, ":"); found {
				e.ID = user + ":x"
			}
		}
		out[i] = e
	}
	return out
}
