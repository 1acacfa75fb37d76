package vfs

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// fileCapability is the extended attribute security.capability of the program in the container image: it may get
// CAP_DAC_OVERRIDE, and starts without it (struct vfs_cap_data, revision 2).
const fileCapability = "\x00\x00\x00\x02" + "\x02\x00\x00\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00"

// TestUseFiles: a program with the capability, run by a user without rights, reads a file of root that is among
// its paths. If there is none, or the container has taken the capability away, it cannot.
func TestUseFiles(t *testing.T) {
	const variable = "VFS_TEST_SECRET"
	if secret := os.Getenv(variable); secret != "" {
		UseFiles(strings.Fields(os.Getenv("VFS_TEST_PATHS")))
		_, err := os.ReadFile(secret)
		t.Logf("may read: %v, may write: %v", err == nil, CanWrite(filepath.Dir(secret)))
		return
	}
	if os.Getuid() != 0 {
		t.Skip("only root can give a program a capability")
	}
	if _, _, err := syscall.AllThreadsSyscall(unix.SYS_GETPID, 0, 0, 0); err == syscall.ENOTSUP { //nolint:errorlint // It is a number.
		t.Skip("the race detector needs cgo, with which a program cannot change the capabilities of all threads")
	}
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	program, secret := filepath.Join(dir, "program"), filepath.Join(dir, "secret")
	text, err := os.ReadFile("/proc/self/exe")
	if err == nil {
		err = os.WriteFile(program, text, 0o755) //nolint:gosec // Another user runs it.
	}
	if err == nil {
		err = os.WriteFile(secret, []byte("key"), 0o600)
	}
	if err == nil {
		err = unix.Setxattr(program, "security.capability", []byte(fileCapability), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		paths   string
		limited bool // The container has taken all capabilities away.
		want    string
	}{
		{secret, false, "may read: true, may write: true"},
		{"", false, "may read: false, may write: false"},
		{secret, true, "may read: false, may write: false"},
	} {
		cmd := exec.Command(program, "-test.run=^TestUseFiles$", "-test.v")
		cmd.Env = []string{variable + "=" + secret, "VFS_TEST_PATHS=" + c.paths}
		cmd.Dir = "/"
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1000, Gid: 1000}}
		if c.limited {
			cmd = exec.Command("setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "--bounding-set=-all", program, "-test.run=^TestUseFiles$", "-test.v")
			cmd.Env, cmd.Dir = []string{variable + "=" + secret, "VFS_TEST_PATHS=" + c.paths}, "/"
		}
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), c.want) {
			t.Errorf("%s, limited: %v: %v, want %q:\n%s", c.paths, c.limited, err, c.want, out)
		}
	}
}
