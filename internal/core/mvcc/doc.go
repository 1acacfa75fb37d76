// Package mvcc stores the versions of the keys in one key space, and a log of their changes. Old versions stay readable
// until they are compacted.
//
// # Idea
//
// A key is a chain of immutable Versions, newest first. The only writer puts a new Version in front of the chain and
// never changes an old one. So a reader that knows a sequence number finds the state at that number: it walks past all
// newer versions. Views, history at a revision and snapshots all use At(seq), and none of them costs the writer
// anything. For a key with many versions, the walk is short (see version_skips.go).
//
// A deletion is also a Version, a tombstone. So the history of a deleted key stays readable, and a watch can report the
// deletion.
//
// Three structures refer to the same Versions:
//
//   - A hash table leads from a key to its newest Version. A read of one key needs only this table.
//   - An ordered index has the keys. Range reads use it. It changes only when a key appears, is deleted or disappears.
//     It stores a number for each key, and heads leads from there to the newest Version. It also counts the live keys.
//   - The change log has the Versions in the order of writing. Watches read it, and a binary search in it finds a
//     revision. Reclaim drops entries from its front, and Rollback drops the changes of a refused command from its
//     back. It knows which Versions created or deleted a key, so that the keys at an earlier time can be counted (see
//     Count).
//
// A command that deletes many keys can get its tombstones from a reader, which makes them beforehand: see Tombstones.
//
// A Version, its key and its data are one allocation (package arena). If two versions of a key differ only outside
// their data, they share the data, and the older version stays in memory. Pack replaces superseded Versions by copies
// whose data are patches.
//
// # Invariants
//
//   - Seq rises strictly along the log and along each chain. Rev never falls along either. Several Versions can have
//     the same Rev, even those of one key: one command writes with one Rev, and a change that is not a revision of its
//     own has the Rev before it.
//   - The log has every Version with Rev >= Floor and Seq > Cut. It can also have older ones, which must not be read:
//     they are below the floor.
//   - While the log has the entry of a Version, that Version still has its predecessor. The exceptions are the first
//     Version of a key, and a predecessor that is older than the whole log. Dropping an entry cuts off the predecessor
//     of its Version.
//   - A key is in the table if and only if it is in the index, and in both if and only if it has a Version. Its newest
//     Version can be a tombstone. Then the log still has it, or Reclaim has not reached the floor yet.
//   - Sizes depend only on what was written and on the floor. They do not depend on how far Reclaim has come, which
//     differs between members. So replicated decisions can use them.
//
// # Reclaiming
//
// SetFloor moves the floor at once. Reclaim frees the memory later, in bounded steps, in the order of the log. Let v be
// the Version of the oldest entry. If v is below the floor and no pinned view is older than v, every reader stops at v
// or earlier in the chain. So everything behind v is cut off. If v is a tombstone and still the newest Version, no
// reader can see the key, and it is removed. A tombstone at the floor stays, because a watch that starts there must
// report the deletion. ReclaimAtFloor frees the value behind it.
//
// One revision can have any number of Versions. If it cannot end, SetCut moves the floor within it. The state at the
// end of that revision stays readable, but not all of its changes.
//
// The size of the history must follow the floor at once, and the floor can jump over a million entries. So each Version
// has a fixed amount that disappears together with its entry: the size of its predecessor, unless that was a tombstone,
// and its own size if it is a tombstone. Each chunk of the log stores the sum of these amounts up to its beginning. So
// the sum at the new floor is found within one chunk.
//
// # Why not simpler
//
// One ordered map from (key, sequence number) to record would be a single structure. But every read of one key would
// descend it, at several times the cost of a hash table, and every update would insert into it. Copy-on-write trees
// give views without sequence numbers, but each update leaves kilobytes of garbage. With reference counts in place of
// pinned sequence numbers, readers would have to write.
package mvcc
