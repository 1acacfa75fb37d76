package admin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// The format of the removals is that of recipes/registry/removals.go, which explains it.
const (
	removalsFolder     = services.Root + ".removed"
	removalShardDigits = 2
	removalMarksMax    = 32
)

// downNoticeTime is how long an instance stays as down if its removal cannot be recorded.
const downNoticeTime = 250 * time.Millisecond

// remove is one attempt to deregister. Readers would take the end of the last instances for a fault, and keep their
// addresses. So the instance first says that it is down. Then its removal is recorded, for Go clients that
// miss that status. Without space for these two writes, the entry is still deleted.
func (g *registration) remove(ctx context.Context, isMeant func(*services.Record) bool) error {
	it, record, err := g.read()
	if record == nil || !isMeant(record) {
		return err
	}
	if g.retired != nil && record.Status == api.InstanceDown && record.RegisteredMS == g.retired.RegisteredMS && record.Reported == g.retired.Reported {
		g.isAbandoned = false // Heartbeats keep a status, so the instance would stay down.
	}
	if record.Status == api.InstanceUp {
		err := g.write(ctx, g.location, &it, record.Retired().Encode())
		if err == nil {
			g.retired = record
		}
		if !g.lacksSpace(err) {
			return cmp.Or(err, errEntryChanged)
		}
	}
	// Other instances share the shard. That needs no new attempt, which could be abandoned.
	for err = errEntryChanged; errors.Is(err, errEntryChanged) && ctx.Err() == nil; {
		err = g.recordRemoval(ctx, record)
	}
	switch {
	case err == nil, g.lacksSpace(err):
	case g.problem(err).status == http.StatusServiceUnavailable: // It may pass at the next attempt or request.
		return err
	default:
		g.awaitNotice(ctx)
	}
	if err := g.commit(ctx, g.location, &it, &command.DeleteRange{Key: g.key}); err != nil {
		return err
	}
	g.revoke(ctx, it.Owner)
	return nil
}

func (g *registration) lacksSpace(err error) bool {
	return err != nil && g.problem(err).status == http.StatusInsufficientStorage
}

// recordRemoval adds the mark of a registration to its shard, with the permissions of the caller.
func (g *registration) recordRemoval(ctx context.Context, record *services.Record) error {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%s/%d", url.PathEscape(g.Service), url.PathEscape(g.ID), record.RegisteredMS))
	mark := hex.EncodeToString(sum[:8])
	at := g.locate(removalsFolder + "/" + mark[:removalShardDigits])
	shard, err := g.item(at)
	marks := strings.Fields(string(shard.Data))
	if err != nil || slices.Contains(marks, mark) {
		return err
	}
	marks = append(marks, mark)
	return g.write(ctx, at, &shard, []byte(strings.Join(marks[max(len(marks)-removalMarksMax, 0):], "\n")))
}

// awaitNotice gives clients time to see the status. It waits once in a request: otherwise frequent writes to the entry
// could make each attempt fail.
func (g *registration) awaitNotice(ctx context.Context) {
	if !g.hasWaited {
		g.hasWaited = true
		wait.Sleep(ctx, downNoticeTime)
	}
}
