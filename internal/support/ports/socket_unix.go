//go:build unix && (!linux || race)

package ports

import (
	"errors"
	"syscall"
)

// These are ordinary system calls. Systems other than Linux do not promise that raw ones work. The race detector needs
// ordinary ones to know that a read comes after the write of its bytes.

// hasSocketCalls says that readSocket and writeSocket work.
const hasSocketCalls = true

// readSocket reads what a socket has. After an error, the number of bytes is 0.
func readSocket(fd uintptr, b []byte) (int, error) { return repeatCall(syscall.Read, fd, b) }

// writeSocket writes what a socket takes at once. After an error, the number of bytes is 0.
func writeSocket(fd uintptr, b []byte) (int, error) { return repeatCall(syscall.Write, fd, b) }

// repeatCall makes a system call until no signal interrupts it.
func repeatCall(call func(fd int, b []byte) (int, error), fd uintptr, b []byte) (int, error) {
	for {
		if n, err := call(int(fd), b); !errors.Is(err, syscall.EINTR) {
			return max(n, 0), err
		}
	}
}
