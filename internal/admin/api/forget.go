package api

import "time"

// Forget asks to remove the earlier values of a znode or key from the history of all members.
type Forget struct {
	Name Name `json:"name"`
	// Recursive includes everything below the item.
	Recursive bool `json:"recursive,omitempty"`
	// DryRun gives the same answer, and changes nothing.
	DryRun bool `json:"dry_run,omitempty"`
}

// Forgotten is the answer to a Forget.
type Forgotten struct {
	// InMemory says that the history in memory had an earlier value. Then the history of all znodes, or else of all
	// keys, now begins after the change that has replaced it. Replaced is the time of that change, if it is known.
	InMemory bool      `json:"in_memory"`
	Replaced time.Time `json:"replaced,omitzero"`
	// Present says that there is a value now that is not empty. It stays.
	Present bool `json:"present"`
	// Index is the entry of the log that ends the history; 0 for a dry run. A member has removed its older files when
	// it has applied this entry, and its status does not say Forgets.
	Index uint64 `json:"index,omitempty"`
}
