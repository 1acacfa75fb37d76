package replica

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// logSizes logs that the keys or the znodes have almost reached their quota, before writes are refused.
func (s *clusterEvents) logSizes(sizes state.Sizes, bounds *command.Settings) {
	if isNearLimit(&s.keysNearQuota, sizes.Plain, bounds.QuotaBytes) {
		s.log.Warn("the keys have almost reached --quota-backend-bytes, where writes are refused: delete some, then compact",
			"bytes", sizes.Plain, "quota", bounds.QuotaBytes)
	}
	if isNearLimit(&s.treeNearQuota, sizes.Tree, bounds.TreeQuotaBytes) {
		s.log.Warn("the znodes have almost reached --tree-quota-bytes, where writes are refused: delete some",
			"bytes", sizes.Tree, "quota", bounds.TreeQuotaBytes)
	}
}

// isNearLimit tells whether a size has almost reached its limit. It returns true only once, and then not again until
// the size has been well below the limit; warned remembers that.
func isNearLimit(warned *bool, size, bound int64) bool {
	switch {
	case bound <= 0 || size < bound/4*3:
		*warned = false
	case size > bound/8*7 && !*warned:
		*warned = true
		return true
	}
	return false
}
