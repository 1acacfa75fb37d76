// Package archive keeps the log that snapshots have made needless, and opens states of the past.
//
// # Idea
//
// Each time when a member has written a snapshot, the log from the snapshot before goes into a file: a part. A part and
// the snapshot at which it begins give the state at each moment in between. So the past costs disk, and memory only
// while somebody looks at it.
//
// A quiet member's parts are much smaller than its snapshots. So if space is short, consecutive parts form a chain,
// which keeps only the snapshot at its beginning: its base.
//
// A replay costs as much as a start of the member. So there is also an index, which gives the past of one name.
//
// # Invariants
//
//   - Parts do not overlap, and each has all entries of its span. There is a gap between two parts where the member has
//     got a snapshot from another one, or where space was short.
//   - The bases stay in the folder of the snapshots: see Needs.
//   - Parts are never needed to start. If the disk is almost full, they go before writes are refused.
package archive
