package state

import (
	"math"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// ZnodeChange is one change of a znode, as a ZooKeeper writes it to its log.
type ZnodeChange struct {
	// Change has the kinds ChangeCreate, ChangeDelete, ChangeData and ChangeACL. Its data and its access list are
	// shared with the store: read only.
	command.Change
	// Number is the new version of the data or of the access list. For a new znode, it is the number of children that
	// its parent has ever had.
	Number int32
	// HasNoRecord says that ZooKeeper cannot log the change: the znode has got another kind or TTL.
	HasNoRecord bool
	// WasImplicit is set for a deleted znode.
	WasImplicit bool
}

// ZnodeChanges returns the changes of znodes with a sequence number above after and up to the given one, in order. The
// caller keeps the view at after pinned. The members of the cluster and the statistics of quotas are left out.
func (v View) ZnodeChanges(after, upTo uint64) (changes []ZnodeChange) {
	steps := v.stepper()
	for more := true; more; steps.yieldIfDue() {
		more = false
		treeOf(v.m).ChangesAfter(after, func(k *treeVersion) bool {
			if k.Seq() > upTo {
				return false
			}
			if more = steps.due(); more {
				return false
			}
			steps.count(0)
			if after = k.Seq(); k.Key() != configPath {
				changes = appendZnodeChanges(changes, treeOf(v.m), k)
			}
			return true
		})
	}
	return changes
}

// appendZnodeChanges appends what a version of a znode changes. An edit can change data and access list at once.
func appendZnodeChanges(changes []ZnodeChange, tree *mvcc.Space[znode], k *treeVersion) []ZnodeChange {
	path, z, before := k.Key(), &k.Record, k.Prev().Live()
	change := func(kind command.ChangeKind) command.Change {
		return command.Change{Kind: kind, Path: path, Data: z.data, ACL: z.acl.entries}
	}
	switch {
	case k.Deleted():
		return append(changes, ZnodeChange{
			Change:      command.Change{Kind: command.ChangeDelete, Path: path},
			WasImplicit: before != nil && before.Record.kind == implicit,
		})
	case before == nil:
		made, exported := change(command.ChangeCreate), z.export()
		made.Owner = exported.OwnerMark()
		creates := int32(math.MaxInt32)
		if parent := getAt(tree, ParentOf(path), k.Seq()); parent != nil && parent.Record.creates < math.MaxInt32 {
			creates = parent.Record.creates + 1 // The parent gets its new version after this one.
		}
		return append(changes, ZnodeChange{Change: made, Number: creates})
	}
	if was, is := before.Record.export(), z.export(); was.OwnerMark() != is.OwnerMark() {
		return append(changes, ZnodeChange{Change: change(command.ChangeData), Number: z.version, HasNoRecord: true})
	}
	if old := &before.Record; z.mzxid != old.mzxid || z.version != old.version {
		changes = append(changes, ZnodeChange{Change: change(command.ChangeData), Number: z.version})
	}
	if z.aversion != before.Record.aversion {
		changes = append(changes, ZnodeChange{Change: change(command.ChangeACL), Number: z.aversion})
	}
	if z.creates > before.Record.creates && z.children == before.Record.children { // An Edit has raised the counter.
		child := strings.TrimSuffix(path, rootPath) + "/" + CounterChild
		for getAt(tree, child, k.Seq()) != nil {
			child += "-"
		}
		changes = append(changes,
			ZnodeChange{Change: command.Change{Kind: command.ChangeCreate, Path: child, ACL: z.acl.entries}, Number: z.creates},
			ZnodeChange{Change: command.Change{Kind: command.ChangeDelete, Path: child}})
	}
	return changes
}
