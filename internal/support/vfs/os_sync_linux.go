package vfs

import "syscall"

// syncData makes data and size durable. It repeats the system call only after a signal, which is not a disk error.
func syncData(f *osFile) error {
	var errSync error
	errControl := f.raw.Control(func(fd uintptr) {
		for {
			errSync = syscall.Fdatasync(int(fd))
			if errSync != syscall.EINTR {
				return
			}
		}
	})
	if errControl != nil {
		return errControl
	}
	return errSync
}
