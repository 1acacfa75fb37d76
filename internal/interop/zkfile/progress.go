package zkfile

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Progress has the numbers in a ZooKeeper's files that only a running ZooKeeper raises. To delete, purge, move or copy
// the files does not. A number is 0 if its files are missing.
type Progress struct {
	// LogTimeMS is when the newest log began. The first write after each start begins one.
	LogTimeMS int64
	// SnapshotZxid is that of the newest snapshot. A standalone server takes one at each start.
	SnapshotZxid int64
	// Epoch is that of the last election in an ensemble.
	Epoch int64
}

// Raise returns the higher of each number in p and in the directories. Each can be a dataDir or a dataLogDir.
func (p Progress) Raise(dirs ...string) Progress {
	for _, dir := range dirs {
		logs, _ := list(dir, logPrefix) // Any file may have been removed.
		for _, f := range slices.Backward(logs) {
			if first := readFirstTxn(f.name); first != nil {
				p.LogTimeMS = max(p.LogTimeMS, first.Time)
				break
			}
		}
		snapshots, _ := list(dir, snapshotPrefix)
		for _, f := range snapshots {
			p.SnapshotZxid = max(p.SnapshotZxid, f.zxid)
		}
		text, _ := os.ReadFile(filepath.Join(dir, folder, "currentEpoch"))
		epoch, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		p.Epoch = max(p.Epoch, epoch)
	}
	return p
}

// MayHaveWrittenSince reports whether a ZooKeeper has run since an earlier Progress, unless its log proves that it has
// written nothing.
func (p Progress) MayHaveWrittenSince(before Progress) bool {
	if p.LogTimeMS != 0 && p.LogTimeMS == before.LogTimeMS {
		return false
	}
	return p.LogTimeMS > before.LogTimeMS || p.SnapshotZxid > before.SnapshotZxid || p.Epoch > before.Epoch
}
