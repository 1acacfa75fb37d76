package host

import (
	"os"
	"path/filepath"
	"runtime/metrics"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// MemoryStatus returns how much memory this process uses and may use. Values that the system does not show are 0.
func MemoryStatus() api.MemoryStatus {
	own := kibibytes("/proc/self/status")
	out := api.MemoryStatus{Used: own["VmRSS"], Swapped: own["VmSwap"], Max: UsableMemory()}
	// With the setting "always", the kernel joins small pages to huge ones. That fills up pages that Go has returned,
	// so more memory is in use than Go knows of.
	pages, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if err == nil && strings.Contains(string(pages), "[always]") {
		held := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
		metrics.Read(held)
		out.Returned = max(0, out.Used-int64(held[0].Value.Uint64()-held[1].Value.Uint64()))
	}
	return out
}

// machineMemory returns MemTotal of /proc/meminfo, in bytes.
func machineMemory(root string) int64 {
	return kibibytes(filepath.Join(root, "proc/meminfo"))["MemTotal"]
}

// kibibytes reads a file with lines such as "VmRSS: 12 kB". It returns the numbers in bytes.
func kibibytes(name string) map[string]int64 {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil
	}
	all := make(map[string]int64)
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) == 3 && fields[2] == "kB" {
			kib, _ := strconv.ParseInt(fields[1], 10, 64) // 0 if it is no number
			all[strings.TrimSuffix(fields[0], ":")] = kib << 10
		}
	}
	return all
}
