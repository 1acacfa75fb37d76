package api

import "time"

// The kinds of changes of an item.
const (
	Create = "create"
	Set    = "set"
	Delete = "delete"
	// Access is a change of the access list only.
	Access = "access"
	// Counter is a difference of the sequence counter only.
	Counter = "counter"
)

// Change is one change of an item, from the change log.
type Change struct {
	// Number identifies the change. Changes of a cluster have the order of their numbers.
	Number uint64 `json:"number"`
	Name   Name   `json:"name"`
	What   string `json:"what"`
	// Revision is the revision of the command that made the change.
	Revision int64 `json:"revision,omitempty"`
	// Time is when the change was made, to the second. It is zero if it is not known any more.
	Time time.Time `json:"time,omitzero"`
	// By is the user or client that made the change. It is empty if it is not known.
	By string `json:"by,omitempty"`
	// Command is the number of the first change of the same command. Changes with the same Command were made together.
	Command uint64 `json:"command"`
	// Ephemeral says that the item ends with a session or lease, or did so until this deletion.
	Ephemeral bool `json:"ephemeral,omitempty"`
	// Item is the item after the change. It is nil for a deletion.
	Item *Item `json:"item,omitempty"`
}

// Difference is an item that differs between two moments or two places. Was or Is is nil if the item did not exist
// there.
type Difference struct {
	Name Name   `json:"name"`
	What string `json:"what"`
	Was  *Item  `json:"was,omitempty"`
	Is   *Item  `json:"is,omitempty"`
}
