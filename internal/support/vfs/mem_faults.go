package vfs

// OpKind names an operation of a Mem that can be counted, failed or stopped at.
type OpKind uint8

// The kinds of operation. OpRead and OpOpen change nothing. A crash at any of the others can leave a different disk
// behind.
const (
	OpCreate OpKind = iota + 1
	OpRemove
	OpRename
	OpMkdir
	OpSyncDir
	OpWrite
	OpSync
	OpTruncate
	OpRead
	OpOpen
)

// String returns the kind in one word.
func (k OpKind) String() string {
	names := [...]string{"none", "create", "remove", "rename", "mkdir", "syncdir", "write", "sync", "truncate", "read", "open"}
	if int(k) >= len(names) {
		return "unknown"
	}
	return names[k]
}

// Op describes one operation to Faults.Check.
type Op struct {
	Kind OpKind
	// Name is the cleaned path. For a rename, it is the old path.
	Name string
	// Offset and Bytes are the range of a read or write. For a truncate, Offset is the new size.
	Offset int64
	Bytes  int
}

// Faults says which operations of a Mem fail. SetFaults installs it and starts counting operations at 1. A number of 0
// means never.
type Faults struct {
	// FailWrite is the number of the WriteAt that fails with ErrInjected. It writes the first PartialBytes of its data.
	FailWrite    int
	PartialBytes int
	// FailSync is the number of the Sync or SyncDir that fails with ErrInjected. As on Linux, the file's unsynced data
	// is then considered clean: a later Sync succeeds but does not make it durable.
	FailSync int
	// FailRead is the number of the ReadAt that fails with ErrInjected.
	FailRead int
	// StopAt is the number of the changing operation (see Counts.Changes) at which the power is cut. This operation
	// still happens but is not durable; if it is a sync, it does not happen. It and all later operations return
	// ErrStopped. Clone shows the disk after the power cut.
	StopAt int
	// LimitBytes bounds the sum of all file sizes. A write above it stores what fits and fails with ErrNoSpace. A
	// truncate above it fails and changes nothing.
	LimitBytes int64
	// LieAboutSync makes Sync and SyncDir return nil and do nothing, like a drive that ignores the flush of its cache.
	LieAboutSync bool
	// Check is called before each operation, if it is not nil. If it returns an error, the operation returns that error
	// and does nothing. Check runs under the lock of the Mem and must not call the Mem.
	Check func(Op) error
}

// Counts says how many operations a Mem has received since the last SetFaults, including those that failed.
type Counts struct {
	// Changes counts all operations that can change what a crash leaves, including syncs.
	Changes int
	// Writes counts WriteAt, Syncs counts Sync and SyncDir, Reads counts ReadAt.
	Writes, Syncs, Reads int
	// WrittenBytes sums the lengths of the writes.
	WrittenBytes int64
	// UsedBytes is the sum of all file sizes now. Faults.LimitBytes bounds it.
	UsedBytes int64
}

// SetFaults replaces the faults and sets all counts to zero. It does not restart a stopped disk; use Clone for that.
func (m *Mem) SetFaults(f Faults) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.faults = f
	m.counts = Counts{}
}

// Counts returns the operations since the last SetFaults.
func (m *Mem) Counts() Counts {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.counts
	c.UsedBytes = m.usedBytes
	return c
}

// beginLocked counts an operation and decides whether it happens. After an error it must not happen. If stop is true,
// it happens and is the last one before the power cut.
func (m *Mem) beginLocked(op Op) (stop bool, err error) {
	if m.dead {
		return false, ErrStopped
	}
	if op.Kind < OpRead {
		m.counts.Changes++
		stop = m.faults.StopAt == m.counts.Changes
	}
	switch op.Kind {
	case OpRead:
		m.counts.Reads++
		if m.faults.FailRead == m.counts.Reads {
			return false, ErrInjected
		}
	case OpWrite:
		m.counts.Writes++
		m.counts.WrittenBytes += int64(op.Bytes)
	case OpSync, OpSyncDir:
		m.counts.Syncs++
		if stop {
			m.dead = true
			return false, ErrStopped
		}
		if m.faults.FailSync == m.counts.Syncs {
			return false, ErrInjected
		}
	}
	if m.faults.Check != nil {
		if err := m.faults.Check(op); err != nil {
			return false, err
		}
	}
	return stop, nil
}

// endLocked ends an operation that has happened. If stop is true, it cuts the power.
func (m *Mem) endLocked(stop bool) error {
	if stop {
		m.dead = true
		return ErrStopped
	}
	return nil
}
