package etcdfollow

import (
	"context"
	"errors"
	"maps"
	"sort"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// spacePauseMax is the longest time between two attempts to copy, while there is no room for a snapshot.
const spacePauseMax = 10 * time.Second

// copy copies a snapshot of the etcd, with the history that it has. If okapi has a copy already, only the changes since
// then are copied.
func (w *writer) copy(ctx context.Context) error {
	if err := w.f.requireSpace(ctx, w.source, keysSnapshot); err != nil {
		w.f.snapshots.Extend(spacePauseMax) // The standstill follows the users.
		return err
	}
	if err := w.copySnapshot(ctx); err != nil {
		w.f.snapshots.Extend(follow.SnapshotPauseMax)
		return err
	}
	w.f.copyAgain.Store(false)
	w.f.snapshots = follow.SnapshotPause{}
	w.f.o.Log.Info("all keys of the etcd are copied", "revision", w.position)
	return nil
}

func (w *writer) copySnapshot(ctx context.Context) error {
	defer w.f.removeSnapshot(keysSnapshot)
	name := w.f.snapshotPath(keysSnapshot)
	if err := w.source.saveSnapshot(ctx, name); err != nil {
		return shorten(err)
	}
	var compacted int64
	phase := func(phase command.FollowPhase) error {
		c := &command.FollowEtcd{Phase: phase, Servers: w.servers, Cluster: w.source.cluster, Revision: compacted, Term: w.term}
		if err := w.proposer.Submit(ctx, c, follow.ExpectOK); err != nil {
			return err
		}
		return w.proposer.Settle(ctx)
	}
	err := etcdfile.ReadKeys(name, func(k etcdfile.Keys) error {
		err := follow.InTurn(
			func() error { return w.f.checkFirstCopy(k) },
			func() error { return w.checkPast(ctx, k) },
			func() error { return w.f.o.Records.SetServers(ctx, w.servers) },
			func() error { return w.f.acceptRestore(ctx) },
		)
		if err != nil {
			return err
		}
		compacted = k.Compacted()
		if err := phase(command.Copying); err != nil {
			return err
		}
		if err := w.f.copyUsers(ctx, k); err != nil { // first, so that nobody reads keys without their rights
			return err
		}
		c := keyCopier{writer: w, keys: k, compacted: compacted, written: map[string]int64{}}
		return c.run(ctx)
	})
	if err != nil {
		return err
	}
	if err := w.proposer.Settle(ctx); err != nil {
		return err
	}
	if w.position < w.watchedAfter {
		return errors.New("the snapshot of the etcd is too old")
	}
	return phase(command.Following)
}

// checkFirstCopy returns an error if a first copy could not be completed. Once it has begun, there is no way back, and
// the cluster cannot serve or back up its own data.
func (f *Follower) checkFirstCopy(k etcdfile.Keys) error {
	if f.o.followed().IsCopy() {
		return nil
	}
	var settings command.Settings
	f.o.Member.Read(func(v state.View) { settings, _ = v.Settings() })
	revision := max(k.Compacted(), 1)
	err := k.EachVersion(func(kv *state.KeyValue, _ bool) error {
		if revision = max(revision, kv.ModRevision); settings.TreePrefix != "" && strings.HasPrefix(kv.Key, settings.TreePrefix) {
			return follow.ErrKeysInTree
		}
		return nil
	})
	f.o.Member.Read(func(v state.View) {
		switch {
		case err != nil:
		case revision < v.Revision():
			err = follow.ErrOwnRevisions
		case !f.o.Records.MayFollowEtcd(v): // A member that lags may have granted a lease during the download.
			err = errors.New("clients have keys or leases in this cluster")
		}
	})
	if err != nil {
		return err
	}
	there, err := k.Users()
	if err != nil {
		return err
	}
	return f.checkFirstUsers(there)
}

// keyCopier proposes the versions in a snapshot that are not here yet.
type keyCopier struct {
	*writer
	keys      etcdfile.Keys
	compacted int64

	// next are the versions for the next command. complete is the last revision of which next has all versions.
	next     []command.KeyVersion
	size     int
	complete int64
	// written has the revision of each key in next.
	written map[string]int64
}

func (c *keyCopier) run(ctx context.Context) error {
	err := c.keys.EachLease(func(id, ttl int64) error {
		if _, known := c.leases[id]; known {
			return nil
		}
		return c.grantFor(ctx, id, ttl)
	})
	if err == nil {
		err = c.deleteMissing(ctx)
	}
	if err != nil {
		return err
	}
	begin := c.position
	c.complete = begin
	err = c.keys.EachVersion(func(kv *state.KeyValue, deleted bool) error {
		if kv.ModRevision <= begin || kv.Key == "" {
			return nil
		}
		return c.add(ctx, command.KeyVersion{
			Key: kv.Key, Value: kv.Value, Deleted: deleted, Revision: kv.ModRevision, Created: kv.CreateRevision, Version: kv.Version, Lease: kv.Lease,
		})
	})
	if err != nil {
		return err
	}
	if len(c.next) > 0 {
		c.complete = c.next[len(c.next)-1].Revision
	}
	if err := c.flush(ctx, max(c.complete, c.compacted, 1)); err != nil || c.compacted <= begin {
		return err
	}
	return c.compact(ctx, c.compacted)
}

// add adds a version to the next command. A command has all versions of a revision. It has a key in one revision
// only, because okapi log shows one change of a key for each command.
func (c *keyCopier) add(ctx context.Context, v command.KeyVersion) error {
	if n := len(c.next); n > 0 && c.next[n-1].Revision != v.Revision {
		c.complete = c.next[n-1].Revision
		if n >= follow.ChunkChanges || c.size >= follow.ChunkBytes {
			if err := c.flush(ctx, c.complete); err != nil {
				return err
			}
		}
	}
	if revision, has := c.written[v.Key]; has && revision != v.Revision {
		n := sort.Search(len(c.next), func(i int) bool { return c.next[i].Revision == v.Revision })
		if err := c.propose(ctx, c.complete, c.next[:n:n]); err != nil {
			return err
		}
		c.next = c.next[n:]
		maps.DeleteFunc(c.written, func(_ string, revision int64) bool { return revision != v.Revision })
	}
	c.written[v.Key] = v.Revision
	c.next, c.size = append(c.next, v), c.size+len(v.Key)+len(v.Value)
	return nil
}

func (c *keyCopier) flush(ctx context.Context, revision int64) error {
	versions := c.next
	c.next, c.size = nil, 0
	clear(c.written)
	return c.propose(ctx, revision, versions)
}

// deleteMissing deletes the keys that were deleted before the last compaction, and after the copy that is here. The
// snapshot does not say when that was. So they are deleted at the first revision that the copy lacks, which nobody can
// read after the compaction.
func (c *keyCopier) deleteMissing(ctx context.Context) error {
	if c.compacted <= c.position {
		return nil
	}
	var here []string
	err := eachKey(c.f.o.Member, &command.Range{KeysOnly: true}, func(kvs []state.KeyValue) error {
		for i := range kvs {
			here = append(here, kvs[i].Key)
		}
		return nil
	})
	if err != nil || len(here) == 0 {
		return err
	}
	there := map[string]struct{}{}
	err = c.keys.EachVersion(func(kv *state.KeyValue, deleted bool) error {
		if !deleted && kv.ModRevision <= c.compacted {
			there[kv.Key] = struct{}{}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, key := range here {
		if _, is := there[key]; is {
			continue
		}
		c.next = append(c.next, command.KeyVersion{Key: key, Deleted: true, Revision: c.position + 1})
		if c.size += len(key); len(c.next) == follow.ChunkChanges || c.size >= follow.ChunkBytes {
			if err := c.flush(ctx, c.position); err != nil {
				return err
			}
		}
	}
	return c.flush(ctx, c.position)
}
