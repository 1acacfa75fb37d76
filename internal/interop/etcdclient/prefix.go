package etcdclient

import "math"

// ToLast is the end of a range that includes all keys from its start on.
const ToLast = "\x00"

// PrefixEnd returns the end of the range of keys with a prefix.
func PrefixEnd(prefix string) string {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < math.MaxUint8 {
			return prefix[:i] + string([]byte{prefix[i] + 1})
		}
	}
	return ToLast
}
