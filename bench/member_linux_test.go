package bench

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/porttest"
)

// member is one server process on the loopback interface, of okapi or of a peer. An address is empty if the server does
// not have that port.
type member struct {
	t                       testing.TB
	cmd                     *exec.Cmd
	dir                     string // of its data
	client, zooKeeper, peer string
	health                  string // address for HTTP, if it is not client

	// An environment sets these before the start.
	tls       *tlsFiles
	secure    string // address for the measured clients, with TLS
	proxy     string // address that forwards to peer with a delay
	syncDelay time.Duration
}

const (
	readyTimeout = 3 * time.Minute // a JVM on a busy machine
	pollInterval = 50 * time.Millisecond
)

// build builds okapi as for a release. If OKAPI_BINARY names another binary, such as a release, it returns that.
func build(t testing.TB) string {
	t.Helper()
	if named := os.Getenv("OKAPI_BINARY"); named != "" {
		return named
	}
	return buildIn(t, "..", "./cmd/okapi", withProfile)
}

// withProfile is the flag that optimizes okapi as a release does.
const withProfile = "-pgo=cmd/okapi/cpu.pgo"

// buildIn builds a program of the module in the folder, with additional flags for "go build".
func buildIn(t testing.TB, folder, pkg string, flags ...string) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), filepath.Base(pkg))
	args := slices.Concat([]string{"build", "-C", folder, "-o", binary}, flags, []string{pkg})
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		t.Fatalf("build %s of %s: %v\n%s", pkg, folder, err, out)
	}
	return binary
}

// startCluster starts n members, waits until all serve, and kills them at the end of the test.
func startCluster(t testing.TB, binary string, n int, flags ...string) []*member {
	t.Helper()
	members, initial := newMembers(t, n)
	for i, m := range members {
		m.start(binary, append(append([]string{"serve", "--listen-zookeeper", m.zooKeeper},
			m.etcdFlags(fmt.Sprintf("n%d", i), initial)...), flags...)...)
	}
	waitReady(members)
	return members
}

// newMembers chooses a folder and three ports for each of n members. It also returns the value for etcd's
// --initial-cluster.
func newMembers(t testing.TB, n int) (members []*member, initial string) {
	t.Helper()
	ports := freePorts(t, 3*n)
	dir := t.TempDir()
	for i := range n {
		m := &member{t: t, dir: filepath.Join(dir, strconv.Itoa(i)), client: ports[3*i], zooKeeper: ports[3*i+1], peer: ports[3*i+2]}
		members = append(members, m)
	}
	return members, initialCluster(members)
}

// etcdFlags returns the flags that etcd and okapi have in common.
func (m *member) etcdFlags(name, initial string) []string {
	return append(m.peerFlags(),
		"--name", name, "--data-dir", m.dir, "--log-level", "warn",
		"--listen-client-urls", "http://"+m.client, "--advertise-client-urls", "http://"+m.client,
		"--initial-advertise-peer-urls", m.peerURL(), "--initial-cluster", initial,
	)
}

func freePorts(t testing.TB, n int) []string {
	t.Helper()
	var out []string
	for range n {
		out = append(out, porttest.FreeAddress(t))
	}
	return out
}

func (m *member) start(program string, args ...string) {
	m.t.Helper()
	m.cmd = exec.Command(program, args...)
	m.cmd.Stdout, m.cmd.Stderr = io.Discard, os.Stderr
	// It must end with the test, even if that is killed.
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	start := m.cmd.Start
	if m.syncDelay > 0 {
		start = m.startWithSlowSyncs
	}
	if err := start(); err != nil {
		m.t.Fatalf("start %s: %v", program, err)
	}
	m.t.Cleanup(m.stop)
}

// again starts a stopped member with the same command.
func (m *member) again() {
	m.t.Helper()
	m.start(m.cmd.Path, m.cmd.Args[1:]...)
}

// stop kills the process, if it is still running.
func (m *member) stop() {
	_ = m.cmd.Process.Kill()
	_ = m.cmd.Wait()
}

// waitReady waits until all members serve reads and writes.
func waitReady(members []*member) {
	for _, m := range members {
		m.waitReady()
	}
}

func (m *member) waitReady() {
	m.t.Helper()
	var why error
	for deadline := time.Now().Add(readyTimeout); time.Now().Before(deadline); time.Sleep(pollInterval) {
		if why = m.ready(); why == nil {
			return
		}
		m.checkRunning()
	}
	m.t.Fatalf("%s does not serve within %v: %v", m.cmd, readyTimeout, why)
}

// checkRunning fails the test if the process has ended by itself.
func (m *member) checkRunning() {
	m.t.Helper()
	if status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.cmd.Process.Pid)); bytes.Contains(status, []byte("(zombie)")) && m.sumOf("status", "Threads") == 1 {
		m.t.Fatalf("%s has ended: %v", m.cmd, m.cmd.Wait())
	}
}

// ready returns an error unless the member serves all its protocols. For ZooKeeper, a session must be opened, kept
// alive and closed. A member of okapi that was paused serves etcd clients first, and ZooKeeper clients only when the
// leader has confirmed its sessions.
func (m *member) ready() error {
	if m.zooKeeper != "" {
		s := session{timeout: patience}
		if err := s.open(m.zooKeeper); err != nil {
			return err
		}
		if err := s.ping(); err != nil {
			s.socket.Close()
			return err
		}
		if err := s.end(); err != nil {
			return err
		}
	}
	if m.client == "" {
		return nil
	}
	client := http.Client{Timeout: time.Second}
	response, err := client.Get("http://" + cmp.Or(m.health, m.client) + "/health")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if !bytes.Contains(body, []byte(`"health":"true"`)) {
		return fmt.Errorf("health is %s", body)
	}
	return nil
}

// cpu returns the processor time of the process. It reads the clock of the process, because /proc has steps of 10 ms.
func (m *member) cpu() time.Duration {
	m.t.Helper()
	const exact = 2 // CPUCLOCK_SCHED; the rest is as in clock_getcpuclockid
	used, err := readClock(^m.cmd.Process.Pid<<3 | exact)
	if err != nil {
		m.t.Fatalf("read processor time: %v", err)
	}
	return used
}

// sumOf adds up the numbers with these names in the files below /proc/PID that match the pattern.
func (m *member) sumOf(pattern string, names ...string) (sum int64) {
	m.t.Helper()
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/%s", m.cmd.Process.Pid, pattern))
	if err != nil || len(files) == 0 {
		m.t.Fatalf("find %s of %v: %v", pattern, m.cmd, err)
	}
	for _, file := range files {
		text, _ := os.ReadFile(file) // A thread may have ended.
		for line := range strings.Lines(string(text)) {
			if name, rest, _ := strings.Cut(line, ":"); slices.Contains(names, name) {
				n, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
				if err != nil {
					m.t.Fatalf("read %s: %v", file, err)
				}
				sum += n
			}
		}
	}
	return sum
}

// memory returns the peak and the current resident memory of the process, in bytes.
func (m *member) memory() (peak, resident int64) {
	m.t.Helper()
	return m.sumOf("status", "VmHWM") << 10, m.sumOf("status", "VmRSS") << 10
}

// settle waits until the process has been idle for a while and its memory no longer shrinks.
func (m *member) settle() {
	const quiet = 12 * time.Second // twice the time after which an idle server frees memory, and a little more
	last, since := m.cpu(), time.Now()
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(time.Second) {
		now := m.cpu()
		if now-last > 200*time.Millisecond { // heartbeats and the like use less
			last, since = now, time.Now()
		}
		if time.Since(since) > quiet {
			return
		}
	}
}
