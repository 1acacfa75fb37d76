package zkfile

import "cmp"

// OpenForWriting returns the name of a file that a process still has open for writing, such as a ZooKeeper in another
// container. It returns "" if there is none, or if the system does not show that. logDir is the dataLogDir, if there is
// one.
func OpenForWriting(dataDir, logDir string) string {
	logs, _ := list(cmp.Or(logDir, dataDir), logPrefix) // Read reports a folder that cannot be read.
	snapshots, _ := list(dataDir, snapshotPrefix)
	for _, files := range [][]file{logs, snapshots} {
		if len(files) > 0 && isOpenForWriting(files[len(files)-1].name) {
			return files[len(files)-1].name
		}
	}
	return ""
}
