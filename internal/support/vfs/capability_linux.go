package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// overrideFiles is the bit of the capability CAP_DAC_OVERRIDE. With it, a process may use the files of all users.
const overrideFiles = 1 << unix.CAP_DAC_OVERRIDE

// UseFiles turns on the capability to use files of other users, if this process cannot use one of these paths without
// it. Otherwise it gives the capability up. Call it first in the process.
//
// The container image runs as an ordinary user. But kubeadm and others start it in the place of an etcd that runs as
// root, with keys and data that only root can read. So the program in the image has the capability as permitted, not as
// effective: it does nothing until the process turns it on. A container without it (drop: ALL) starts too.
func UseFiles(paths []string) {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData
	if unix.Capget(&header, &sets[0]) != nil || sets[0].Permitted&overrideFiles == 0 || sets[0].Effective&overrideFiles != 0 {
		return // The process may not turn it on, or is root and has it.
	}
	needed := slices.ContainsFunc(paths, isForbidden)
	if needed {
		sets[0].Effective |= overrideFiles
	} else {
		sets[0].Permitted &^= overrideFiles
	}
	// Each thread has its own capabilities. If this fails, the start ends later, with an error that names the file.
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&sets[0])), 0)
	if !needed {
		// A program with a capability cannot be debugged, even if it has given it up.
		_ = unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0)
	}
}

// PassFileAccess gives the capability that UseFiles has turned on to the program that this thread executes next.
func PassFileAccess() {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData
	if os.Getuid() == 0 || unix.Capget(&header, &sets[0]) != nil || sets[0].Effective&overrideFiles == 0 {
		return
	}
	sets[0].Inheritable |= overrideFiles
	if unix.Capset(&header, &sets[0]) == nil {
		// If this fails, that program reports the file that it cannot read.
		_ = unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, unix.CAP_DAC_OVERRIDE, 0, 0)
	}
}

// isForbidden reports whether this process may not read a file, or may not write to a folder. For a path that does not
// exist, the nearest folder above counts.
func isForbidden(path string) bool {
	info, err := os.Stat(path)
	for errors.Is(err, fs.ErrNotExist) && path != "/" {
		path = filepath.Dir(path)
		info, err = os.Stat(path)
	}
	if err != nil {
		return errors.Is(err, fs.ErrPermission)
	}
	mode := uint32(unix.R_OK)
	if info.IsDir() {
		mode |= unix.W_OK | unix.X_OK
	}
	return unix.Access(path, mode) != nil
}
