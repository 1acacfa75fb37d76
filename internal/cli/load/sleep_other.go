//go:build !linux

package load

import "time"

// sleep sleeps.
func sleep(d time.Duration) { time.Sleep(d) }
