package state

import (
	"math"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// beginEntry moves the clock of the state. In a new term it also begins a new epoch of zxids, so that the zxids of two
// leaders differ, as in ZooKeeper.
func (m *Machine) beginEntry(e *Entry) {
	m.clock = m.clock.at(e.Batch.Time, m.level)
	if e.Term > m.term {
		m.term = e.Term
		if !m.isCopy() {
			m.beginEpoch(m.zxid>>32 + 1)
		}
	}
}

// epochs says which zxids the cluster has used since its last cutover or restore.
type epochs struct {
	// ends has the last zxid of each epoch. Below command.LevelEpochEnds, snapshots do not have them.
	ends []int64
	// unrecorded is the last zxid that an observer may have got below that level.
	unrecorded int64
}

func (e *encoder) epochs(x *epochs) {
	e.ints(x.unrecorded)
	e.uint(uint64(len(x.ends)))
	e.ints(x.ends...)
}

func (d *decoder) epochs() epochs {
	x := epochs{unrecorded: d.int()}
	for range d.count() {
		x.ends = append(x.ends, d.int())
	}
	return x
}

// LastOfEpoch returns the highest zxid with the same epoch.
func LastOfEpoch(zxid int64) int64 { return zxid | math.MaxUint32 }

// LastUnrecordedZxid returns the last zxid that an observer may have from before command.LevelEpochEnds.
func (v View) LastUnrecordedZxid() int64 { return v.m.epochs.unrecorded }

// epochEndsMax limits epochs.ends.
const epochEndsMax = 1000

func (m *Machine) beginEpoch(epoch int64) {
	m.epochs.ends = append(m.epochs.ends[max(0, len(m.epochs.ends)-epochEndsMax):], m.zxid)
	m.zxid = epoch << 32
}

// IsBeyondItsEpoch reports whether a zxid is in an epoch of this cluster, but after its last one there.
func (v View) IsBeyondItsEpoch(zxid int64) bool {
	isBeyond := func(end int64) bool { return zxid > end && zxid>>32 == end>>32 }
	return isBeyond(v.Zxid()) || zxid>>32 >= epochsAhead && slices.ContainsFunc(v.m.epochs.ends, isBeyond)
}

// IsFromBeforeRestore reports whether an epoch was okapi's, and a restore or a forced new cluster has come since. It
// misses that if the lost history has skipped epochs too.
func (v View) IsFromBeforeRestore(epoch int64) bool {
	return len(v.m.following.Servers) == 0 && epoch >= epochsAhead && v.Zxid()>>32-epoch >= epochsAhead/2
}

// numbered says whether commands of a kind use up a zxid, also when they are refused. These are the commands that
// ZooKeeper would log, and those with which an etcd client may write. An expiry or reaping that came too late uses
// none; finish sees to that. Numbered commands never change the tables: see Output.TablesChanged.
func numbered(kind command.Kind) bool {
	switch kind {
	case command.KindPut, command.KindDeleteRange, command.KindTxn, command.KindLeaseRevoke,
		command.KindCreate, command.KindDelete, command.KindDeleteTree, command.KindSetData, command.KindSetACL, command.KindMulti,
		command.KindOpenSession, command.KindCloseSession,
		command.KindExpire, command.KindReap, command.KindEdit, command.KindReplay, command.KindReplayKeys:
		return true
	default:
		return false
	}
}
