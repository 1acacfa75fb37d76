// Package model is a simple model of the replicated state. It says what the state machine must answer: for etcd's keys,
// transactions and leases, for ZooKeeper's tree and sessions, and for the rules by which both share one tree. It is
// only for tests. They compare internal/core/state with it, command by command. The simulator uses it as the sequential
// specification of the whole cluster.
//
// # Idea
//
// A model that shares ideas with the code that it checks also shares its mistakes. So it was written from the protocols
// and their reference servers, not from the state machine. It has no common index, no running sums, and no chains that
// are cut.
//
// Live keys and znodes are two maps. During a command, the old value of each changed path is stored. At the end, either
// all old values are restored, or each changed path gets a new entry in its list of versions. The number of children,
// the keys of a lease, the content of a range and what a floor hides are found by looking at everything. The tests use
// few keys, so this is fast enough.
//
// # Invariants
//
//   - A *key or *node in a map is never changed, only replaced. The same is true for their lists and data.
//   - Only setKey and setNode change the maps.
//   - Results have only what a client can see. They have no Result.Detail and no sequence number, which are internal to
//     the state machine.
//   - Quotas are not modelled. Scripts set no quota.
//
// Apply gets the same input as the state machine, depends on nothing else, and returns what the state machine must
// return. The methods that read, such as Range, Txn, Data, Exists, Children and ACL, correspond to those of state.View.
//
// # Why not simpler
//
// With a copy of the whole state for each revision, lists of versions would not be necessary. But 100,000 copies of a
// hundred keys need too much memory.
package model
