package zkfile

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// keptSnapshots is how many snapshots a purge keeps at least. It removes the oldest ones, and the logs before the rest.
const keptSnapshots = 3

// Lacks reports whether the files show that their server never had the transaction with this zxid and time. It reports
// false if they cannot tell, for example after a purge.
func Lacks(from Files, zxid, unixMS int64) bool {
	snapshots, logs, err := from.list()
	if err != nil || len(logs) == 0 {
		return false
	}
	hasSnapshot := func(before int64) bool {
		return slices.ContainsFunc(snapshots, func(f file) bool { return f.zxid >= zxid && f.zxid < before })
	}
	next := logs[0].zxid
	if next <= zxid {
		x := findFrom(from, zxid)
		if x == nil {
			return false
		}
		if x.Zxid == zxid {
			// A server that got a snapshot from okapi may log a refused request with its zxid.
			// okapi never leads epoch 0.
			repeatsZxid := len(x.Changes) == 0 && hasSnapshot(zxid+1) && zxid>>32 > 0
			return x.Time != unixMS && !repeatsZxid
		}
		next = x.Zxid
	}
	isUnpurged := len(snapshots) > 0 && snapshots[0].zxid < zxid || len(snapshots) < keptSnapshots && isFirstLog(from.DataDir, logs[0].zxid)
	return isUnpurged && state.FollowsZxid(zxid-1, next) && !hasSnapshot(next)
}

// findFrom returns the first logged transaction with this zxid or a higher one, or nil if it cannot be read.
func findFrom(from Files, zxid int64) *txn {
	t, err := OpenTail(from, zxid)
	if err != nil {
		return nil
	}
	defer t.Close()
	for {
		body, err := t.Next()
		if body == nil || err != nil {
			return nil
		}
		if t.zxid >= zxid {
			x, _ := decodeTxn(body) // It is nil then.
			return x
		}
	}
}
