package host

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestGCPercent: the garbage that may gather grows with the square root of the live heap, within its limits.
func TestGCPercent(t *testing.T) {
	for _, c := range []struct {
		live uint64
		want int
	}{
		{0, 200}, {32 << 20, 200}, {128 << 20, 100}, {512 << 20, 50}, {2 << 30, 25}, {8 << 30, 20},
	} {
		if got := gcPercent(c.live); got != c.want {
			t.Errorf("gcPercent(%d MiB) = %d, want %d", c.live>>20, got, c.want)
		}
	}
}

// TestMemoryLimits: UsableMemory finds the limit of a unit or container, with both versions of control groups, whether
// the process sees its group from outside or from inside.
func TestMemoryLimits(t *testing.T) {
	const (
		meminfo = "MemTotal:        8388608 kB\nMemFree: 1 kB\n"
		giB     = 1 << 30
	)
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no groups": {map[string]string{}, 8 * giB},
		"a unit": {map[string]string{
			"proc/self/cgroup": "0::/system.slice/okapi.service\n",
			"sys/fs/cgroup/system.slice/okapi.service/memory.max": "1073741824\n",
			"sys/fs/cgroup/system.slice/memory.max":               "max\n",
		}, giB},
		"the slice of a unit": {map[string]string{
			"proc/self/cgroup": "0::/system.slice/okapi.service\n",
			"sys/fs/cgroup/system.slice/okapi.service/memory.max": "max\n",
			"sys/fs/cgroup/system.slice/memory.high":              "2147483648\n",
		}, 2 * giB},
		"a container": {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "1073741824\n"}, giB},
		"a unit, version 1": {map[string]string{
			"proc/self/cgroup": "5:devices:/x\n4:cpu,memory:/system.slice/okapi.service\n0::/\n", "sys/fs/cgroup/memory/system.slice/okapi.service/memory.limit_in_bytes": "1073741824\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, giB},
		"a container, version 1": {map[string]string{"proc/self/cgroup": "4:memory:/docker/0a1b\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "1073741824\n"}, giB},
		"both versions":          {map[string]string{"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/unified/a/memory.max": "1073741824\n"}, giB},
		"a group without a name": {map[string]string{"sys/fs/cgroup/memory.max": "1073741824\n"}, giB},
		"more than there is":     {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "17179869184\n"}, 8 * giB},
		"a limit of nothing":     {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "0\n"}, 8 * giB},
		"the lower of two": {map[string]string{
			"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/memory.max": "1073741824\n", "sys/fs/cgroup/memory.max": "2147483648\n",
		}, giB},
	} {
		root := t.TempDir()
		c.files["proc/meminfo"] = meminfo
		for file, text := range c.files {
			file = filepath.Join(root, file)
			if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := usableMemory(root); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}

// TestTrimmer: garbage is returned once after each period of work, and not while clients still read: the memory would
// be needed again at once.
func TestTrimmer(t *testing.T) {
	var x trimmer
	for i, step := range []struct {
		applied, allocated uint64 // since the step before
		want               bool
	}{
		{10 * trimEntriesMin, 1 << 30, false}, // it works
		{0, 1 << 30, false},                   // it only reads
		{0, idleBytes, false},
		{0, idleBytes - 1, true},
		{0, 0, false}, // there is nothing new to return
		{trimEntriesMin, 0, false},
		{0, 0, false}, // too few entries were applied
		{1, 0, false},
		{0, 0, true},
	} {
		if got := x.due(x.applied+step.applied, x.allocated+step.allocated); got != step.want {
			t.Errorf("step %d: due is %v, want %v", i, got, step.want)
		}
	}
}

// TestTrimOncePerWork: RunTrimmer returns memory once after the start and after each period of work.
func TestTrimOncePerWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var applied atomic.Uint64
		var running sync.WaitGroup
		running.Go(func() {
			if err := RunTrimmer(ctx, applied.Load); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait()
		for i, c := range []struct{ entries, want uint64 }{{0, 1}, {0, 0}, {trimEntriesMin + 1, 1}, {0, 0}} {
			before := forcedCollections()
			applied.Add(c.entries)
			time.Sleep(4 * idleInterval)
			synctest.Wait()
			if got := uint64(forcedCollections() - before); got != c.want {
				t.Errorf("period %d: memory was returned %d times, want %d", i, got, c.want)
			}
		}
		stop()
		running.Wait()
	})
}

// TestFreeMemoryOnce: a call of FreeMemory that finds another one running waits for it and does not begin again.
func TestFreeMemoryOnce(t *testing.T) {
	var freeing sync.Mutex
	before := forcedCollections()
	FreeMemory(&freeing)
	if forcedCollections() != before+1 {
		t.Errorf("%d collections, want 1", forcedCollections()-before)
	}
	if !freeing.TryLock() {
		t.Fatal("the work is over, and still under way")
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		FreeMemory(&freeing)
	}()
	select {
	case <-ended:
		t.Error("it did not wait for the work under way")
	default:
	}
	freeing.Unlock()
	<-ended
}

// TestTuneMemory: the collector follows the heap, and the limit is nine tenths of the usable memory, unless the
// environment says otherwise. It tunes a process of its own, because that cannot be undone.
func TestTuneMemory(t *testing.T) {
	effort.Slow(t)
	const tuned = "OKAPI_TEST_TUNED"
	if os.Getenv(tuned) != "" {
		TuneMemory(slog.New(slog.DiscardHandler))
		ballast := make([]byte, 5*headroomBytes)
		for range 3 {
			done := make(chan struct{})
			runtime.SetFinalizer(&[64]byte{}, func(*[64]byte) { close(done) })
			runtime.GC()
			<-done
		}
		fmt.Printf("%d %% and %d bytes\n", gogc(), debug.SetMemoryLimit(-1))
		runtime.KeepAlive(ballast)
		return
	}
	for _, c := range []struct{ gogc, limit, want string }{
		{"130", "1TiB", "130 % and 1099511627776 bytes"},
		{"", "", fmt.Sprintf("%d %% and %d bytes", gcPercent(5*headroomBytes), UsableMemory()*9/10)},
	} {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestTuneMemory$")
		child.Env = append(os.Environ(), tuned+"=yes", "GOGC="+c.gogc, "GOMEMLIMIT="+c.limit)
		out, err := child.CombinedOutput()
		if got, _, _ := strings.Cut(string(out), "\n"); err != nil || got != c.want {
			t.Errorf("with GOGC=%s and GOMEMLIMIT=%s it is %s, %v; want %s", c.gogc, c.limit, out, err, c.want)
		}
	}
}

// gogc returns the setting of the collector, in per cent.
func gogc() int {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

// TestFollowHeap: the collector's setting follows the heap, whatever was allocated next to the object with the
// finalizer.
func TestFollowHeap(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	var beside []*int32
	for i := range 1000 {
		beside = append(beside, new(int32))
		if i == 500 {
			followHeap(func(live uint64) { debug.SetGCPercent(gcPercent(live)) })
		}
	}
	ballast := make([]byte, 5*headroomBytes)
	for cycles := 0; gogc() > 50; cycles++ {
		if cycles == 1000 {
			t.Fatalf("the setting is %d %% after %d collections with %d MB alive", gogc(), cycles, len(ballast)>>20)
		}
		runtime.GC()
	}
	runtime.KeepAlive(beside)
	runtime.KeepAlive(ballast)
}

// TestIdleAfterTrim: a small heap has little headroom right after a trim. TuneMemory cannot be undone, so the test uses
// a child process.
func TestIdleAfterTrim(t *testing.T) {
	const variable = "OKAPI_TEST_TRIM"
	if os.Getenv(variable) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestIdleAfterTrim$")
		child.Env = append(os.Environ(), variable+"=1", "GOGC=")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	TuneMemory(slog.New(slog.DiscardHandler))
	waittest.Until(t, "the collector has the idle setting", func() bool {
		debug.FreeOSMemory()
		return gogc() == gcPercentIdle
	})
}
