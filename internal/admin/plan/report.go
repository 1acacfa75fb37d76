package plan

import (
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// listedMax is how many changes and skipped items a Report keeps.
const listedMax = 20

// Report sums up the lines of a plan, or of its application. Every question and every undo is made from one.
type Report struct {
	api.Progress

	// First has the first changes of a plan, without their items. Skipped has the first items that stay as they are.
	First   []api.Difference
	Skipped []api.Skipped
	// SkippedCount counts all of these, and Refused those that are errors.
	SkippedCount, Refused int
	// Overwrites counts items that lose their value or ACL. Of the removed ones, Owned belong to clients, and Hidden
	// cannot be read by the user.
	Overwrites, Owned, Hidden int
	// Renewed counts the created items whose version will be lower than that of their original.
	Renewed int
	// HasQueues says that sequential znodes are created.
	HasQueues bool
	Undo      api.Undo
	// LacksUndo says that a step has created or removed items, and has not named its changes.
	LacksUndo bool
}

// Add adds a line.
func (r *Report) Add(line *api.JobLine) {
	if p := line.Progress; p != nil {
		r.LacksUndo = r.LacksUndo || line.Undo == nil && p.Steps > r.Steps && p.Created+p.Removed > r.Created+r.Removed
		r.Progress = *p
	}
	if u := line.Undo; u != nil {
		r.Undo.Names, r.Undo.Recursive, r.Undo.Moved = u.Names, u.Recursive, u.Moved
		r.Undo.Add(u.Changes...)
	}
	if left := line.Left; left != nil {
		if r.SkippedCount++; left.Refused {
			r.Refused++
		}
		if len(r.Skipped) < listedMax {
			r.Skipped = append(r.Skipped, *left)
		}
	}
	if line.Change != nil {
		r.addChange(line.Change)
	}
}

func (r *Report) addChange(d *api.Difference) {
	if len(r.First) < listedMax {
		r.First = append(r.First, api.Difference{Name: d.Name, What: d.What})
	}
	r.HasQueues = r.HasQueues || d.What == api.Create && state.IsSequential(d.Name.Path)
	if d.What != api.Create && d.What != api.Counter {
		r.Overwrites++
	}
	switch {
	case d.What == api.Create && d.Is != nil && (d.Is.Version > 1 || d.Is.Version == 1 && d.Is.Zxids != nil):
		r.Renewed++
	case d.What == api.Delete && d.Was.IsOwned():
		r.Owned++
	case d.What == api.Delete && d.Was != nil && d.Was.Denied:
		r.Hidden++
	}
}

// Confirmed returns the request that applies this plan of a job. kind is its path in the API.
func (r *Report) Confirmed(kind string, request api.Job) api.Job {
	request.DryRun, request.Plan = false, r.Plan
	if r.Plan != "" {
		return request
	}
	// A member of an earlier release comes closest with these.
	if kind == "restore" {
		request.Moment = api.Moment{Before: r.From}
	}
	if kind == "restore" || kind == "remove" {
		request.AsOf = r.AsOf
	}
	return request
}
