package state

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// followedKeys returns a world whose plain keys are a copy of those of an etcd at revision 9. The key a is there since
// revision 5, and the key b since revision 9, with the lease 7.
func followedKeys(t *testing.T) *world {
	w := newWorld(t, zkSettings())
	w.raise(command.LevelFollowing)
	inside := command.Caller{}
	w.must(OK, inside, &command.FollowEtcd{Term: 1, Phase: command.Copying, Servers: []string{"https://etcd1:2379"}, Cluster: 77})
	w.must(OK, inside, &command.LeaseGrant{ID: 7, TTL: 60})
	w.must(OK, inside, &command.ReplayKeys{Term: 1, Revision: 9, Versions: []command.KeyVersion{
		{Key: "a", Value: []byte("1"), Revision: 5, Created: 3, Version: 4},
		{Key: "b", Value: []byte("2"), Revision: 9, Created: 9, Version: 1, Lease: 7},
	}})
	w.must(OK, inside, &command.FollowEtcd{Term: 1, Phase: command.Following, Servers: []string{"https://etcd1:2379"}, Cluster: 77})
	return w
}

// readKey reads one plain key at a revision, 0 for the newest.
func readKey(t *testing.T, w *world, key string, revision int64) (kv KeyValue) {
	t.Helper()
	var res RangeResult
	if code := w.m.View().Range(&command.Caller{}, &command.Range{Key: key, Revision: revision}, &res); code != OK {
		t.Fatalf("read %s at %d: %v", key, revision, code)
	}
	if len(res.KVs) == 1 {
		kv = res.KVs[0]
	}
	return kv
}

// TestFollowEtcd: a copy takes only the next revision of its etcd. Clients write neither keys nor leases, and no lease
// is counted down until the cluster takes over.
func TestFollowEtcd(t *testing.T) {
	w, inside := followedKeys(t), command.Caller{}
	same(t, "the copied key", readKey(t, w, "a", 0), KeyValue{Key: "a", Value: []byte("1"), CreateRevision: 3, ModRevision: 5, Version: 4})
	change := &command.ReplayKeys{Term: 1, After: 9, Revision: 10, Versions: []command.KeyVersion{
		{Key: "a", Value: []byte("3"), Revision: 10, Created: 3, Version: 5}, {Key: "b", Deleted: true, Revision: 10},
	}}
	w.must(OK, inside, change)
	same(t, "the revision", w.m.revision, 10)
	same(t, "the changed key", string(readKey(t, w, "a", 0).Value), "3")
	same(t, "the key before the change", string(readKey(t, w, "a", 9).Value), "1")
	same(t, "the deleted key", readKey(t, w, "b", 0).Key, "")

	w.must(Stale, inside, change)
	w.must(Stale, inside, &command.ReplayKeys{Term: 1, After: 11, Revision: 12})
	w.must(Stale, inside, &command.ReplayKeys{Term: 2, After: 10, Revision: 11})
	w.must(LeaseNotFound, inside, &command.ReplayKeys{Term: 1, After: 10, Revision: 11, Versions: []command.KeyVersion{{Key: "c", Revision: 11, Lease: 8}}})
	w.must(TreeConflict, inside, &command.ReplayKeys{Term: 1, After: 10, Revision: 11, Versions: []command.KeyVersion{{Key: "/zk/c", Revision: 11}}})
	w.must(BadArguments, inside, &command.ReplayKeys{Term: 1, After: 10, Revision: 11, Versions: []command.KeyVersion{{Key: "c", Revision: 12}}})
	for _, c := range []command.Command{
		put("a", "mine"), &command.DeleteRange{Key: "a"}, &command.Txn{Success: []command.Command{put("c", "mine")}},
		&command.LeaseGrant{ID: 9, TTL: 60}, &command.LeaseRevoke{ID: 7}, &command.Compact{Revision: 10},
	} {
		w.must(FollowsEtcd, etcdCaller(), c)
	}
	w.must(FollowsEtcd, inside, put("a", "mine"))
	w.must(FollowsEtcd, inside, &command.DeleteRange{Key: "a"})
	w.must(OK, etcdCaller(), put("/zk/own", "x"))
	same(t, "the revision after a write of a znode", w.m.revision, 10)
	same(t, "the leases that are counted down", len(w.out.Leases), 0)

	w.must(OK, inside, &command.FollowEtcd{Term: 1})
	if len(w.out.Leases) != 1 || w.out.Leases[0].ID != 7 || w.out.Leases[0].TTLMS != 60_000 {
		t.Errorf("after the takeover, the leases are %+v", w.out.Leases)
	}
	w.must(OK, etcdCaller(), put("a", "mine"))
	same(t, "the next revision", w.m.revision, 11)
	w.must(NotEmpty, inside, &command.FollowEtcd{Term: 1, Phase: command.Copying})
}

