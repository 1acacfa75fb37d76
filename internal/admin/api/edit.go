package api

// Edit changes items to the given states, all of them at once or none.
type Edit struct {
	// Parents says how to create missing parents: Persistent, or Implicit for parents that are deleted with their last
	// child. If it is empty, an item whose parent is missing is refused.
	Parents string     `json:"parents,omitempty"`
	Items   []EditItem `json:"items"`
	// Continues is the Undo of the earlier steps of the command; its last Span is enough. If nobody has changed its
	// items since, the Changes of the result begin right after that Span.
	Continues *Undo `json:"continues,omitempty"`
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
	// Sequence raises the sequence counter of a znode to at least this number. Such an item has no other fields, and
	// may follow one with the same name. With Remove, it is a condition: the counter must be lower.
	Sequence int32 `json:"sequence,omitempty"`
}

// EditResult is the answer to an Edit.
type EditResult struct {
	// Revision is the revision of the store after the Edit.
	Revision int64 `json:"revision"`
	// Changes are the changes that the Edit has made. A ZooKeeper has no numbers for them. Before is the first one.
	Changes []Span `json:"changes,omitempty"`
	Before  uint64 `json:"before,omitempty"`
}
