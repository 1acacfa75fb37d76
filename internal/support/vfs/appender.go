package vfs

// unsyncedBytesMax is how much an Appender writes between two syncs.
const unsyncedBytesMax = 2 << 20

// Appender writes a new file from its start, and syncs it in steps. The caller syncs the end. Syncs of the Raft log
// wait behind other writes to the disk, so one sync of a whole large file would stall all clients.
type Appender struct {
	File
	at, synced int64
}

// Write implements io.Writer.
func (a *Appender) Write(b []byte) (int, error) {
	n, err := a.WriteAt(b, a.at)
	if a.at += int64(n); err == nil && a.at-a.synced >= unsyncedBytesMax {
		a.synced, err = a.at, a.Sync()
	}
	return n, err
}
