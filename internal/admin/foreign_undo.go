package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sort"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/plan"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// undoneKey is a key that the changes of an undo have written.
type undoneKey struct {
	// first is the revision of the first of these changes, and left that of the key after the last; 0 for no key.
	first, left int64
	// isLater says that somebody has written the key between the beginning of the undo and first.
	isLater bool
}

// undo plans that the keys which some revisions have changed become what they were right before.
func (j *foreignJob) undo(ctx context.Context) error {
	keys, err := j.undoneKeys(ctx)
	if j.found = true; err != nil {
		return err
	}
	err = j.eachPair(ctx, j.job.Subtree, func(was, is *api.Item) error {
		name := cmp.Or(was, is).Name
		k, isUndone := keys[name.Key]
		if delete(keys, name.Key); !isUndone {
			return nil
		}
		return j.undoKey(ctx, name, k, was, is)
	})
	for _, key := range slices.Sorted(maps.Keys(keys)) { // These exist neither at the beginning nor now.
		if err == nil {
			err = j.undoKey(ctx, api.Name{Key: key}, keys[key], nil, nil)
		}
	}
	return err
}

// undoneKeys reads the history once, however many spans the undo has.
func (j *foreignJob) undoneKeys(ctx context.Context) (map[string]undoneKey, error) {
	spans, keys := j.asked.Undo, map[string]undoneKey{}
	return keys, j.History.Changes(ctx, j.job.Subtree, int64(spans[len(spans)-1].Last)+1, func(c *state.ItemChange) bool {
		if c.Revision <= j.revision {
			return false
		}
		i := sort.Search(len(spans), func(i int) bool { return int64(spans[i].Last) >= c.Revision })
		isOwn := i < len(spans) && int64(spans[i].First) <= c.Revision
		k, isKnown := keys[c.Name]
		switch {
		case !isOwn && !isKnown, k.isLater:
			return true
		case !isOwn:
			k.isLater = true
		case !isKnown && c.Kind != state.Removed:
			k.first, k.left = c.Revision, c.Revision
		default:
			k.first = c.Revision
		}
		keys[c.Name] = k
		return true
	})
}

// undoKey plans the undo of one key. was is the key at the beginning of the undo.
func (j *foreignJob) undoKey(ctx context.Context, name api.Name, k undoneKey, was, is *api.Item) error {
	if k.isLater {
		it, err := j.Item(ctx, name, k.first-1)
		if was = nil; err == nil {
			was = new(wireItem(&it, true))
		} else if !IsAbsent(err) {
			return err
		}
	}
	switch {
	case was == nil && is == nil, was != nil && is != nil && was.HasValueOf(is) && was.Owner == is.Owner:
		return nil
	case cmp.Or(is, &api.Item{}).Revision != k.left:
		return j.plan.Skip(plan.Skipped(name, job.Skipped{Why: job.Changed}))
	}
	return j.restore(was, is)
}
