package zk

import (
	"github.com/okapi-kv/okapi/internal/core/state"
)

// listFreeChildren are listed without a turn. That takes less than a millisecond.
const listFreeChildren = 4096

// cachedOrTurn returns the encoded children of a node, if the cache has them. Otherwise a long list waits for a turn,
// which lasts until release. So of many watchers, the first fills the cache while the others hold no memory.
func (l *treeRead) cachedOrTurn(v state.View, cache *childrenCache, path string, stat *state.Stat) []byte {
	if names := cache.find(path, stat); names != nil || stat.NumChildren <= listFreeChildren || l.hasTurn || v.Aside == nil {
		return names
	}
	v.Aside(func() { l.lists.BeginLonger(l.caller.Flow(), int64(stat.NumChildren)/listFreeChildren) })
	l.hasTurn = true
	return cache.find(path, stat)
}

func (l *treeRead) endTurn() {
	if l.hasTurn {
		l.hasTurn = false
		l.lists.EndLarge()
	}
}
