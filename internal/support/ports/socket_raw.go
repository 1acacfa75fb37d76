//go:build linux && !race

package ports

import (
	"syscall"
	"unsafe"
)

// hasSocketCalls says that readSocket and writeSocket work.
const hasSocketCalls = true

// readSocket reads what a socket has. After an error, the number of bytes is 0.
func readSocket(fd uintptr, b []byte) (int, error) { return rawCall(syscall.SYS_READ, fd, b) }

// writeSocket writes what a socket takes at once. After an error, the number of bytes is 0.
func writeSocket(fd uintptr, b []byte) (int, error) { return rawCall(syscall.SYS_WRITE, fd, b) }

// rawCall makes a system call that does not block.
func rawCall(number, fd uintptr, b []byte) (int, error) {
	for {
		n, _, errno := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
		switch errno {
		case 0:
			return int(n), nil
		case syscall.EINTR:
		default:
			return 0, errno
		}
	}
}
