// Package plan changes many items: it makes a plan, lets the caller show it, and applies exactly that plan.
//
// # Idea
//
// A plan is a list of changes, each with the condition that its item is still as it was seen. Planning and applying
// both report lines of api.JobLine, and a Report sums them up. So one question and one undo serve every command.
//
// A Plan stores its list. It serves where the destination's history cannot: for files, backups, other clusters, and a
// plain ZooKeeper or etcd. Within one okapi cluster, package job computes the same list again from the history.
//
// # Invariants
//
//   - Apply makes no change that was not reported, except parents that only hold planned children.
//   - What others have written since the plan is kept, and reported as skipped.
//   - Removals come last, and a move removes only what has a copy. So an interruption loses nothing.
//   - A znode gets at least the sequence counter of its original.
package plan
