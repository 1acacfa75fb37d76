package harness

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/cgrouptest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TryGroups returns why Exhaust and Starve would fail on this machine, or nil.
func TryGroups() error { return cgrouptest.Try() }

// Exhaust makes the kernel kill the member because memory is short. The member gets into a group with a lower limit
// than it uses, together with a process that needs more.
func Exhaust(m *Member) {
	m.t.Helper()
	g, err := cgrouptest.NewMemory(16 << 20)
	must(m.t, err)
	// The kernel kills it first.
	must(m.t, os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", m.cmd.Process.Pid), []byte("1000"), 0))
	must(m.t, g.Take(m.cmd.Process.Pid))
	hungry := append(g.Wrapper(), "dd", "if=/dev/zero", "of=/dev/null", "bs=64M", "count=1", "status=none")
	_ = exec.Command(hungry[0], hungry[1:]...).Run() // This program is killed too.
	if err := m.WaitEnd(); err == nil || !strings.Contains(err.Error(), "killed") {
		m.t.Errorf("%s ended with %v, want it killed for want of memory", m.Name, err)
	}
	removeSoon(m.t, g)
}

// Starve limits the member to a tenth of a processor until end is called.
func Starve(m *Member) (end func()) {
	m.t.Helper()
	g, err := cgrouptest.NewSlow()
	must(m.t, err)
	must(m.t, g.Take(m.cmd.Process.Pid))
	return func() {
		m.t.Helper()
		must(m.t, g.Release(m.cmd.Process.Pid))
		removeSoon(m.t, g)
	}
}

// removeSoon removes a group once the kernel has noticed that its processes have ended.
func removeSoon(t testing.TB, g *cgrouptest.Group) {
	t.Helper()
	waittest.Eventually(t, "remove a control group", func() string {
		if err := g.Remove(); err != nil {
			return err.Error()
		}
		return ""
	})
}
