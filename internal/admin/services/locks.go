package services

import (
	"regexp"
	"strings"
)

// ConsulKeys is the prefix of Consul's KV.
const ConsulKeys = "consul/"

var (
	// contenderZnode matches the name of a contender before its sequence number: for Curator, kazoo, go-zookeeper, Solr
	// and ZooKeeper's own recipes.
	contenderZnode = regexp.MustCompile(`(^|[-_])(r?lock|latch|lease|READ|WRIT|n|x--?[0-9a-f]+)[-_]+$`)
	// contenderFolder matches the folder of contenders whose keys end with a decimal number, such as those of Vitess.
	contenderFolder = regexp.MustCompile(`/locks$|(^|/)(locks|elections)/`)
)

// isNamedLikeLock reports whether the entry has the name of a contender in a lock or an election. A contender often
// stores its address. So only a value that proves a registry makes it an instance, and it is never an unreadable one.
func (e *entry) isNamedLikeLock() bool {
	if e.Owner != 0 && e.base == ownerText(e.Owner) { // etcd's package concurrency, which TiDB, DM and Vault use
		return true
	}
	if e.Owner != 0 && strings.HasPrefix(e.Name.Key, ConsulKeys) { // Only a locked key has a lease there.
		return true
	}
	if isDigits(e.base) {
		return !e.Name.Node() && contenderFolder.MatchString(clip(e.folder))
	}
	cut := len(e.base) - sequenceDigits
	return cut > 0 && isDigits(e.base[cut:]) && contenderZnode.MatchString(clip(e.base[:cut]))
}
