package api

// Edit changes items to the given states, all of them at once or none.
type Edit struct {
	// Parents says how to create missing parents: Persistent, or Implicit for parents that are deleted with their last
	// child. If it is empty, an item whose parent is missing is refused.
	Parents string     `json:"parents,omitempty"`
	Items   []EditItem `json:"items"`
}

// The conditions of an EditItem. Any other text is a Tag that the item must have.
const (
	// IfAny is no condition.
	IfAny = ""
	// IfAbsent requires that the item does not exist.
	IfAbsent = "absent"
	// IfPresent requires that the item exists.
	IfPresent = "present"
	// IfMissing creates the item if it does not exist, and otherwise leaves it as it is. It is for parents.
	IfMissing = "missing"
)

// EditItem is the new state of one item.
type EditItem struct {
	Name Name   `json:"name"`
	If   string `json:"if,omitempty"`
	// Remove deletes the item, if it exists. A znode with children is deleted only if the same Edit deletes the
	// children too. Items are deleted before all other changes are made.
	Remove bool `json:"remove,omitempty"`
	Value
	// KeepValue keeps the value, so that only the access list changes.
	KeepValue bool `json:"keep_value,omitempty"`
	// Kind is Persistent, Container or TTL for a znode. If it is empty, a znode keeps its kind, and a new one is
	// persistent.
	Kind  string `json:"kind,omitempty"`
	TTLMS int64  `json:"ttl_ms,omitempty"`
	// ACL is the access list. If it is empty, a znode keeps its own, and a new one gets that of its parent.
	ACL []ACL `json:"acl,omitempty"`
	// DropLease detaches a key from its lease, so that the key remains when the lease ends. Otherwise the key keeps its
	// lease.
	DropLease bool `json:"drop_lease,omitempty"`
}

// EditResult is the answer to an Edit.
type EditResult struct {
	// Revision is the revision of the store after the Edit.
	Revision int64 `json:"revision"`
	// Before is the Moment.Before of the edit. It is set if the cluster follows a source and the edit has znodes,
	// because Revision is not their own then.
	Before uint64 `json:"before,omitempty"`
}
