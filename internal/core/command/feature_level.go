package command

// The feature levels. The level of a cluster says which commands, formats and digest formula all its members
// understand. It is a part of the replicated state, and begins at LevelFirst. The leader raises it with SetLevel when
// all members have said that they understand the next one. It is never lowered, and a member that does not understand
// it gets no links.
//
// A command may only do something new from a new level on: before that, members with older programs would do something
// else. A new kind of command is proposed only from the level that brings it.
const (
	// LevelFirst is the level of the first release, and of every new cluster.
	LevelFirst uint64 = 1
	// LevelUsers brings users and roles, numbers of members, and /zookeeper/config.
	LevelUsers uint64 = 2
	// LevelLongHistory brings snapshots of format 5, in which a key may have any history. It also brings steady time,
	// for clocks that are set back.
	LevelLongHistory uint64 = 3
	// LevelCommandBounds brings limits on what one command creates, reads or names. It also brings generations of
	// leases, which tell a lease from earlier ones with its id. And access lists are checked when a lease is revoked.
	LevelCommandBounds uint64 = 4
	// LevelDeclarations brings snapshots of format 6, and declarations: each member says which settings and servers its
	// files have. The cluster changes a setting when all voters that set it agree, and its members when a majority has
	// the same new list.
	LevelDeclarations uint64 = 5
	// LevelEdits brings snapshots of format 7, and edits, which change several znodes and keys together. It also brings
	// a history with the time and the author of each change, and the addresses of etcd's clients.
	LevelEdits uint64 = 6
	// LevelClickHouse brings snapshots of format 8, and the operations on znodes that ClickHouse Keeper adds to
	// ZooKeeper's. It also brings the access that every SASL user has, and the members' ports for elections.
	LevelClickHouse uint64 = 7

	// LevelFollowing brings snapshots of format 9, clusters that follow a running ZooKeeper, and Forget.
	LevelFollowing uint64 = 8
	// LevelClusterID brings snapshots that have the id of their cluster, and Renumber.
	LevelClusterID uint64 = 9
	// LevelSourceNotes brings snapshots of format 10, NoteSource, and the beginning of copied data.
	LevelSourceNotes uint64 = 10
	// LevelCopies brings snapshots of format 11, which say where each later copy of a source begins and ends.
	LevelCopies uint64 = 11
	// LevelCounters brings EditItem.Counter. And the copy of a ZooKeeper keeps its implicit znodes.
	LevelCounters uint64 = 12
	// LevelLastACL keeps the past of a deleted znode closed to a Range if its name is created again.
	LevelLastACL uint64 = 13
	// LevelLedEpochs says that each leader records the epoch that it offers to a server of a replaced ZooKeeper.
	LevelLedEpochs uint64 = 14
	// LevelEpochEnds brings snapshots of format 12, with the last zxid of each epoch. Each leader records which zxids
	// it sends to an observer. And an Edit holds containers, so that they do not end.
	LevelEpochEnds uint64 = 15
	// LevelFreedFloor makes a compaction free the values that its own revision has replaced or deleted, as in etcd.
	// And the copy of an etcd keeps a deletion that follows another one.
	LevelFreedFloor uint64 = 16
	// LevelCutFloor brings snapshots of format 13. It trims the history of znodes while a followed etcd is idle.
	LevelCutFloor uint64 = 17

	// LevelNewest is the highest level that this program understands. The state machine must not use it, since the
	// members of a cluster may have different programs.
	LevelNewest = LevelCutFloor + levelsAhead
)
