package harness

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
)

// Memory returns the peak and the current resident memory of the process, in bytes. The peak counts from the last
// ForgetPeak.
func (m *Member) Memory() (peak, resident int64) {
	m.t.Helper()
	f, err := os.Open(fmt.Sprintf("/proc/%d/status", m.cmd.Process.Pid))
	if err != nil {
		m.t.Fatalf("read the memory of %s: %v", m.Name, err)
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		var kib int64
		if _, err := fmt.Sscanf(lines.Text(), "VmHWM: %d kB", &kib); err == nil {
			peak = kib << 10
		}
		if _, err := fmt.Sscanf(lines.Text(), "VmRSS: %d kB", &kib); err == nil {
			resident = kib << 10
		}
	}
	return peak, resident
}

// ForgetPeak resets the peak to the current resident memory.
func (m *Member) ForgetPeak() {
	m.t.Helper()
	// proc(5): 5 resets the peak.
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", m.cmd.Process.Pid), []byte("5"), 0); err != nil {
		m.t.Fatalf("forget the peak memory of %s: %v", m.Name, err)
	}
}

// OpenFiles returns the number of open file descriptors of the process.
func (m *Member) OpenFiles() int {
	m.t.Helper()
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", m.cmd.Process.Pid))
	if err != nil {
		m.t.Fatalf("count the open files of %s: %v", m.Name, err)
	}
	return len(files)
}

// CorruptMemory flips a bit in each copy of a text in the writable memory of the member, as bad hardware could.
func (m *Member) CorruptMemory(text string) {
	m.t.Helper()
	dir := fmt.Sprintf("/proc/%d/", m.cmd.Process.Pid)
	regions, errRegions := os.ReadFile(dir + "maps")
	memory, err := os.OpenFile(dir+"mem", os.O_RDWR, 0)
	if err = errors.Join(errRegions, err); err != nil {
		m.t.Fatalf("open the memory of %s: %v", m.Name, err)
	}
	defer memory.Close()
	copies := 0
	for line := range strings.Lines(string(regions)) {
		var from, to int64
		if _, err := fmt.Sscanf(line, "%x-%x rw-p 00000000 00:00 0", &from, &to); err != nil {
			continue
		}
		region := make([]byte, to-from)
		n, _ := memory.ReadAt(region, from) // It may be gone.
		for _, at := range regexp.MustCompile(regexp.QuoteMeta(text)).FindAllIndex(region[:n], -1) {
			if _, err := memory.WriteAt([]byte{text[0] ^ 1}, from+int64(at[0])); err == nil {
				copies++
			}
		}
	}
	if copies == 0 {
		m.t.Fatalf("%s does not have %q in its memory", m.Name, text)
	}
}
