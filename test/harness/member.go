package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// Member is one server, of okapi or of the real etcd or ZooKeeper. It keeps its folder and ports when the process is
// killed and started again. Its methods fail the test when something goes wrong, so call them from the goroutine of the
// test.
type Member struct {
	// Name is the member's name in the cluster.
	Name string
	// DataDir is the data directory, which survives a kill.
	DataDir string
	// Client, ZooKeeper and Peer are the addresses (host:port) where it listens. ZooKeeper is empty for etcd.
	Client, ZooKeeper, Peer string

	// Program is the file to run. A change takes effect at the next start.
	Program string

	t    testing.TB
	args []string
	// found are the flags that found a cluster or join one. They come before the other flags, so that the flags of the
	// test take precedence.
	found []string
	log   string
	// etcdctl are the flags for etcdctl to reach the member; nil if its address is enough.
	etcdctl []string
	// under is a command that runs the program, such as strace; empty for none.
	under []string
	// place is the network where the process runs; nil for the network of this machine.
	place place

	// cmd is the running process; nil if there is none.
	cmd *exec.Cmd
	// exited is closed when cmd has ended; exit may be read after that.
	exited chan struct{}
	exit   error
}

// place is a network where processes can be started, and can be reached from.
type place interface {
	// start starts a command in this network.
	start(cmd *exec.Cmd) error
	// dial connects to a numeric address, as a process in this network would.
	dial(ctx context.Context, network, address string) (net.Conn, error)
}

// here is the network of this machine and of the test.
type here struct{}

func (here) start(cmd *exec.Cmd) error { return cmd.Start() }

func (here) dial(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, network, address)
}

// at returns the member's place.
func (m *Member) at() place {
	if m.place == nil {
		return here{}
	}
	return m.place
}

// Dial connects to an address (host:port, numeric) as a process on the member's machine would, so that broken links
// between machines make no difference. It is safe for concurrent use.
func (m *Member) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return m.at().dial(ctx, network, address)
}

const (
	// probeTimeout is the time limit for one request that is repeated if it fails. It is short, because the member may
	// be stopped or cut off.
	probeTimeout = 2 * time.Second
	// tailBytes is how much of a log is printed after a failure.
	tailBytes = 8 << 10
)

// Start starts the process and does not wait until the member serves.
func (m *Member) Start() {
	m.t.Helper()
	if err := m.run(); err != nil {
		m.t.Fatalf("start %s: %v", m.Name, err)
	}
}

