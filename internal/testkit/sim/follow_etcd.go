package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// simEtcd is an etcd that the cluster follows.
type simEtcd struct {
	f        *following
	revision int64
	keys     map[string]command.KeyVersion
	// leases are those in the etcd's list. An ended lease leaves the list before its keys are deleted.
	leases map[int64]bool
	ended  []int64
	// takesWrites is false while an alarm stops all writes.
	takesWrites bool
	// log has all versions of keys, by revision.
	log []command.KeyVersion
	// tellings describes the keys at each revision.
	tellings map[int64]string
}

// newSimEtcd returns an etcd with a revision that no cluster reaches by its own changes.
func newSimEtcd(f *following) *simEtcd {
	e := &simEtcd{f: f, revision: 1 << 20, keys: map[string]command.KeyVersion{}, leases: map[int64]bool{}, tellings: map[int64]string{}}
	for range 1 + f.rng.IntN(100) { // the snapshot has them
		e.commit()
	}
	return e
}

// commit implements source.
func (e *simEtcd) commit() {
	rng := e.f.rng
	e.takesWrites = true
	id := int64(1<<32 + rng.IntN(1<<20))
	switch what := rng.IntN(12); {
	case len(e.ended) > 0:
		id, e.ended = e.ended[0], e.ended[1:]
		var owned []string
		for key, v := range e.keys { // in any order: sorted below
			if v.Lease == id {
				owned = append(owned, key)
			}
		}
		slices.Sort(owned)
		e.write(owned, true, 0)
	case what == 0 && len(e.leases) > 0:
		ids := slices.Sorted(maps.Keys(e.leases))
		if id = ids[rng.IntN(len(ids))]; id >= clientLease {
			return
		}
		delete(e.leases, id)
		e.ended = append(e.ended, id)
	case what < 3: // Clients mostly write a key as soon as they have a lease.
		e.leases[id] = true
		e.write([]string{e.key()}, false, id)
	case what < 5:
		key := e.key()
		if _, is := e.keys[key]; is {
			e.write([]string{key}, true, 0)
		}
	case what < 7:
		e.write([]string{"k1", "k2"}, false, 0)
	default:
		e.write([]string{e.key()}, false, 0)
	}
}

func (e *simEtcd) key() string { return fmt.Sprintf("k%d", e.f.rng.IntN(6)) }

// write puts or deletes keys.
func (e *simEtcd) write(keys []string, deletes bool, lease int64) {
	if len(keys) == 0 {
		return
	}
	changes := make([]command.KeyVersion, len(keys))
	for i, key := range keys {
		changes[i] = command.KeyVersion{Key: key, Deleted: deletes, Value: fmt.Appendf(nil, "%d", e.revision+1), Lease: lease}
	}
	e.change(changes)
}

// change makes changes at the next revision. It needs no numbers in them.
func (e *simEtcd) change(changes []command.KeyVersion) {
	e.revision++
	for _, v := range changes {
		old := e.keys[v.Key]
		if v.Revision = e.revision; v.Deleted {
			v = command.KeyVersion{Key: v.Key, Deleted: true, Revision: e.revision}
			delete(e.keys, v.Key)
		} else {
			v.Created, v.Version = old.Created, old.Version+1
			if old.Version == 0 {
				v.Created = e.revision
			}
			e.keys[v.Key] = v
		}
		e.log = append(e.log, v)
	}
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(e.keys)) {
		v := e.keys[key]
		tellKey(&b, &state.KeyValue{Key: key, Value: v.Value, CreateRevision: v.Created, ModRevision: v.Revision, Version: v.Version, Lease: v.Lease})
	}
	e.tellings[e.revision] = b.String()
}

