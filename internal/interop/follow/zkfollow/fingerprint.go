package zkfollow

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// fingerprint stands for the data of a view. Unlike a view, it stays valid while a snapshot catches up with it.
type fingerprint struct {
	znodes   map[string]znodePrint // by path
	sessions map[int64]bool
}

// znodePrint has a hash of all but the counter of children. A higher counter in the copy loses nothing, and a restart
// of ZooKeeper 3.5 can lower its own: it miscounts a replayed create2.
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

// These limit the description of differences, which goes into the Raft log.
const namedDifferencesMax, nameRunesMax = 3, 200

// diff describes how the znodes of the copy differ from the ZooKeeper's. It returns "" if they are equal.
func (here fingerprint) diff(there fingerprint) string {
	var found []string
	note := func(name, how string) { found = append(found, fmt.Sprintf("%.*s %s", nameRunesMax, name, how)) }
	for name, z := range there.znodes { // in any order: sorted below
		if own, has := here.znodes[name]; !has {
			note(name, "is missing in okapi")
		} else if own.hash != z.hash {
			note(name, "has another value, ACL or stat")
		} else if z.creates-own.creates > 0 { // It may wrap around.
			note(name, "has a lower sequence counter in okapi")
		}
	}
	for name := range here.znodes { // in any order: sorted below
		if _, has := there.znodes[name]; !has {
			note(name, "is only in okapi")
		}
	}
	slices.Sort(found)
	if more := len(found) - namedDifferencesMax; more > 0 {
		found = append(found[:namedDifferencesMax], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(found, "; ")
}
