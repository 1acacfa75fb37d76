package api

import (
	"cmp"
	"fmt"
	"strings"
)

// Job is long work that a member does in steps: it restores, removes, copies or moves an item with everything below it.
type Job struct {
	Name Name `json:"name"`
	// To is the destination of a copy or move.
	To Name `json:"to,omitzero"`
	// Moment is the moment whose state a restore brings back.
	Moment
	// AsOf is the number of a change. A restore or removal then leaves the items that were created or changed since.
	AsOf uint64 `json:"as_of,omitempty"`
	// Undo makes a restore take back these changes and no others. It has no Moment then.
	Undo []Span `json:"undo,omitempty"`
	// Plan is that of a dry run of the same Job. It then makes no other changes than that run has listed, and keeps
	// what others have written since.
	Plan string `json:"plan,omitempty"`
	// ID is a random text of the client, for Stop.
	ID string `json:"id,omitempty"`
	// DryRun reports what would change, and changes nothing.
	DryRun bool `json:"dry_run,omitempty"`
	// Recursive includes everything below the item.
	Recursive bool `json:"recursive,omitempty"`
}

// Stop ends the running Job with this ID after its present step. Its answer then has all that was done.
type Stop struct {
	ID string `json:"id"`
}

// JobLine is a line of the answer to a Job. It has one of Change, Left and Progress.
type JobLine struct {
	// Change is a change that a dry run would make. It is only sent for dry runs.
	Change *Difference `json:"change,omitempty"`
	// Left is an item that was not changed.
	Left *Skipped `json:"left,omitempty"`
	// Progress is sent from time to time, and in the last line, where Done is set.
	Progress *Progress `json:"progress,omitempty"`
	// Undo comes with the Progress after a step, and has the changes of that step.
	Undo *Undo `json:"undo,omitempty"`
}

// Skipped says why an item was not changed.
type Skipped struct {
	Name Name   `json:"name"`
	Why  string `json:"why"`
	// Refused says that this is an error: a right is missing, or a limit was reached.
	Refused bool `json:"refused,omitempty"`
}

// Progress is the progress of a Job.
type Progress struct {
	Created int `json:"created"`
	Changed int `json:"changed"`
	Removed int `json:"removed"`
	Left    int `json:"left"`
	// Total is the number of all changes, or 0 while it is not known.
	Total int `json:"total,omitempty"`
	// Done says that the job has ended. Steps is the number of its transactions. If it is 1, other clients have seen
	// all changes at once.
	Done  bool `json:"done,omitempty"`
	Steps int  `json:"steps,omitempty"`
	// Revision is the revision of the store after the last step.
	Revision int64 `json:"revision,omitempty"`
	// From is the moment that was restored or copied, as the number of a change. With it, the same job can continue
	// after an interruption.
	From uint64 `json:"from,omitempty"`
	// AsOf is the last change that the job has seen. A plain ZooKeeper or etcd does not tell it.
	AsOf uint64 `json:"as_of,omitempty"`
	// Raises is by how much a stored plan raises sequence counters in all.
	Raises int64 `json:"raises,omitempty"`
	// Plan names what a dry run has listed. It is in the last line.
	Plan string `json:"plan,omitempty"`
}

// Changes returns the number of items that were created, changed or removed.
func (p *Progress) Changes() int { return p.Created + p.Changed + p.Removed }

// Summary describes what was done, such as "3 created, 1 changed".
func (p *Progress) Summary() string {
	var parts []string
	for _, part := range []struct {
		n    int
		what string
	}{{p.Created, "created"}, {p.Changed, "changed"}, {p.Removed, "removed"}} {
		if part.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", part.n, part.what))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "nothing to do")
}
