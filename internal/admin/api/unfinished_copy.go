package api

import (
	"encoding/json"
	"strings"
)

// UnfinishedCopy is the value of an item below the destination of a copy or move. A copy that takes several
// transactions creates the item in the first one, and removes it in the last one. So the same command can go on after
// an interruption. Without the item, the command would take the destination for a place to copy into.
type UnfinishedCopy struct {
	From Name `json:"from"`
	To   Name `json:"to"`
	// Before is the change before which the source is read. It is 0 if the copy goes on by comparing.
	Before uint64 `json:"before,omitempty"`
	// HistoryID is that of Before.
	HistoryID string `json:"history_id,omitempty"`
	// Note is for people who find the item.
	Note string `json:"note"`
}

// UnfinishedCopyNote is the Note of each UnfinishedCopy.
const UnfinishedCopyNote = "This copy has not ended. The same okapi command goes on with it, and removes this item at the end."

// UnfinishedCopyName returns the name of the item that has the UnfinishedCopy to a destination.
func UnfinishedCopyName(to Name) Name {
	const last = "/okapi-unfinished-copy"
	if to.Node() {
		return Name{Path: strings.TrimSuffix(to.Path, "/") + last}
	}
	return Name{Key: strings.TrimSuffix(to.Key, "/") + last}
}

// Is reports whether it is a copy from one name to another. A folder of keys may have a slash at its end.
func (c *UnfinishedCopy) Is(from, to Name) bool {
	return UnfinishedCopyName(c.From) == UnfinishedCopyName(from) && UnfinishedCopyName(c.To) == UnfinishedCopyName(to)
}

// Value returns the value of the item.
func (c UnfinishedCopy) Value() []byte {
	c.Note = UnfinishedCopyNote
	value, _ := json.Marshal(c) // It has only texts and numbers.
	return value
}
