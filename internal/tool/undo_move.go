package tool

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/okapi-kv/okapi/internal/api"
	"github.com/okapi-kv/okapi/internal/plan"
)

// isUndoOfMove reports whether the first of these plans brings back originals, and the second one removes their copies.
// The undo of an import has two names too, if they are a znode and a key.
func isUndoOfMove(plans []*jobPlan) bool {
	if len(plans) != 2 || len(plans[1].request.Undo) == 0 {
		return false
	}
	original, copied := &plans[0].request, plans[1]
	return copied.Created == 0 && copied.Overwrites+copied.SkippedCount > 0 && (!original.Recursive || original.Name.Node() == copied.request.Name.Node())
}

// leaveCopy runs between the two halves of the undo of a move. It returns an error unless each copy that is to go has
// its original now. The originals get the sequence counters that the copies have reached.
func (j *job) leaveCopy(ctx context.Context, original api.Name, copied *jobPlan) error {
	raises, r := plan.New(func(*api.JobLine) error { return nil }), &copied.request
	defer raises.Close()
	err := j.eachMoved(ctx, original, r, func(it, back *api.Item) error {
		switch {
		case copied.overwritten[it.Name] && it.Name != api.UnfinishedCopyName(r.Name) && !isOriginal(back, it):
			return fmt.Errorf("%s may have the only copy of its value", shown(it.Name))
		case back == nil || back.Denied || back.IsOwned():
			return nil
		}
		return raises.Make(&api.Item{Name: back.Name, Value: back.Value, Sequence: it.Counter()}, back)
	})
	if err = cmp.Or(err, raises.End()); err == nil {
		err = raises.Apply(ctx, editor{&j.Client}, func(line *api.JobLine) error {
			if line.Left != nil {
				return fmt.Errorf("%s: %s", shown(line.Left.Name), line.Left.Why)
			}
			return nil
		})
	}
	if err == nil {
		return nil
	}
	alone := commandText(j.confirm.cmd, undoWords(&api.Undo{Names: []api.Name{r.Name}, Recursive: r.Recursive, Changes: r.Undo})...)
	return afterChanges(fmt.Errorf("%w, so %s stays. When you have saved what you need from there, go on with: %s", err, shown(r.Name), alone), true)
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
// counts with any value.
func isOriginal(it, copied *api.Item) bool {
	if it == nil || it.Denied {
		return false
	}
	isSame := it.HasValueOf(copied) || copied.HasValueOf(it) // Either may be a key, which has no null.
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