// TestFollowedLeaseAgain: a client of the followed etcd can end a lease and grant another one with the same id. The
// copy then gets the new TTL, and its keys stay.
func TestFollowedLeaseAgain(t *testing.T) {
	w, inside := followedKeys(t), command.Caller{}
	w.must(LeaseExists, inside, &command.LeaseGrant{ID: 7, TTL: 60})
	w.must(OK, inside, &command.LeaseGrant{ID: 7, TTL: 3600})
	if l, _ := w.m.View().Lease(7); l.TTLMS != 3_600_000 || l.Keys != 1 {
		t.Errorf("the lease is %+v", l)
	}
	w.must(OK, inside, &command.FollowEtcd{Term: 1})
	same(t, "the time of the lease after the takeover", w.out.Leases[0].TTLMS, 3_600_000)
	w.must(LeaseExists, inside, &command.LeaseGrant{ID: 7, TTL: 60})
}

// TestFollowEtcdRefuses: a cluster with keys or revisions of its own does not begin to follow an etcd.
func TestFollowEtcdRefuses(t *testing.T) {
	w, inside := newWorld(t, zkSettings()), command.Caller{}
	w.raise(command.LevelFollowing)
	copying := &command.FollowEtcd{Term: 1, Phase: command.Copying}
	w.must(OK, etcdCaller(), put("a", "1"))
	w.must(NotEmpty, inside, copying)

	w = newWorld(t, zkSettings())
	w.raise(command.LevelFollowing)
	for range 5 {
		w.must(OK, etcdCaller(), put("/zk/own", "x"))
	}
	w.must(OK, inside, copying)
	w.must(OK, inside, &command.ReplayKeys{Term: 1, Revision: 3, Versions: []command.KeyVersion{{Key: "a", Revision: 3, Created: 3, Version: 1}}})
	w.must(FutureRevision, inside, &command.FollowEtcd{Term: 1, Phase: command.Following})
}

