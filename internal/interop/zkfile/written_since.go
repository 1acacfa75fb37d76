package zkfile

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"
)

// WrittenSince returns the name of a file with transactions after a zxid, or "" if there is none. A snapshot that a new
// leader has taken before the first write does not count.
func WrittenSince(from Files, zxid int64) (name string) {
	snapshots, _ := list(from.DataDir, snapshotPrefix) // The ZooKeeper's files may have been removed.
	logs, _ := list(from.logDir(), logPrefix)
	for _, f := range slices.Backward(logs) {
		if readFirstTxn(f.name) == nil {
			continue
		}
		if f.zxid > zxid || readLastZxid(f.name) > zxid {
			return f.name
		}
		break
	}
	for _, f := range slices.Backward(snapshots) {
		if f.zxid > zxid && uint32(f.zxid) > 0 {
			if _, err := readSnapshot(f.name); err == nil {
				return f.name
			}
		}
	}
	return ""
}

// CheckLogsAfter returns an error if a log that can have transactions after a zxid is damaged or unreadable.
// WrittenSince overlooks those transactions. What a crash leaves at the end of a log is no damage.
func CheckLogsAfter(from Files, zxid int64) error {
	_, logs, err := from.list()
	for _, f := range slices.Backward(logs) {
		if _, err := replayLog(f.name, func(*txn) error { return nil }); err != nil && !errors.Is(err, errEmpty) {
			return err
		}
		if f.zxid <= zxid+1 {
			break
		}
	}
	return err
}

// LastZxid returns the last zxid in the files of a ZooKeeper, or 0 if there are none. It reads only the last log. If
// that is damaged, what comes after the damage does not count.
func LastZxid(from Files) (last int64) {
	snapshots, _ := list(from.DataDir, snapshotPrefix) // A new ensemble has no files.
	logs, _ := list(from.logDir(), logPrefix)
	for _, f := range slices.Concat(snapshots, logs) {
		last = max(last, f.zxid)
	}
	if len(logs) > 0 {
		last = max(last, readLastZxid(logs[len(logs)-1].name))
	}
	return last
}

// LoggedAt returns when the newest log was last written, or the zero time if that is unknown.
func LoggedAt(from Files) time.Time {
	logs, _ := list(from.logDir(), logPrefix) // The ZooKeeper's files may have been removed.
	if len(logs) > 0 {
		if info, err := os.Stat(logs[len(logs)-1].name); err == nil {
			return info.ModTime()
		}
	}
	return time.Time{}
}

// readLastZxid returns the last zxid of a log before any damage, or 0 if there is none.
func readLastZxid(name string) (last int64) {
	_, _ = replayLog(name, func(t *txn) error {
		last = max(last, t.Zxid)
		return nil
	})
	return last
}

// CheckReadable returns an error if the logs of a directory cannot be listed, or the newest one cannot be opened.
func CheckReadable(dir string) error {
	logs, err := list(dir, logPrefix)
	if len(logs) == 0 {
		return err
	}
	f, err := os.Open(logs[len(logs)-1].name)
	if err != nil {
		return err
	}
	return f.Close()
}

// readFirstTxn returns the first transaction of a log, or nil if it has no complete one.
func readFirstTxn(name string) (first *txn) {
	_, _ = replayLog(name, func(t *txn) error {
		first = t
		return errors.New("found")
	})
	return first
}

// HasLog reports whether a ZooKeeper may have a log. Read reports misplaced logs and unreadable directories.
func HasLog(from Files) bool {
	_, logs, err := from.list()
	return len(logs) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist)
}