// tellKey describes a key.
func tellKey(b *strings.Builder, kv *state.KeyValue) {
	fmt.Fprintf(b, "%s %q created at %d, written at %d, version %d, lease %x\n", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
}

// etcdConnection is a connection to a simEtcd.
type etcdConnection struct {
	*connection
	etcd *simEtcd
	// position is the revision up to which everything was proposed.
	position int64
	// leases are those that were granted here. For each it has the position at that time.
	leases map[int64]int64
}

// leaseList is the answer to a request for the etcd's leases.
type leaseList struct {
	revision int64
	leases   map[int64]bool
}

// run implements source.
func (e *simEtcd) run(c *connection) {
	var now state.FollowedEtcd
	w := etcdConnection{connection: c, etcd: e, leases: map[int64]int64{}}
	c.node.store.Read(func(v state.View) {
		now = v.FollowedEtcd()
		for _, id := range v.GrantedLeases() {
			w.leases[id] = now.Revision
		}
	})
	w.position = now.Revision
	switch {
	case ownedHere(now.Phase) && len(now.Servers) > 0, now.Phase == command.GivenBack:
		w.giveBack(&now)
		return
	case now.Phase != command.Following || e.f.rng.IntN(10) == 0:
		if !w.setPhase(command.Copying) || !w.replay(1+e.f.rng.IntN(20)) || !w.settle() || !w.setPhase(command.Following) {
			return
		}
	default:
		c.world.crossed.Coverage[followedAgain]++
	}
	var list *leaseList
	for c.pause() && !c.lost() {
		before := list
		if e.f.rng.IntN(10) == 0 { // The answer arrives after the next changes.
			list = &leaseList{e.revision, maps.Clone(e.leases)}
		}
		stopped := c.to.stopped
		if !w.replay(1) {
			return
		}
		if before != nil {
			if !w.compareLeases(before) {
				return
			}
			list = nil
		}
		if stopped {
			if w.compareLeases(&leaseList{e.revision, e.leases}) {
				c.takeOver(&command.FollowEtcd{Term: c.term})
			}
			return
		}
	}
}

func (w *etcdConnection) setPhase(phase command.FollowPhase) bool {
	c := &command.FollowEtcd{Phase: phase, Servers: []string{"http://etcd1:2379"}, Cluster: 5, Term: w.term}
	return w.propose(command.Caller{}, c, state.OK) && w.settle()
}

// replay proposes everything that is missing, with a number of revisions in each command.
func (w *etcdConnection) replay(revisions int) bool {
	at, _ := slices.BinarySearchFunc(w.etcd.log, w.position+1, func(v command.KeyVersion, revision int64) int { return int(v.Revision - revision) })
	for versions := w.etcd.log[at:]; len(versions) > 0; {
		n, last := 0, versions[0].Revision+int64(revisions)-1
		for ; n < len(versions) && versions[n].Revision <= last; n++ {
			if id := versions[n].Lease; id != 0 && !w.grant(id) {
				return false
			}
		}
		c := &command.ReplayKeys{After: w.position, Revision: versions[n-1].Revision, Versions: versions[:n], Term: w.term}
		if !w.propose(command.Caller{}, c, state.OK) {
			return false
		}
		w.position, versions = c.Revision, versions[n:]
	}
	return true
}

// grant grants a lease unless it is known.
func (w *etcdConnection) grant(id int64) bool {
	if _, known := w.leases[id]; known {
		return true
	}
	w.leases[id] = w.position
	return w.propose(command.Caller{}, &command.LeaseGrant{ID: id, TTL: ttlOf(id)}, state.LeaseExists)
}

// compareLeases makes the leases here those of a list.
func (w *etcdConnection) compareLeases(list *leaseList) bool {
	for _, id := range slices.Sorted(maps.Keys(list.leases)) {
		if !w.grant(id) {
			return false
		}
	}
	settled := false
	for _, id := range slices.Sorted(maps.Keys(w.leases)) {
		if list.leases[id] || w.leases[id] > list.revision {
			continue
		}
		if settled = settled || w.settle(); !settled {
			return false
		}
		if w.hasKeys(id) {
			continue
		}
		delete(w.leases, id)
		if !w.propose(command.Caller{}, &command.LeaseRevoke{ID: id}, state.LeaseNotFound) {
			return false
		}
	}
	return true
}

// hasKeys reports whether a lease has keys here.
func (w *etcdConnection) hasKeys(id int64) (has bool) {
	w.node.store.Read(func(v state.View) {
		l, _ := v.Lease(id)
		has = l.Keys > 0
	})
	return has
}

// phaseOf implements source.
func (e *simEtcd) phaseOf(v state.View) (command.FollowPhase, bool) {
	now := v.FollowedEtcd()
	return now.Phase, len(now.Servers) > 0
}

// compare implements source. A write can come in the same entry as the takeover, so it reads at a revision.
func (e *simEtcd) compare(v state.View) string {
	now := v.FollowedEtcd()
	var found state.RangeResult
	if code := v.Range(&command.Caller{}, &command.Range{Key: "\x00", End: "\x00", Revision: now.Revision}, &found); code != state.OK {
		return fmt.Sprintf("its keys at revision %d cannot be read: %v", now.Revision, code)
	}
	if now.Phase == command.NotFollowing && now.Revision != e.revision {
		return fmt.Sprintf("it ends at revision %d, and the source has revision %d", now.Revision, e.revision)
	}
	var b strings.Builder
	for i := range found.KVs {
		tellKey(&b, &found.KVs[i])
	}
	return differs(now.Revision, e.tellings[now.Revision], b.String())
}

// clientLease is the lowest id of a lease that clients of the cluster grant. Nothing ends these leases.
const clientLease = 1 << 40

// ttlOf returns the TTL that a lease has at the etcd. A follower that grants it again sets this TTL.
func ttlOf(id int64) int64 {
	if id >= clientLease {
		return 1000
	}
	return 2
}

// writes implements source.
func (e *simEtcd) writes(id int64) clientWrite {
	w := clientWrite{caller: command.Caller{Protocol: command.Etcd}, refusal: state.FollowsEtcd}
	if id%2 == 0 {
		id *= clientLease
		w.command = &command.LeaseGrant{ID: id, TTL: ttlOf(id)}
		w.atSource = func() bool { return e.leases[id] }
		w.here = func(v state.View) bool {
			_, is := v.Lease(id)
			return is
		}
		return w
	}
	key := fmt.Sprintf("client%d", id)
	w.command = &command.Put{Key: key}
	w.atSource = func() bool { return e.keys[key].Version == 1 }
	w.here = func(v state.View) bool {
		var found state.RangeResult
		return v.Range(&command.Caller{}, &command.Range{Key: key}, &found) == state.OK && len(found.KVs) == 1 && found.KVs[0].Version == 1
	}
	return w
}
