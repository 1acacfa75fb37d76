package host

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// TestLargePages: the part of the heap for the next allocations has large pages. It has small ones while the live
// heap is smaller than it was, and while a small heap is seldom collected.
func TestLargePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("this system has no large pages")
	}
	var l largePages
	if !l.mark(8 * largePageBytes) {
		t.Skip("address space is limited here")
	}
	if !l.mark(2*largePageBytes) || l.mark(2*largePageBytes-1) {
		t.Error("the smallest part with large pages is not two of them")
	}
	const busy, idle = time.Second, idleInterval
	for _, c := range []struct {
		liveMiB uint64
		since   time.Duration
		large   bool
	}{
		{10, busy, true}, {5, busy, true}, {12, idle, false}, {6, busy, true}, {6, idle, false},
		{100, idle, true}, {95, busy, true}, {80, busy, false}, {95, busy, false}, {100, busy, true}, {200, busy, true},
		{150, busy, false}, {5, busy, false}, {200, busy, true},
	} {
		l.follow(c.liveMiB<<20, c.since)
		if flags := flagsAt(t, l.start); strings.Contains(flags, " hg") != c.large {
			t.Errorf("when %d MiB live after %v, the memory has these flags: %s", c.liveMiB, c.since, flags)
		}
	}
}

// TestLargePagesFitTheData: a process with little data marks a small part of the heap. One with much data marks all.
// The test uses a child process, because TuneMemory cannot be undone.
func TestLargePagesFitTheData(t *testing.T) {
	const variable = "OKAPI_TEST_FOLDER"
	all := min(UsableMemory()/4, largePagesMax)
	if folder := os.Getenv(variable); folder != "" {
		TuneMemory(slog.New(slog.DiscardHandler), folder)
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		fmt.Println(int64(m.HeapSys) >= all)
		return
	}
	if all < largePagesSmallMax*5/4 || addressSpaceLimited() {
		t.Skip("address space is limited here")
	}
	for stored, want := range map[int]string{smallHeapBytes - 1: "false", smallHeapBytes: "true"} {
		folder := t.TempDir()
		if err := os.WriteFile(filepath.Join(folder, "log"), make([]byte, stored), 0o600); err != nil {
			t.Fatal(err)
		}
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestLargePagesFitTheData$")
		child.Env = append(os.Environ(), variable+"="+folder)
		out, err := child.CombinedOutput()
		if got, _, _ := strings.Cut(string(out), "\n"); err != nil || got != want {
			t.Errorf("with %d bytes on disk, all is marked: %s, %v; want %s", stored, out, err, want)
		}
	}
}

// TestBurstIsCollected: the collector keeps up while a small heap grows beside many busy goroutines. The test uses a
// child process, because TuneMemory cannot be undone.
func TestBurstIsCollected(t *testing.T) {
	effort.Slow(t)
	const variable, goroutines, garbageMiB = "OKAPI_TEST_BURST", 300, 2400
	if os.Getenv(variable) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestBurstIsCollected$")
		child.Env = append(os.Environ(), variable+"=1", "GOMAXPROCS=2", "GOGC=")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	TuneMemory(slog.New(slog.DiscardHandler))
	live := make([]byte, smallHeapBytes)
	var all sync.WaitGroup
	var garbage atomic.Value
	for range goroutines {
		all.Go(func() {
			for range garbageMiB / goroutines * 16 {
				garbage.Store(strings.Repeat("x", 64<<10))
			}
		})
	}
	all.Wait()
	status, err := os.ReadFile("/proc/self/status")
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	if n, _ := fmt.Sscan(peak, &kib); n != 1 || kib>>10 > garbageMiB/2 {
		t.Errorf("the peak is %d MiB with %d MiB of garbage: %v", kib>>10, garbageMiB, err)
	}
	runtime.KeepAlive(live)
}

// TestLargePagesTakeNoMemory: nothing is written to the part with large pages, even if it begins in memory that was
// used before. Otherwise a start would write gigabytes.
func TestLargePagesTakeNoMemory(t *testing.T) {
	const size = 512 << 20
	used := make([]byte, 16<<20)
	for i := range used {
		used[i] = 1
	}
	runtime.KeepAlive(used)
	runtime.GC() // The next large slice can begin where this one was.
	before := residentPages(t)
	if !new(largePages).mark(size) {
		t.Skip("address space is limited here")
	}
	if grown := (residentPages(t) - before) * os.Getpagesize(); grown > size/4 {
		t.Errorf("marking %d bytes has taken %d bytes of memory", size, grown)
	}
}

// residentPages returns how many pages of this process are in memory.
func residentPages(t *testing.T) (n int) {
	t.Helper()
	text, err := os.ReadFile("/proc/self/statm")
	if err == nil {
		_, err = fmt.Sscan(string(text), new(int), &n)
	}
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// flagsAt returns the flags of the memory at an address.
func flagsAt(t *testing.T, at uintptr) string {
	t.Helper()
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	var from, to uintptr
	for line := range strings.Lines(string(smaps)) {
		if n, _ := fmt.Sscanf(line, "%x-%x ", &from, &to); n == 2 {
			continue
		}
		if flags, is := strings.CutPrefix(line, "VmFlags:"); is && from <= at && at < to {
			return flags
		}
	}
	t.Fatalf("nothing is at %x", at)
	return ""
}
