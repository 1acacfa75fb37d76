package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// screen is a terminal with a shell, as a user has it.
type screen struct {
	t      *testing.T
	socket string
	seen   int // number of lines that were checked
}

// newScreen opens a terminal in a folder. env is added to its environment.
func newScreen(t *testing.T, dir string, env ...string) *screen {
	t.Helper()
	if _, err := exec.LookPath("tmux"); err != nil {
		missing(t, "no terminal: apt-get install tmux")
	}
	s := &screen{t: t, socket: filepath.Join(t.TempDir(), "tmux")}
	s.tmux("-f", os.DevNull, "new-session", "-d", "-x", "200", "-y", "50", "-c", dir, "bash", "--norc", "--noprofile", "-i")
	// Its shell may have ended already.
	t.Cleanup(func() { _ = exec.Command("tmux", "-S", s.socket, "kill-server").Run() })
	for _, one := range env {
		name, value, _ := strings.Cut(one, "=")
		s.enter("export " + name + "='" + value + "'")
	}
	s.enter("echo ready")
	s.sees("^ready")
	return s
}

func (s *screen) tmux(args ...string) string {
	s.t.Helper()
	out, err := exec.Command("tmux", append([]string{"-S", s.socket}, args...)...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("tmux %q: %v: %s", args, err, out)
	}
	return string(out)
}

// lines returns everything that the terminal has shown so far.
func (s *screen) lines() []string {
	return strings.Split(strings.TrimRight(s.tmux("capture-pane", "-p", "-J", "-S", "-"), "\n "), "\n")
}

// press presses keys, by their names in tmux.
func (s *screen) press(keys ...string) { s.tmux(append([]string{"send-keys"}, keys...)...) }

// enter types a line.
func (s *screen) enter(line string) {
	s.t.Helper()
	s.seen = len(s.lines())
	s.tmux("send-keys", "-l", line)
	s.press("Enter")
}

// sees waits until the output after the last typed line matches a pattern, and returns the match.
func (s *screen) sees(pattern string) (found []string) {
	s.t.Helper()
	want := regexp.MustCompile(`(?m)` + pattern)
	waittest.Eventually(s.t, "the screen shows "+pattern, func() string {
		lines := s.lines()
		all := strings.Join(lines[min(s.seen, len(lines)):], "\n")
		if found = want.FindStringSubmatch(all); found == nil {
			return "it shows\n" + all
		}
		return ""
	})
	return found
}
