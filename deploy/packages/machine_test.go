package main

import (
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// requireMachine is an environment variable. With it, a test fails instead of skipping if it needs root or a tool is
// missing.
const requireMachine = "OKAPI_REQUIRE_MACHINE"

// machine is a new Debian with systemd, in its own namespaces. Its ports are separate from those of the real machine.
type machine struct {
	t    *testing.T
	root string
	// systemd is the process id of its first process on the real machine.
	systemd string
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	missing := ""
	for _, tool := range []string{"debootstrap", "systemd-nspawn", "nsenter"} {
		if _, err := exec.LookPath(tool); err != nil {
			missing = err.Error()
		}
	}
	if os.Getuid() != 0 {
		missing = "it takes root"
	}
	if missing != "" && os.Getenv(requireMachine) == "" {
		t.Skipf("skipped: no machine to install on: %s", missing)
	}
	m := &machine{t: t, root: filepath.Join(t.TempDir(), "root")}
	m.must(exec.Command("debootstrap", "--variant=minbase", "--include=systemd,systemd-sysv,rpm,etcd-server,etcd-client", release(t), m.root))
	// Programs find localhost here, because there is no name server.
	m.must(exec.Command("sh", "-ec", "echo 127.0.0.1 localhost >>"+m.root+"/etc/hosts"))
	m.boot()
	m.do("systemctl", "disable", "--now", "etcd")
	return m
}

// release returns the name of this Debian release.
func release(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("/etc/os-release")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "VERSION_CODENAME="); ok {
			return name
		}
	}
	return "stable"
}

// boot starts systemd, and waits until it has started everything.
func (m *machine) boot() {
	m.t.Helper()
	log, err := os.Create(m.root + ".log")
	if err != nil {
		m.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command("systemd-nspawn", "--directory="+m.root, "--private-network", "--register=no", "--keep-unit", "--console=pipe", "/lib/systemd/systemd")
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	// The process gets a signal when the thread that has started it ends. So no other goroutine may use that thread.
	runtime.LockOSThread()
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait() // It was killed, so there is always an error.
	})
	m.eventually("systemd has started", func() error {
		children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", cmd.Process.Pid))
		m.systemd = strings.TrimSpace(string(children))
		if err != nil || m.systemd == "" || strings.Contains(m.systemd, " ") {
			return fmt.Errorf("its number: %q (%v)", children, err)
		}
		state, err := m.run("systemctl", "is-system-running")
		if err != nil {
			said, _ := os.ReadFile(m.root + ".log")
			return fmt.Errorf("%s: %w\n%s", state, err, said)
		}
		return nil
	})
}

// run runs a command on the machine, and returns its output.
func (m *machine) run(args ...string) (string, error) {
	cmd := exec.Command("nsenter", append([]string{"--target", m.systemd, "--all", "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive"}, args...)...)
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// do runs a command that must succeed.
func (m *machine) do(args ...string) string {
	m.t.Helper()
	out, err := m.run(args...)
	if err != nil {
		log, _ := m.run("journalctl", "--no-pager", "--unit=okapi", "--lines=30")
		m.t.Fatalf("%s: %v\n%s\nlog of okapi:\n%s", strings.Join(args, " "), err, out, log)
	}
	return out
}

func (m *machine) must(cmd *exec.Cmd) {
	m.t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		m.t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
	}
}

// copyIn copies a file to the machine's folder /root, and returns its name there.
func (m *machine) copyIn(file string) string {
	m.t.Helper()
	name := "/root/" + filepath.Base(file)
	m.must(exec.Command("cp", file, m.root+name))
	return name
}

// eventually waits until check succeeds.
func (m *machine) eventually(what string, check func() error) {
	m.t.Helper()
	waittest.Eventually(m.t, what, func() string {
		if err := check(); err != nil {
			return err.Error()
		}
		return ""
	})
}

// dial connects to a port of the machine. The thread that enters its network ends with the goroutine.
func (m *machine) dial(address string) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	done := make(chan result)
	go func() {
		runtime.LockOSThread()
		conn, err := net.Conn(nil), m.enterNetwork()
		if err == nil {
			conn, err = net.Dial("tcp", address)
		}
		done <- result{conn, err}
	}()
	r := <-done
	return r.conn, r.err
}

// listen opens a port of the machine, to occupy it.
func (m *machine) listen(address string) net.Listener {
	m.t.Helper()
	type result struct {
		listener net.Listener
		err      error
	}
	done := make(chan result)
	go func() {
		runtime.LockOSThread()
		listener, err := net.Listener(nil), m.enterNetwork()
		if err == nil {
			listener, err = net.Listen("tcp", address)
		}
		done <- result{listener, err}
	}()
	r := <-done
	if r.err != nil {
		m.t.Fatal(r.err)
	}
	return r.listener
}

func (m *machine) enterNetwork() error {
	space, err := os.Open("/proc/" + m.systemd + "/ns/net")
	if err != nil {
		return err
	}
	defer space.Close()
	return unix.Setns(int(space.Fd()), unix.CLONE_NEWNET)
}

// files lists all files on the machine with owners and modes, except for those that change by themselves, and the
// databases of package managers.
func (m *machine) files() map[string]string {
	m.t.Helper()
	all := make(map[string]string)
	err := filepath.WalkDir(m.root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		inside := strings.TrimPrefix(name, m.root)
		switch inside {
		case "/var/backups": // Debian copies dpkg's database there at midnight.
			return fs.SkipDir
		case "/dev", "/proc", "/run", "/sys", "/tmp", "/root", "/var/cache", "/var/log", "/var/tmp", "/var/lib/dpkg", "/var/lib/rpm", "/var/lib/systemd":
			return fs.SkipDir
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		owner := info.Sys().(*syscall.Stat_t)
		all[inside] = fmt.Sprintf("%v %d:%d", info.Mode(), owner.Uid, owner.Gid)
		return nil
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return all
}
