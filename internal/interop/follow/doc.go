// Package follow keeps the data of a cluster equal to those of a running ZooKeeper or etcd, the source. It has what
// zkfollow and etcdfollow share.
//
// # Idea
//
// The leader reads the changes of the source into a Spool, and a Proposer puts them into the log. So all members have
// the same copy. Its position is the zxid or revision of the state, and the next leader goes on from there. Each member
// forwards the writes of its clients to the source. A Cutover moves the right to write.
//
// # Invariants
//
//   - The phase in the replicated state says who owns the data. Nothing else does.
//   - What okapi has learned about the source is in the log, as a Record. Only the operator clears a rejection.
//   - Following changes no data at the source. Only forwarded requests and a Cutover do.
//
// # Why not simpler
//
// A client that copies values would lose zxids, revisions, sessions and leases. Locks and watches would then not
// survive a cutover.
package follow
