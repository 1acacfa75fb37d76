package host

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
)

// limitMemory sets the size from which Go collects garbage more often: nine tenths of the usable memory, unless
// GOMEMLIMIT is set.
func limitMemory(log *slog.Logger) {
	limit := UsableMemory() * 9 / 10
	if os.Getenv("GOMEMLIMIT") == "" && limit > 0 {
		debug.SetMemoryLimit(limit)
	}
	log.Debug("memory", "limit", limit)
}

// UsableMemory returns how many bytes this process may use: the lowest limit of its control groups, or the memory of
// the machine. It is 0 if neither can be read.
func UsableMemory() int64 { return usableMemory("/") }

// usableMemory is UsableMemory for a machine whose files are under root.
func usableMemory(root string) int64 {
	lowest := machineMemory(root)
	for _, name := range memoryLimits(root) {
		text, err := os.ReadFile(name)
		if err != nil {
			continue // The group is not visible from here.
		}
		n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // "max" is no limit
		if err == nil && n > 0 && (lowest == 0 || n < lowest) {
			lowest = n
		}
	}
	return lowest
}

// memoryLimits returns the names of the files that may limit the memory of this process: those of its control group,
// such as that of a systemd unit, and of all groups above it. Some of the files may not exist. A container sees its own
// group at the top, but /proc may show the path that the group has outside.
func memoryLimits(root string) (files []string) {
	groups, err := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	if err != nil {
		groups = []byte("0::/")
	}
	add := func(folder, group string, names ...string) {
		for {
			for _, name := range names {
				files = append(files, filepath.Join(root, "sys/fs/cgroup", folder, group, name))
			}
			if group == "/" || group == "." {
				return
			}
			group = path.Dir(group)
		}
	}
	for line := range strings.Lines(string(groups)) {
		number, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		group = path.Clean("/" + group)
		switch {
		case number == "0" && controllers == "":
			add("", group, "memory.max", "memory.high")
			add("unified", group, "memory.max", "memory.high")
		case slices.Contains(strings.Split(controllers, ","), "memory"):
			add("memory", group, "memory.limit_in_bytes")
		}
	}
	return files
}

// MemoryLimit returns the limit from limitMemory or GOMEMLIMIT. An embedded member may have neither.
func MemoryLimit() int64 {
	return min(debug.SetMemoryLimit(-1), cmp.Or(UsableMemory(), math.MaxInt64))
}

// CheckMemory returns an error if the live heap and more bytes take over 70 % of MemoryLimit. The rest is for
// garbage and for clients. Work that can be refused calls it while it grows. It is cheap unless memory is short.
func CheckMemory(more int64) error {
	most := MemoryLimit() / 10 * 7
	if heapBytes("/memory/classes/heap/objects:bytes")+more <= most+most/8 {
		return nil
	}
	runtime.GC()
	if heapBytes("/gc/heap/live:bytes")+more <= most {
		return nil
	}
	return fmt.Errorf("the heap of the member may take %d MiB, which is too little for a second copy of these data", MemoryLimit()>>20)
}

func heapBytes(metric string) int64 {
	sample := []metrics.Sample{{Name: metric}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
