package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/zk/zkadmin"
)

// znodes are all znodes of the cluster, in the format of ZooKeeper's snapshots. It implements zkadmin.Tree.
type znodes struct {
	member    clusterAdmin
	log       *slog.Logger
	historyID string
	// changing holds a token while a caller replaces all znodes.
	changing chan struct{}
}

// restoreTimeout is how long a member that stops waits for a restore. Without a leader, a restore may never end.
const restoreTimeout = time.Minute

// end waits for a restore in progress, because half of one would be worse than none. No other one can begin afterwards.
func (z znodes) end() {
	timer := time.NewTimer(restoreTimeout)
	defer timer.Stop()
	select {
	case z.changing <- struct{}{}:
	case <-timer.C:
	}
}

// Save implements zkadmin.Tree.
func (z znodes) Save(ctx context.Context) (*zkadmin.Snapshot, error) {
	if err := z.catchUp(ctx); err != nil {
		return nil, err
	}
	out := new(zkadmin.Snapshot)
	file, err := z.member.writeAside(ctx, func(to io.Writer) (err error) {
		z.member.Read(func(v state.View) {
			out.Zxid = v.Zxid()
			if err = boot.RefusePartialCopy(v); err == nil {
				_, err = zkfile.Encode(to, v)
			}
		})
		return err
	})
	if vfs.IsNoSpace(err) {
		return nil, fmt.Errorf("this member has no disk space for a snapshot: free some space, or ask another member: %w", err)
	}
	if err != nil {
		return nil, err
	}
	if out.Size, err = file.Size(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	out.ReadCloser = struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(file, 0, out.Size), file}
	return out, nil
}

// catchUp waits until this member has applied everything that was acknowledged before the call.
func (z znodes) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readIndexTimeout)
	defer cancel()
	if err := z.member.Replica.ReadIndex(ctx); err != nil {
		return fmt.Errorf("there is no leader that says what is new: try again when there is one: %w", err)
	}
	return nil
}

// snapshotBytesMax limits a snapshot to restore. All of it must fit into memory, besides what it replaces.
const snapshotBytesMax = 4 << 30

// Restore implements zkadmin.Tree.
func (z znodes) Restore(ctx context.Context, who command.Caller, from io.Reader) (*zkadmin.Restored, error) {
	select {
	case z.changing <- struct{}{}:
		defer func() { <-z.changing }()
	default:
		return nil, errors.New("nothing was changed: another restore is under way, or this member is about to stop: try again")
	}
	// Only one restore runs at a time, because all of its snapshot is in memory.
	content, err := io.ReadAll(io.LimitReader(from, snapshotBytesMax+1))
	if err == nil && len(content) > snapshotBytesMax {
		err = fmt.Errorf("it has more than %d bytes", snapshotBytesMax)
	}
	if err != nil {
		return nil, fmt.Errorf("nothing was changed: the snapshot has not come: %w", err)
	}
	m, err := zkfile.Decode(content, snapshotBytesMax, cluster.RandomID())
	if err != nil {
		return nil, fmt.Errorf("nothing was changed: the body is not a whole snapshot of a ZooKeeper: %w", err)
	}
	done, err := admin.Replace(ctx, z.member, who, m.View())
	undo := z.undoCommand(&done.Undo)
	if err != nil && undo != "" {
		return nil, fmt.Errorf("%w; to undo the finished steps: %s", err, undo)
	}
	if err != nil {
		return nil, err
	}
	out := &zkadmin.Restored{
		Created:  done.Created,
		Changed:  done.Changed,
		Removed:  done.Removed,
		Left:     done.Skipped,
		Examples: done.Examples,
		Undo:     undo,
	}
	z.member.Read(func(v state.View) { out.Zxid = v.Zxid() })
	z.log.Info("all znodes were replaced by those of a snapshot, which the AdminServer was given",
		"created", done.Created, "changed", done.Changed, "removed", done.Removed, "undo", out.Undo)
	return out, nil
}

// undoCommand returns the command that reverts a restore, or "" if that has changed nothing.
func (z znodes) undoCommand(u *api.Undo) string {
	if len(u.Changes) == 0 {
		return ""
	}
	return fmt.Sprintf("okapi %s --history-id %s", strings.Join(u.Args(), " "), z.historyID)
}
