package load

import (
	"syscall"
	"time"
)

// sleep sleeps. time.Sleep can take a millisecond longer, which would look like a slow server.
func sleep(d time.Duration) {
	t := syscall.NsecToTimespec(int64(d))
	_ = syscall.Nanosleep(&t, nil) // after a signal it ends early, and the caller checks the time
}
