package tool

import (
	"fmt"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

const followUndoEtcdLong = `The etcd that this cluster has replaced gets all changes since the cutover, with their revisions and leases. It must
still run, and no client may have written there since.

Clients write here until the etcd has almost everything. Then they wait a moment, and this cluster follows the etcd
again. If a step fails, clients continue here, and the error says why.

Users and roles are not copied back: those of the etcd replace okapi's. If you have changed any since the cutover, repeat
the changes at the etcd first. Otherwise new users are lost, and the rollback refuses to restore revoked access.
`

// undoneEtcdText says that the etcd has its keys again.
func undoneEtcdText(now *api.FollowingEtcd) string {
	return fmt.Sprintf("The etcd has all keys, at revision %d, and takes writes again. Clients could not write for %v: give them the addresses of the etcd.",
		now.Revision, time.Duration(now.PausedMS)*time.Millisecond)
}
