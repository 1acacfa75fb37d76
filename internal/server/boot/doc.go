// Package boot starts a member from its data directory. It also has the commands for the files of a stopped member:
// Restore, Export, Repair and Check.
//
// # Idea
//
// A start is a list of steps: see Start. They convert or lock the directory, find the identity, open the ports and read
// the log. The result is a Member whose fields are all valid. A member that must give up its data does not do that
// while it runs. It ends with an error that says why, and the next start in the same process acts on it: see Earlier.
//
// # Invariants
//
//   - Ports and TLS files are checked before data are moved, and before a founder promises anything.
//   - Decisions rest on recorded facts, such as cluster.Origin. A missing or unreadable file never discards data.
//   - Data are replaced only through cluster.Directory, so the next start can finish an interrupted replacement.
//   - Data are discarded only if no client has written any, or if the cluster confirms that it has them.
//
// # Why not simpler
//
// The flags cannot say whether a cluster is new: they stay the same when a disk is lost or mounted late. So a member
// without data asks the others first (package join), and one with data keeps asking (package upkeep).
package boot
