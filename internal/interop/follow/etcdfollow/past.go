package etcdfollow

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// An etcd that was restored from a backup often has the same cluster id, and soon gets revisions above those of the
// copy here. Only its keys show that it is not as it was.

// pastRevisions is how many of the last revisions checkPast looks at, and pastKeys how many keys at most.
const pastRevisions, pastKeys = 10, 100

// checkPast returns errOtherEtcd if an etcd with a revision does not have the last changes of the copy here.
// Before the first copy, it returns errFenced if another cluster has replaced the etcd, whose keys are then outdated.
func (f *Follower) checkPast(ctx context.Context, source *etcdSource, revision int64, now *state.FollowedEtcd) error {
	switch {
	case !now.IsCopy():
		own := f.o.Records.Load().Cutover.Fence
		return source.refuseAlarms(ctx, func(alarm follow.Fence) bool { return alarm.IsMarked() && own.IsForeign(alarm) })
	case !source.mayContinue(now, revision):
		return errOtherEtcd
	}
	status, err := source.status(ctx)
	if err != nil {
		return err
	}
	// etcdutl snapshot restore begins a new Raft log. With --bump-revision, there are more revisions than entries.
	isBumped := now.Phase == command.Following && revision-now.Revision > int64(status.RaftIndex)
	isOlder, err := f.hasOlderUsers(ctx, source)
	if err != nil {
		return err
	}
	err = f.o.Records.Set(ctx, func(r *follow.Record) {
		r.Restored = r.Restored || isBumped || isOlder || status.RaftIndex < r.RaftIndex
	})
	if f.copyAgain.CompareAndSwap(false, f.o.Records.Load().Restored); err != nil || f.copyAgain.Load() || now.Phase != command.Following {
		return err // The snapshot shows the rest.
	}
	if err := source.compareLast(ctx, f.o.Member, now.Revision, pastKeys); err != nil {
		f.copyAgain.CompareAndSwap(false, errors.Is(err, errEtcdCompacted))
		return err
	}
	return f.noteIndex(ctx, status.RaftIndex)
}

// compareLast returns errOtherEtcd unless the etcd has the last changes up to a revision of the copy, and their keys
// are the same at that revision.
func (s *etcdSource) compareLast(ctx context.Context, m follow.Member, revision int64, keysMax int) error {
	var reads []command.Range
	m.Read(func(v state.View) {
		log := v.Log(false)
		log.Each(max(log.Floor(), revision-pastRevisions+1), func(c *state.Change) bool {
			if c.Revision > revision {
				return false
			}
			reads = append(reads, command.Range{Key: c.Key, Revision: revision}, command.Range{Key: c.Key, Revision: c.Revision})
			if c.Deleted && c.Revision > log.Floor() { // The key is also absent at an etcd that never had it.
				reads = append(reads, command.Range{Key: c.Key, Revision: c.Revision - 1})
			}
			reads = reads[max(0, len(reads)-2*keysMax):] // The newest changes tell the most.
			return true
		})
	})
	for _, read := range slices.Compact(reads) {
		here, code := state.RangeResult{}, state.OK
		m.Read(func(v state.View) { code = v.Range(&command.Caller{}, &read, &here) })
		there, err := s.keys(ctx, []byte(read.Key), nil, read.Revision)
		switch isCompacted := err != nil && rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCCompacted); {
		case isCompacted && read.Revision == revision:
			return errEtcdCompacted
		case isCompacted, code != state.OK:
		case err != nil:
			return shorten(err)
		case !slices.EqualFunc(here.KVs, there, isSameKey):
			return errOtherEtcd
		}
	}
	return nil
}

// noteIndex records how far the Raft log of the etcd has come. A rough figure is enough, and saves entries here.
func (f *Follower) noteIndex(ctx context.Context, index uint64) error {
	return f.o.Records.Set(ctx, func(r *follow.Record) {
		if index > r.RaftIndex+r.RaftIndex/4 {
			r.RaftIndex = index
		}
	})
}

// acceptRestore forgets the former Raft log of an etcd that was restored with all its keys.
func (f *Follower) acceptRestore(ctx context.Context) error {
	return f.o.Records.Set(ctx, func(r *follow.Record) {
		if r.Restored {
			r.Restored, r.RaftIndex = false, 0
		}
	})
}

// checkPast returns errOtherEtcd if a key in the snapshot is older than the last copy, and is not as it is here. After
// a compaction, a lost key looks like a deleted one. So a restored etcd must have each key, or a later version.
func (w *writer) checkPast(ctx context.Context, k etcdfile.Keys) error {
	if w.position == 0 {
		return nil // There is no copy.
	}
	type version struct {
		revision int64
		sum      uint64 // of the value
	}
	seed, there := maphash.MakeSeed(), map[string]version{}
	later, needsAll := map[string]state.KeyValue{}, w.f.o.Records.Load().Restored || k.Compacted() <= w.position
	describe := func(kv *state.KeyValue) version { return version{kv.ModRevision, maphash.Bytes(seed, kv.Value)} }
	err := k.EachVersion(func(kv *state.KeyValue, deleted bool) error {
		switch {
		case kv.Key == "": // etcdutl snapshot restore --bump-revision leaves this row for ever.
		case kv.ModRevision > w.position:
			// Only the first later version counts. Further puts raise the version above that of the copy.
			if _, has := later[kv.Key]; !has && !deleted && kv.CreateRevision <= w.position {
				later[kv.Key] = state.KeyValue{CreateRevision: kv.CreateRevision, Version: kv.Version}
			}
		case deleted:
			delete(there, kv.Key)
		default:
			there[kv.Key] = describe(kv)
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = eachKey(w.f.o.Member, &command.Range{}, func(kvs []state.KeyValue) error {
		for i := range kvs {
			next := later[kvs[i].Key]
			goesOn := next.CreateRevision == kvs[i].CreateRevision && next.Version > kvs[i].Version
			if one, is := there[kvs[i].Key]; (is || needsAll && !goesOn) && one != describe(&kvs[i]) {
				return errOtherEtcd
			}
			delete(there, kvs[i].Key)
			if goesOn {
				delete(later, kvs[i].Key)
			}
		}
		return nil
	})
	// A whole copy also has the keys that were created by then, and changed later.
	if err == nil && (len(there) > 0 || len(later) > 0 && w.f.o.followed().Phase == command.Following) {
		err = errOtherEtcd
	}
	w.f.o.Member.Read(func(v state.View) {
		err = cmp.Or(follow.CheckTerm(ctx, v), err) // The next leader may have copied beyond this snapshot.
	})
	return err
}
