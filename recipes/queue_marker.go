package recipes

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// marker is an empty entry named SUBJECT@MILLISECONDS, which counts until that Unix time. It outlives its client, and
// a client that finds it later deletes it. ZooKeeper's TTL nodes would be simpler, but are off by default.
type marker struct {
	entry   store.Entry
	subject string
	until   time.Time
}

// sweepMax is how many expired markers a call deletes at a time.
const sweepMax = 16

// createMarker returns the operation that creates a marker for the subject at a path.
func createMarker(path string, lifetime time.Duration) store.Op {
	return store.Op{Kind: store.Create, Path: fmt.Sprintf("%s@%d", path, time.Now().Add(lifetime).UnixMilli()+1)}
}

// findMarkers returns the markers among the entries of a list.
func findMarkers(entries []store.Entry) (live, expired []marker) {
	for _, entry := range entries {
		subject, number, _ := strings.Cut(entry.Name, "@")
		milliseconds, err := strconv.ParseInt(number, 10, 64)
		if err != nil {
			continue
		}
		entry.Revision = entry.Created // A list has no revisions, but a marker is written only once.
		if m := (marker{entry, subject, time.UnixMilli(milliseconds)}); time.Now().Before(m.until) {
			live = append(live, m)
		} else {
			expired = append(expired, m)
		}
	}
	return live, expired
}

// sweep deletes a marker, together with the entries in its folder that the same commit has created.
func (c *Client) sweep(ctx context.Context, folder string, m marker, others ...string) error {
	var ops []store.Op
	for _, name := range append(others, m.entry.Name) {
		ops = append(ops, store.Op{Kind: store.Delete, Path: folder + "/" + name, Was: m.entry})
	}
	return c.store.Commit(ctx, ops...)
}
