package vfs

import (
	"errors"
	"syscall"
	"testing"
)

// thirdSyncFails is a file that discards its data.
type thirdSyncFails struct {
	File
	syncs int
}

func (f *thirdSyncFails) WriteAt(b []byte, _ int64) (int, error) { return len(b), nil }

func (f *thirdSyncFails) Sync() error {
	if f.syncs++; f.syncs == 3 {
		return syscall.EIO
	}
	return nil
}

// A failed sync must fail the write, because a later one can succeed without the data.
func TestLargeFileIsSyncedInSteps(t *testing.T) {
	f := &Appender{File: new(thirdSyncFails)}
	for i := range 6 {
		if _, err := f.Write(make([]byte, unsyncedBytesMax/2)); errors.Is(err, syscall.EIO) != (i == 5) {
			t.Fatalf("write %d: %v, want only the last one to fail", i, err)
		}
	}
}
