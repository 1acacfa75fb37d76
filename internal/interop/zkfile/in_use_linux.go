package zkfile

import (
	"os"
	"slices"
	"syscall"
)

// setLease is F_SETLEASE of fcntl(2).
const setLease = 1024

// networks are the file systems on which a lease may fail for other reasons: NFS, CIFS and SMB.
var networks = []uint32{0x6969, 0xff534d42, 0xfe534d42, 0x517b}

// isOpenForWriting asks the kernel for a read lease on a file. The kernel refuses it while any process has the file
// open for writing. For a file of another user, the result is always false.
func isOpenForWriting(name string) bool {
	var system syscall.Statfs_t
	if err := syscall.Statfs(name, &system); err != nil || slices.Contains(networks, uint32(system.Type)) {
		return false
	}
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close() // which ends the lease
	_, _, failed := syscall.Syscall(syscall.SYS_FCNTL, f.Fd(), setLease, syscall.F_RDLCK)
	return failed == syscall.EAGAIN
}
