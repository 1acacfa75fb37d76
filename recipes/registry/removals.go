package registry

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/okapi-kv/okapi/recipes"
)

const (
	// removalsSuffix makes the folder of the removals from the base path. Curator would take a folder below the base
	// path for a service.
	removalsSuffix = ".removed"
	// shardDigits is how many of the first digits of a mark name its shard.
	shardDigits = 2
	// shardMarksMax is how many marks a shard keeps.
	shardMarksMax = 32
)

// removals is the servers' record of the registrations that were ended on purpose.
//
// # Idea
//
// To a watch, a deletion looks like an expiry. So the mark of a registration is added here before its entry is deleted,
// and a client reads here before it keeps an instance as doubtful. A shard is a znode or key with one mark a line, the
// newest last. okapi's DELETE writes the same format.
//
// # Why not simpler
//
// A last status in the entry is missed by a client that is slow or disconnected, and ZooKeeper has no history. An
// ephemeral tombstone would end with the process that leaves. A persistent one would need a process that deletes it.
// The shards have a fixed size, so they need neither clocks nor cleaning.
type removals struct {
	folder string
	shard  func(path string) shard
}

// shard is what removals needs of a recipes.Config. Tests have their own.
type shard interface {
	Get(ctx context.Context) (string, error)
	Update(ctx context.Context, change func(string) (string, error)) error
}

// markOf names one registration. Its time tells it from a later one with the same ID.
func markOf(service, id string, registeredMS int64) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%s/%d", service, id, registeredMS))
	return hex.EncodeToString(sum[:8])
}

func (r removals) pathOf(mark string) string { return r.folder + "/" + mark[:shardDigits] }

func (r removals) add(ctx context.Context, mark string) error {
	return r.shard(r.pathOf(mark)).Update(ctx, func(value string) (string, error) {
		marks := append(slices.DeleteFunc(strings.Fields(value), func(m string) bool { return m == mark }), mark)
		return strings.Join(marks[max(len(marks)-shardMarksMax, 0):], "\n"), nil
	})
}

// runReads takes marks by ID, and returns the IDs whose marks are recorded. It reads their shards at the same time.
// After an error, the result has those of the other shards.
func (r removals) runReads(ctx context.Context, marks map[string]string) (removed []string, _ error) {
	ids := map[string][]string{}
	for id, mark := range marks {
		ids[r.pathOf(mark)] = append(ids[r.pathOf(mark)], id)
	}
	paths := slices.Collect(maps.Keys(ids))
	values, errs := make([]string, len(paths)), make([]error, len(paths))
	var reads sync.WaitGroup
	for i, path := range paths {
		reads.Go(func() {
			if values[i], errs[i] = r.shard(path).Get(ctx); errors.Is(errs[i], recipes.ErrNotFound) {
				errs[i] = nil
			}
		})
	}
	reads.Wait()
	for i, path := range paths {
		removed = append(removed, slices.DeleteFunc(ids[path], func(id string) bool { return !strings.Contains(values[i], marks[id]) })...)
	}
	return removed, cmp.Or(errs...)
}
