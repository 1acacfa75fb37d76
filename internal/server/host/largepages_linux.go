package host

import (
	"os"
	"runtime"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// largePageBytes is the size of a large page. Normal pages have 4 KiB, and a million keys take 150,000 of them. Getting
// these from the system takes a third of the time of a restart. Looking them up all over the store takes some 15 per
// cent of every command. Large pages avoid both.
//
// Where the system leaves the choice to programs ("madvise", as in Debian and Ubuntu), Go does not ask for large pages,
// and has no setting for it. So a part of the address space is marked before anything is in it. The part comes from a
// buffer that is dropped unused: Go puts its next allocations there, from the lowest address on. The buffer takes no
// memory, because nothing is written to it. It is a strings.Builder: Go fills a whole slice with zeros if any of its
// memory was used before. For gigabytes, that took a minute on a busy machine.
const largePageBytes = 2 << 20

// largePages is the part of the heap that has large pages. The zero value has none.
type largePages struct {
	start, bytes uintptr
	enabled      bool   // The system is to use large pages there.
	peak         uint64 // the largest live heap so far, in bytes
}

// mark marks a part of the heap of this size, and reports whether that was possible.
func (l *largePages) mark(size int64) bool {
	if size < 2*largePageBytes || addressSpaceLimited() {
		return false
	}
	var unused strings.Builder
	unused.Grow(int(size))
	unused.WriteByte(0) // An empty string need not have an address.
	at := uintptr(unsafe.Pointer(unsafe.StringData(unused.String())))
	l.start = (at + largePageBytes - 1) / largePageBytes * largePageBytes
	l.bytes = (at + uintptr(size) - l.start) / largePageBytes * largePageBytes
	l.advise(true)
	runtime.KeepAlive(&unused)
	return true
}

// follow takes the size of the live heap after a collection, and the time since the collection before. If Go returns a
// part of a large page, the system makes the page whole again. So follow asks for small pages after the heap has
// shrunk, and while a small heap is seldom collected.
func (l *largePages) follow(live uint64, since time.Duration) {
	l.peak = max(l.peak, live)
	large := live >= l.peak || l.enabled && live >= l.peak/10*9
	if l.peak < smallHeapBytes {
		large = since < idleInterval
	}
	if large != l.enabled {
		l.advise(large)
	}
}

// advise asks the system for large or small pages. A system without large pages ignores it.
func (l *largePages) advise(large bool) {
	advice := syscall.MADV_NOHUGEPAGE
	if large {
		advice = syscall.MADV_HUGEPAGE
	}
	_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, l.start, l.bytes, uintptr(advice))
	l.enabled = large
}

// addressSpaceLimited reports whether address space without memory behind it counts as well. That is so if the process
// has a limit (ulimit -v), or if the system never promises more memory than it has.
func addressSpaceLimited() bool {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_AS, &limit) == nil && int64(limit.Cur) != syscall.RLIM_INFINITY {
		return true
	}
	mode, err := os.ReadFile("/proc/sys/vm/overcommit_memory")
	return err == nil && strings.TrimSpace(string(mode)) == "2"
}