// run starts the process, and a goroutine that waits for its end.
func (m *Member) run() error {
	log, err := os.OpenFile(m.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	line := append(append(slices.Clone(m.under), m.Program), m.Args()...)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := m.at().start(cmd); err != nil {
		return err
	}
	exited := make(chan struct{})
	m.cmd, m.exited = cmd, exited
	go func() {
		m.exit = cmd.Wait()
		close(exited)
	}()
	return nil
}

// Running returns whether the process was started and has not been stopped by a method of Member.
func (m *Member) Running() bool { return m.cmd != nil }

// WaitReady waits until the member serves reads and writes in all its protocols.
func (m *Member) WaitReady() {
	m.t.Helper()
	waittest.Eventually(m.t, m.Name+" serves", func() string {
		select {
		case <-m.exited:
			m.t.Fatalf("%s ended instead of serving: %v\n%s", m.Name, m.exit, m.LogTail())
		default:
		}
		return m.notReady()
	})
}

// notReady returns why the member does not serve yet, or "". It skips protocols that the member does not have.
func (m *Member) notReady() string {
	if m.Client != "" {
		if why := m.unhealthy(); why != "" {
			return why
		}
	}
	if m.ZooKeeper == "" {
		return ""
	}
	answer, err := m.fourLetters("isro", probeTimeout)
	if err != nil || strings.TrimSpace(answer) != "rw" {
		return fmt.Sprintf("isro says %q (%v)", answer, err)
	}
	return ""
}

// unhealthy returns what is wrong according to etcd's /health, or "".
func (m *Member) unhealthy() string {
	status, body, err := get(m, "/health")
	if err != nil || status != http.StatusOK || !strings.Contains(body, `"health":"true"`) {
		return fmt.Sprintf("/health says %d %s (%v)", status, body, err)
	}
	return ""
}

// Metrics returns the member's metrics.
func Metrics(m *Member) (string, error) {
	_, body, err := get(m, "/metrics")
	return body, err
}

// get sends an HTTP request to etcd's port.
func get(m *Member, path string) (status int, body string, err error) {
	transport := &http.Transport{DialContext: m.Dial}
	defer transport.CloseIdleConnections()
	client := http.Client{Timeout: probeTimeout, Transport: transport}
	response, err := client.Get("http://" + m.Client + path)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, string(text), err
}

// FourLetters sends a four-letter word to the ZooKeeper port and returns the answer.
func (m *Member) FourLetters(word string) (string, error) {
	return m.fourLetters(word, waittest.Deadline)
}

func (m *Member) fourLetters(word string, timeout time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := m.Dial(ctx, "tcp", m.ZooKeeper)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(conn, word); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(conn)
	return string(answer), err
}

// Mode returns the mode that srvr reports, or "".
func (m *Member) Mode() string {
	if !m.Running() {
		return ""
	}
	answer, err := m.fourLetters("srvr", probeTimeout)
	if err != nil {
		return ""
	}
	for line := range strings.Lines(answer) {
		if mode, ok := strings.CutPrefix(line, "Mode: "); ok {
			return strings.TrimSpace(mode)
		}
	}
	return ""
}

// Kill kills the process (SIGKILL) if it runs, and waits for its end.
func (m *Member) Kill() {
	if !m.Running() {
		return
	}
	m.signalKill()
	<-m.exited
	m.cmd = nil
}

// end kills the process at the end of the test. If the test has failed, it prints the end of the log.
func end(m *Member) {
	m.Kill()
	if m.t.Failed() {
		m.t.Logf("end of the log of %s:\n%s", m.Name, m.LogTail())
	}
}

// KillIn kills the process after a pause. Call wait before you start the member again.
func KillIn(m *Member, pause time.Duration) (wait func()) {
	process, exited := m.cmd.Process, m.exited
	// The only possible error is that it has already ended.
	killer := time.AfterFunc(pause, func() { _ = process.Kill() })
	return func() {
		<-exited
		killer.Stop()
		m.cmd = nil
	}
}

func (m *Member) signalKill() {
	if m.Running() {
		// The only possible error is that it has already ended.
		_ = m.cmd.Process.Kill()
	}
}

// Terminate sends SIGTERM and fails the test unless the process ends in time with status 0.
func (m *Member) Terminate() {
	m.t.Helper()
	m.Signal(syscall.SIGTERM)
	m.WaitExit()
}

// Signal sends a signal to the process and does not wait for its effect.
func (m *Member) Signal(sig syscall.Signal) {
	m.t.Helper()
	if err := m.cmd.Process.Signal(sig); err != nil {
		m.t.Fatalf("send %v to %s: %v", sig, m.Name, err)
	}
}

// WaitExit fails the test unless the process, which was told to stop, ends in time with status 0.
func (m *Member) WaitExit() {
	m.t.Helper()
	timeout := time.NewTimer(waittest.Deadline)
	defer timeout.Stop()
	select {
	case <-m.exited:
	case <-timeout.C:
		m.t.Fatalf("%s has not stopped %v after it was told to", m.Name, waittest.Deadline)
	}
	m.cmd = nil
	if m.exit != nil {
		m.t.Fatalf("%s ended with %v when it was told to stop, want status 0\n%s", m.Name, m.exit, m.LogTail())
	}
}

// Args returns a copy of the command line without the program, for tests that start the member in other ways.
func (m *Member) Args() []string {
	return slices.Insert(slices.Clone(m.args), min(1, len(m.args)), m.found...)
}

// Identity returns the flags that identify a member, which etcdutl needs to make its data directory.
func Identity(m *Member) (flags []string) {
	args := m.Args()
	for _, name := range []string{"--name", "--data-dir", "--initial-cluster", "--initial-cluster-token", "--initial-advertise-peer-urls"} {
		flags = append(flags, name, args[slices.Index(args, name)+1])
	}
	return flags
}

// Join sets the flags to join a running cluster, as okapi member add prints them.
func (m *Member) Join(flags ...string) { m.found = flags }

// Set changes the value of a flag from the next start on. The value "" removes the flag.
func Set(m *Member, flag, value string) {
	for _, args := range []*[]string{&m.found, &m.args} {
		if at := slices.Index(*args, flag); at >= 0 {
			*args = slices.Delete(slices.Clone(*args), at, at+2)
		}
	}
	if value != "" {
		m.args = append(m.args, flag, value)
	}
}

// Move gives the member another peer address from the next start on.
func Move(m *Member) {
	m.Peer = FreeAddress(m.t)
	Set(m, "--listen-peer-urls", "http://"+m.Peer)
	Set(m, "--initial-advertise-peer-urls", "http://"+m.Peer)
}

// UseZooKeeperFile makes the member start with the configuration file of a ZooKeeper. It returns the name of that file,
// which the test must write. okapi's own settings are environment variables.
func UseZooKeeperFile(m *Member) (file string) {
	file = m.DataDir + ".cfg"
	m.found, m.args = nil, []string{"zookeeper", file}
	m.WrapWith("env", "OKAPI_LISTEN_CLIENT_URLS=http://"+m.Client, "OKAPI_ADVERTISE_CLIENT_URLS=http://"+m.Client, "OKAPI_LOG_LEVEL=info")
	return file
}

// UseEtcdCommand makes the member start as "okapi etcd", with the same flags.
func UseEtcdCommand(m *Member) { m.args[0] = "etcd" }

// WrapWith makes later starts run the program with another command, such as strace, which ends together with the
// program and with its status.
func (m *Member) WrapWith(command ...string) { m.under = command }

// WaitEnd waits until the process ends by itself, and returns its error. It fails the test if that takes too long.
func (m *Member) WaitEnd() error {
	m.t.Helper()
	timeout := time.NewTimer(waittest.Deadline)
	defer timeout.Stop()
	select {
	case <-m.exited:
	case <-timeout.C:
		m.t.Fatalf("%s still runs after %v", m.Name, waittest.Deadline)
	}
	m.cmd = nil
	return m.exit
}

// WaitRefused fails the test unless the process ends by itself with status 1, and the last line of its log has the
// text.
func (m *Member) WaitRefused(text string) {
	m.t.Helper()
	err := m.WaitEnd()
	var status *exec.ExitError
	if !errors.As(err, &status) || status.ExitCode() != 1 {
		m.t.Fatalf("%s ended with %v, want status 1\n%s", m.Name, err, m.LogTail())
	}
	lines := strings.Split(strings.TrimSpace(m.LogTail()), "\n")
	if last := lines[len(lines)-1]; !strings.HasPrefix(last, "okapi: ") || !strings.Contains(last, text) {
		m.t.Fatalf("the last words of %s are %q, want %q in them", m.Name, last, text)
	}
}

// Log returns everything that the member has printed, in all runs.
func Log(m *Member) string {
	m.t.Helper()
	text, err := os.ReadFile(m.log)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.t.Fatal(err)
	}
	return string(text)
}

// Logged returns the last line with the text that the member has printed, or "".
func (m *Member) Logged(text string) (found string) {
	m.t.Helper()
	for line := range strings.Lines(Log(m)) {
		if strings.Contains(line, text) {
			found = strings.TrimSpace(line)
		}
	}
	return found
}

// LogTail returns the end of what the member has printed.
func (m *Member) LogTail() string {
	text := Log(m)
	return text[max(len(text)-tailBytes, 0):]
}