// TestGiveKeysBack: a cluster gives the keys back to the etcd that it has replaced. Clients write until the phase is
// GivenBack. Then no lease is counted down, and the copy continues at the revision of this cluster.
func TestGiveKeysBack(t *testing.T) {
	w, inside := followedKeys(t), command.Caller{}
	phase := func(phase command.FollowPhase) *command.FollowEtcd { return &command.FollowEtcd{Term: 1, Phase: phase} }
	w.must(Stale, inside, phase(command.GivingBack))
	w.must(OK, inside, phase(command.NotFollowing))
	w.must(OK, etcdCaller(), put("a", "mine"))
	w.must(Stale, inside, phase(command.GivenBack))
	w.must(Stale, inside, &command.FollowEtcd{Term: 2, Phase: command.GivingBack})
	w.must(OK, inside, phase(command.GivingBack))
	w.must(OK, etcdCaller(), put("a", "mine again"))

	w.must(OK, inside, phase(command.GivenBack))
	same(t, "the lease that is not counted down any more", w.out.Leases[0].Gone, true)
	w.must(FollowsEtcd, etcdCaller(), put("a", "late"))
	w.must(Stale, inside, &command.ReplayKeys{Term: 1, After: 9, Revision: 12, Versions: []command.KeyVersion{{Key: "a", Deleted: true, Revision: 12}}})
	w.must(Stale, inside, phase(command.NotFollowing))

	w.must(OK, inside, phase(command.GivingBack)) // given up
	same(t, "the lease that is counted down again", w.out.Leases[0], LeaseChange{ID: 7, TTLMS: 60_000, Generation: w.out.Leases[0].Generation})
	w.must(OK, etcdCaller(), put("a", "after all"))
	w.must(FutureRevision, inside, &command.FollowEtcd{Term: 1, Revision: 13})
	w.must(FutureRevision, inside, &command.FollowEtcd{Term: 1, Revision: 8})
	w.must(OK, inside, &command.FollowEtcd{Term: 1, Revision: 11})
	same(t, "the revision of the etcd", w.m.View().FollowedEtcd().Revision, 11)

	w.must(OK, inside, phase(command.GivingBack))
	w.must(OK, inside, phase(command.GivenBack))
	w.must(OK, inside, &command.FollowEtcd{Term: 1, Phase: command.Following, Servers: []string{"https://etcd1:2379"}})
	w.must(Stale, inside, &command.ReplayKeys{Term: 1, After: 11, Revision: 12})
	w.must(OK, inside, &command.ReplayKeys{Term: 1, After: 12, Revision: 13, Versions: []command.KeyVersion{{Key: "a", Deleted: true, Revision: 13}}})
	same(t, "the servers", len(w.m.View().FollowedEtcd().Servers), 1)
}

// TestGiveKeysBackRefuses: a cluster that has replaced no etcd has none to give its keys to.
func TestGiveKeysBackRefuses(t *testing.T) {
	w := newWorld(t, zkSettings())
	w.raise(command.LevelFollowing)
	w.must(BadArguments, command.Caller{}, &command.FollowEtcd{Term: 1, Phase: command.GivingBack})
}

// TestFollowEtcdBesideATree: in a tree whose znodes are no keys, they can be written after the keys of an etcd were
// copied, whatever its revision is.
func TestFollowEtcdBesideATree(t *testing.T) {
	settings := zkSettings()
	settings.TreePrefix = ""
	w, inside := newWorld(t, settings), command.Caller{}
	w.raise(command.LevelFollowing)
	w.must(OK, inside, &command.FollowEtcd{Term: 1, Phase: command.Copying})
	w.must(OK, inside, &command.ReplayKeys{Term: 1, Revision: 1_000_000})
	w.must(OK, inside, &command.FollowEtcd{Term: 1, Phase: command.Following})
	w.must(OK, inside, &command.Create{Path: "/a", ACL: openList(), TTL: command.NoTTL})
}

// A second copy can have the deletion of a key that is deleted already.
func TestReplayDoesNotDependOnReclaim(t *testing.T) {
	digest := func(reclaimSteps int) uint64 {
		w, inside := followedKeys(t), command.Caller{}
		w.raise(command.LevelFreedFloor)
		gone := func(revision int64) []command.KeyVersion {
			return []command.KeyVersion{{Key: "a", Deleted: true, Revision: revision}}
		}
		w.must(OK, inside, &command.ReplayKeys{Term: 1, After: 9, Revision: 11, Versions: gone(10)})
		w.must(OK, inside, &command.Compact{Revision: 11})
		plainOf(w.m).Reclaim(reclaimSteps, w.m.seq)
		w.must(OK, inside, &command.ReplayKeys{Term: 1, After: 11, Revision: 13, Versions: gone(13)})
		same(t, "the last deletion", plainOf(w.m).Get("a").Rev, 13)
		return w.m.Digest()
	}
	same(t, "the digest", digest(0), digest(100))
}
