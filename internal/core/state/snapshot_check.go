package state

import "errors"

// ErrCorrupt says that the records in memory do not match their digest. Load would refuse a snapshot of them.
var ErrCorrupt = errors.New("the data in this member's memory are corrupt")

// exportCheck hashes the live records that an Export writes, as Load will. So an unreadable snapshot never replaces a
// good one, or the log.
type exportCheck struct {
	// rest is the digest of the machine, less the hashes of the records so far. It must end at 0.
	rest uint64
	// acl is the last ACL that was hashed. Most znodes share one.
	acl *accessList
}

// newExportCheck begins with the records that have no history.
func newExportCheck(m *Machine) exportCheck {
	c := exportCheck{rest: m.digest + m.tablesDigest - m.digestTables()}
	if m.auth.digest != 0 {
		digest, _ := m.auth.sums()
		c.rest += m.auth.digest - digest
	}
	return c
}

func (c *exportCheck) lease(l *lease) { c.rest -= digestLease(l) }

func (c *exportCheck) value(v *plainVersion) { c.rest -= digestValue(v.Key(), v.Rev, &v.Record) }

func (c *exportCheck) node(v *treeVersion) {
	c.rest -= digestNode(v.Key(), &v.Record)
	if acl := v.Record.acl; acl != nil && acl != c.acl { // digestNode uses only the stored hash.
		c.acl, c.rest = acl, c.rest+acl.digest-digestACL(acl.entries)
	}
}
