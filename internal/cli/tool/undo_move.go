package tool

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/plan"
)

// leaveCopy runs between the two halves of the undo of a move. It returns an error unless each copy that is to go has
// its original now. The originals get the sequence counters that the copies have reached.
func (j *job) leaveCopy(ctx context.Context, original api.Name, copied *jobPlan) error {
	raises, r := plan.New(func(*api.JobLine) error { return nil }), &copied.request
	defer raises.Close()
	var only plan.Report
	err := j.eachMoved(ctx, original, r, func(it, back *api.Item) error {
		if copied.overwritten[it.Name] && it.Name != api.UnfinishedCopyName(r.Name) && !isOriginal(back, it, r.Recursive) {
			only.Add(&api.JobLine{Left: &api.Skipped{Name: it.Name, Why: "its original is missing, or differs"}})
		}
		if back == nil || back.Denied || back.IsOwned() || it.Counter() <= back.Counter() {
			return nil
		}
		if len(r.Undo) == 1 && j.hadCounter(ctx, it, r.Undo) { // Between two spans, clients may have taken numbers.
			return nil
		}
		return raises.Make(&api.Item{Name: back.Name, Value: back.Value, Sequence: it.Counter()}, back)
	})
	if err = cmp.Or(err, raises.End()); err == nil {
		err = raises.Apply(ctx, editor{&j.Client}, func(line *api.JobLine) error {
			only.Add(line)
			return nil
		})
	}
	if j.printSkipped(&only); err != nil {
		return afterChanges(fmt.Errorf("%s stays until you give the same command again: %w", shown(r.Name), err), true)
	}
	if only.SkippedCount == 0 {
		return nil
	}
	alone := commandText(j.confirm.cmd, undoWords(&api.Undo{Names: []api.Name{r.Name}, Recursive: r.Recursive, Changes: r.Undo}, &j.Client)...)
	return fmt.Errorf("%s stays, because it may have the only copy of these values, ACLs or counters: "+
		"okapi diff with both names lists all. When you have saved them, go on with: %s", shown(r.Name), alone)
}

// hadCounter reports whether it is known that a copy has given no sequence number since the move.
func (j *job) hadCounter(ctx context.Context, it *api.Item, moved []api.Span) bool {
	var then api.Item
	err := j.Get(ctx, "item", new(readFlags).query(it.Name, "before", strconv.FormatUint(moved[len(moved)-1].Last+1, 10)), &then)
	return codeOf(err) == "future-revision" || err == nil && then.Counter() == it.Counter()
}

// eachMoved calls fn for each present item of a copy, with the one at its original name, or nil.
func (j *job) eachMoved(ctx context.Context, original api.Name, copied *api.Job, fn func(it, back *api.Item) error) error {
	find := j.find
	if copied.Recursive {
		find = newTargetReader(&j.Client, original).find
	}
	err := clusterSource(&j.Client, copied.Name, readFlags{}, copied.Recursive)(ctx, func(it *api.Item) error {
		name, err := renamer{from: copied.Name, to: original}.name(it.Name)
		if err != nil || it.Kind == api.Folder {
			return err
		}
		back, err := find(ctx, name)
		if err != nil {
			return err
		}
		return fn(it, back)
	})
	if isMissing(err) {
		return nil
	}
	return err
}

// isOriginal reports whether an item has the value of a copy. One that is older than the copy has never moved, and
// counts with any value. A move onto an existing item has not copied ACL and kind, so hasACL is false for it.
func isOriginal(it, copied *api.Item, hasACL bool) bool {
	if it == nil || it.Denied {
		return false
	}
	isSame := it.HasValueOf(copied) || copied.HasValueOf(it) // Either may be a key, which has no null.
	isSame = isSame && (!hasACL || slices.Equal(it.ACL, copied.ACL) && (it.Kind == copied.Kind && it.TTLMS == copied.TTLMS || it.Kind == api.Persistent))
	return isSame && !it.IsOwned() || it.Name.Node() == copied.Name.Node() && creationOf(it) < creationOf(copied)
}

// creationOf returns the zxid or revision of an item's creation.
func creationOf(it *api.Item) int64 {
	if it.Zxids == nil {
		return it.Created
	}
	zxid, _ := strconv.ParseInt(it.Zxids.Created, 16, 64) // The server has printed it.
	return zxid
}
