// Package backup copies snapshots and the log to a bucket while the cluster serves, and makes the state at any moment
// from them.
//
// # Idea
//
// The leader sends the new entries of the log every few seconds, and a snapshot now and then. A snapshot and the log
// after it give the state at each later moment. The files of one cluster are a series, in a folder of their own:
//
//	20261223T140500Z-CLUSTER/snapshots/POINT.backup
//	20261223T140500Z-CLUSTER/log/POINT-FROM.log
//	20261223T140500Z-CLUSTER/verified/TIME
//
// POINT says where the file ends: see pointFormat. So a listing is enough to plan a restore, and there is no index that
// two leaders could overwrite.
//
// # Invariants
//
//   - Files have only committed entries, which are the same on all members. So it does no harm if two leaders write for
//     a moment, or if a file is sent again after a lost answer. Files of the log may overlap.
//   - A series has one history. A cluster whose log differs from the files, because its disks were set back or a
//     copy of it has written there, begins another series.
//   - A cluster changes and removes files only in its newest series.
//   - Each file of the log has the digest of the state at its end. A restore compares it for each file that it uses.
//   - A restore never skips entries. If some are missing, it fails and names the moments that it can reach.
package backup
