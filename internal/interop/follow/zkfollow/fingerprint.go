package zkfollow

import (
	"hash/maphash"
	"maps"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// fingerprint stands for the data of a view. Unlike a view, it stays valid while a snapshot catches up with it.
type fingerprint struct {
	znodes   map[string]znodePrint // by path
	sessions map[int64]bool
}

// znodePrint has a hash of all but the counter of children. That can differ among healthy servers: a restart of
// ZooKeeper 3.5 miscounts a replayed create2.
type znodePrint struct {
	hash    uint64
	creates int32
}

// fingerprintOf leaves out what can differ among healthy servers:
//   - /zookeeper/config, which lists okapi's members here
//   - the usage of quotas, which each server counts itself
//   - Pzxid, which ZooKeeper 3.4 can forget in a restart
//   - session timeouts, which change without a transaction
func fingerprintOf(v state.View, seed maphash.Seed) fingerprint {
	all := fingerprint{map[string]znodePrint{}, map[int64]bool{}}
	for _, s := range v.Sessions() { // Sessions have no versions, and Znodes lets the applier run.
		all.sessions[s.ID] = true
	}
	var h maphash.Hash
	v.Znodes(func(path string, z *state.Znode) {
		if path == configPath {
			return
		}
		h.SetSeed(seed)
		stat := z.Copied()
		stat.Pzxid, stat.Creates = 0, 0
		maphash.WriteComparable(&h, stat)
		maphash.WriteComparable(&h, z.OwnerMark())
		for _, entry := range z.ACL {
			maphash.WriteComparable(&h, entry)
		}
		if !isSystem(path) || !strings.HasSuffix(path, "/zookeeper_stats") {
			_, _ = h.Write(z.Data) // It never fails.
		}
		all.znodes[strings.Clone(path)] = znodePrint{h.Sum64(), z.Creates}
	})
	return all
}

// diff returns how the copy differs from the ZooKeeper.
func (here fingerprint) diff(there fingerprint) difference {
	d := difference{hasOtherSessions: !maps.Equal(here.sessions, there.sessions)}
	for name, z := range there.znodes { // in any order: describe sorts them
		switch own, has := here.znodes[name]; {
		case !has:
			d.znodes.add(name, "is missing in okapi")
		case own.hash != z.hash:
			d.znodes.add(name, "has another value, ACL or stat")
		case own.creates-z.creates < 0: // It may wrap around.
			d.lower.add(name, "has a lower sequence counter in okapi")
		case own.creates != z.creates:
			d.higher.add(name, "has a higher sequence counter in okapi")
		}
	}
	for name := range here.znodes { // in any order: describe sorts them
		if _, has := there.znodes[name]; !has {
			d.znodes.add(name, "is only in okapi")
		}
	}
	return d
}
