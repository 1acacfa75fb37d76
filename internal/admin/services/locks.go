package services

import (
	"regexp"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

const (
	// ConsulKeys is the prefix of Consul's KV.
	ConsulKeys = "consul/"
	// ConsulHolderSuffix follows a locked key there, in the name of its holder's key.
	ConsulHolderSuffix = "\x00holder"
)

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
	if e.isConsulLock {
		return true
	}
	if isDigits(e.base) {
		return !e.Name.Node() && contenderFolder.MatchString(clip(e.folder))
	}
	cut := len(e.base) - sequenceDigits
	return cut > 0 && isDigits(e.base[cut:]) && contenderZnode.MatchString(clip(e.base[:cut]))
}

// hasConsulHolder reports whether the entry is a key that a client of Consul has locked, or a side key of that.
func (e *entry) hasConsulHolder() bool {
	key, _, _ := strings.Cut(e.Name.Key, "\x00")
	return strings.HasPrefix(key, ConsulKeys) && e.read(api.Name{Key: key + ConsulHolderSuffix}) != nil
}
