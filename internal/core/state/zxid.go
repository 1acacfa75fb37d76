package state

import (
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
			beginEpoch(m, m.zxid>>32+1)
		}
	}
}

// epochEndsMax limits Machine.epochEnds.
const epochEndsMax = 1000

func beginEpoch(m *Machine, epoch int64) {
	m.epochEnds = append(m.epochEnds[max(0, len(m.epochEnds)-epochEndsMax):], m.zxid)
	m.zxid = epoch << 32
}

// IsBeyondItsEpoch reports whether a zxid is in an epoch of this cluster, but after its last one there. It knows the
// present epoch, and those that have ended since the machine was loaded.
func IsBeyondItsEpoch(v View, zxid int64) bool {
	isBeyond := func(end int64) bool { return zxid > end && zxid>>32 == end>>32 }
	return isBeyond(v.Zxid()) || zxid>>32 >= epochsAhead && slices.ContainsFunc(v.m.epochEnds, isBeyond)
}

// IsFromBeforeRestore reports whether an epoch was okapi's, and a restore or a forced new cluster has come since. It
// misses that if the lost history has skipped epochs too.
func IsFromBeforeRestore(v View, epoch int64) bool {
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
