// Package remote turns commands into requests for another ZooKeeper or etcd: one that okapi follows, or one that its
// tools use directly. It has no connections.
//
// state.Machine defines what an Edit means. PlanMulti and PlanTxn give the same result with the operations of these
// servers.
package remote
