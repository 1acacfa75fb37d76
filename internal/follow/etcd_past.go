package follow

import (
	"context"
	"hash/maphash"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcdfile"
)

// An etcd that was restored from a backup often has the same cluster id, and soon gets revisions above those of the
// copy here. Only its keys show that it is not as it was.

// pastRevisions is how many of the last revisions checkPast looks at, and pastKeys how many keys at most.
const pastRevisions, pastKeys = 10, 100

// checkPast returns errOtherEtcd if an etcd with a revision does not have the last changes of the copy here.
func (f *EtcdFollower) checkPast(ctx context.Context, source *etcdSource, revision int64, now *state.FollowedEtcd) error {
	switch f.wasRestored = false; {
	case !now.IsCopy():
		return nil
	case source.cluster != now.Cluster || revision < now.Revision:
		return errOtherEtcd
	case now.Phase != command.Following:
		return nil // The snapshot shows it.
	}
	status, err := source.status(ctx)
	if err != nil {
		return err
	}
	// etcdutl snapshot restore begins a new Raft log. With --bump-revision, there are more revisions than entries.
	f.wasRestored = status.RaftIndex < f.o.Records.Load().RaftIndex || revision-now.Revision > int64(status.RaftIndex)
	if f.copyAgain {
		return nil // The snapshot shows the rest.
	}
	return inTurn(
		func() error { return f.compareLast(ctx, source, now) },
		func() error { return f.acceptRestore(ctx) },
		func() error { return f.noteIndex(ctx, status.RaftIndex) },
	)
}

// compareLast returns errOtherEtcd unless the keys of the last revisions are the same at the etcd.
func (f *EtcdFollower) compareLast(ctx context.Context, source *etcdSource, now *state.FollowedEtcd) error {
	keys, here := []string{}, map[string][]state.KeyValue{}
	f.o.Member.Read(func(v state.View) {
		log := v.Log(false)
		log.Each(max(log.Floor(), now.Revision-pastRevisions+1), func(c *state.Change) bool {
			keys = append(keys, c.Key)
			return len(keys) < pastKeys
		})
		for _, key := range keys {
			var found state.RangeResult
			v.Range(&command.Caller{}, &command.Range{Key: key, Revision: now.Revision}, &found) // without rights, nothing refuses it
			here[key] = found.KVs
		}
	})
	for key, kvs := range here { // in any order: one difference is enough
		there, err := source.keys(ctx, []byte(key), []byte(key+"\x00"), now.Revision)
		switch {
		case rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCCompacted):
			f.copyAgain = true
			return errEtcdCompacted
		case err != nil:
			return shorten(err)
		case !slices.EqualFunc(kvs, there, isSameKey):
			return errOtherEtcd
		}
	}
	return nil
}

// noteIndex records how far the Raft log of the etcd has come. A rough figure is enough, and saves entries here.
func (f *EtcdFollower) noteIndex(ctx context.Context, index uint64) error {
	return f.o.Records.set(ctx, func(r *Record) {
		if index > r.RaftIndex+r.RaftIndex/4 {
			r.RaftIndex = index
		}
	})
}

// acceptRestore forgets the former Raft log of an etcd that was restored with all its keys.
func (f *EtcdFollower) acceptRestore(ctx context.Context) error {
	if !f.wasRestored {
		return nil
	}
	return f.o.Records.set(ctx, func(r *Record) { r.RaftIndex = 0 })
}

// checkPast returns errOtherEtcd if a key in the snapshot is older than the last copy, and is not as it is here. After
// a compaction, a lost key looks like a deleted one. So a restored etcd must have all keys.
func (w *etcdWriter) checkPast(k etcdfile.Keys) error {
	if w.position == 0 {
		return nil // There is no copy.
	}
	type version struct {
		revision int64
		sum      uint64 // of the value
	}
	seed, there := maphash.MakeSeed(), map[string]version{}
	describe := func(kv *state.KeyValue) version { return version{kv.ModRevision, maphash.Bytes(seed, kv.Value)} }
	err := k.EachVersion(func(kv *state.KeyValue, deleted bool) error {
		switch {
		case kv.ModRevision > w.position:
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
			if one, is := there[kvs[i].Key]; (is || w.f.wasRestored) && one != describe(&kvs[i]) {
				return errOtherEtcd
			}
			delete(there, kvs[i].Key)
		}
		return nil
	})
	if err == nil && len(there) > 0 {
		err = errOtherEtcd
	}
	return err
}
