package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/waittest"
)

// group is a control group with a limit for the processes in it. It lasts as long as a fault. If a test is killed, its
// groups stay, unlike everything else that it makes; TryGroups removes them.
type group struct {
	folder string
	// limit is the file with the limit for memory or processor time.
	limit string
}

const (
	// groupsTop is the folder of all control groups.
	groupsTop   = "/sys/fs/cgroup"
	groupPrefix = "okapi-test-"
)

// newGroup makes a group that limits "memory" or "cpu", with version 1 or 2 of control groups.
func newGroup(controller string) (*group, error) {
	top, limit := filepath.Join(groupsTop, controller), map[string]string{"memory": "memory.limit_in_bytes", "cpu": "cpu.cfs_quota_us"}[controller]
	if _, err := os.Stat(filepath.Join(groupsTop, "cgroup.controllers")); err == nil {
		top, limit = groupsTop, controller+".max"
		if err := os.WriteFile(filepath.Join(top, "cgroup.subtree_control"), []byte("+"+controller), 0); err != nil {
			return nil, err
		}
	}
	folder, err := os.MkdirTemp(top, groupPrefix)
	if err != nil {
		return nil, err
	}
	g := &group{folder: folder, limit: limit}
	if _, err := os.Stat(filepath.Join(g.folder, limit)); err != nil {
		return nil, errors.Join(err, g.remove())
	}
	return g, nil
}

func (g *group) write(file, text string) error {
	return os.WriteFile(filepath.Join(g.folder, file), []byte(text), 0)
}

// take moves a process into the group.
func (g *group) take(pid int) error { return g.write("cgroup.procs", fmt.Sprint(pid)) }

// remove removes a group without processes.
func (g *group) remove() error { return os.Remove(g.folder) }

// TryGroups returns why Exhaust and Starve would fail on this machine, or nil. It also removes the groups of tests that
// were killed.
func TryGroups() error {
	for _, pattern := range []string{"/", "/*/"} {
		left, _ := filepath.Glob(groupsTop + pattern + groupPrefix + "*") // The pattern is valid.
		for _, folder := range left {
			_ = os.Remove(folder) // A group that is in use has a process, so it stays.
		}
	}
	for _, controller := range []string{"memory", "cpu"} {
		g, err := newGroup(controller)
		if err != nil {
			return fmt.Errorf("no control groups: %w", err)
		}
		if err := g.remove(); err != nil {
			return err
		}
	}
	return nil
}

// hungry is a program that uses more memory than its group may have. It joins the group $0 first.
const hungry = `echo $$ >"$0/cgroup.procs" && exec dd if=/dev/zero of=/dev/null bs=64M count=1 status=none`

// Exhaust makes the kernel kill the member because memory is short. The member gets into a group with a lower limit
// than it uses, together with a process that needs more.
func Exhaust(m *Member) {
	m.t.Helper()
	g, err := newGroup("memory")
	must(m.t, err)
	must(m.t, g.write(g.limit, fmt.Sprint(16<<20)))
	for _, swap := range []string{"memory.swap.max", "memory.swappiness"} {
		_ = g.write(swap, "0") // Version 2 has the first file, and version 1 the second.
	}
	// The kernel kills it first.
	must(m.t, os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", m.cmd.Process.Pid), []byte("1000"), 0))
	must(m.t, g.take(m.cmd.Process.Pid))
	_ = exec.Command("sh", "-c", hungry, g.folder).Run() // This program is killed too.
	if err := m.WaitEnd(); err == nil || !strings.Contains(err.Error(), "killed") {
		m.t.Errorf("%s ended with %v, want it killed for want of memory", m.Name, err)
	}
	removeSoon(m.t, g)
}

// Starve limits the member to a tenth of a processor until end is called.
func Starve(m *Member) (end func()) {
	m.t.Helper()
	g, err := newGroup("cpu")
	must(m.t, err)
	part := "10000" // of a period of 100 ms
	if g.limit == "cpu.max" {
		part += " 100000"
	}
	must(m.t, g.write(g.limit, part))
	must(m.t, g.take(m.cmd.Process.Pid))
	return func() {
		m.t.Helper()
		above := &group{folder: filepath.Dir(g.folder)}
		must(m.t, above.take(m.cmd.Process.Pid))
		removeSoon(m.t, g)
	}
}

// removeSoon removes a group once the kernel has noticed that its processes have ended.
func removeSoon(t testing.TB, g *group) {
	t.Helper()
	waittest.Eventually(t, "remove "+g.folder, func() string {
		if err := g.remove(); err != nil {
			return err.Error()
		}
		return ""
	})
}
