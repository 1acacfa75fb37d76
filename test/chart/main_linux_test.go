package chart

import (
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// The pods are processes with their own networks and folders. The tests run again as the first process in new
// namespaces, which end with it. So the machine sees nothing of the pods, and nothing is left behind.
const (
	// insideVariable is set for these tests. Its value is the program of okapi.
	insideVariable = "OKAPI_CHART_PROGRAM"
	// toolsVariable names the folder with the programs of Kubernetes. "none" leaves out the tests with pods.
	toolsVariable = "OKAPI_KUBERNETES"
	// binaryVariable names a built okapi. The tests build their own unless it is linked statically.
	binaryVariable = "OKAPI_BINARY"
	// etcdVariable names a real etcd; otherwise the tests build it.
	etcdVariable = "OKAPI_ETCD"
	// requireVariable makes missing namespaces a failure.
	requireVariable = "OKAPI_REQUIRE_NETNS"
)

func TestMain(m *testing.M) {
	if os.Getenv(insideVariable) != "" {
		if err := settle(); err != nil {
			fmt.Fprintln(os.Stderr, "make a machine of its own:", err)
			os.Exit(1)
		}
		os.Exit(m.Run())
	}
	if missing() != "" {
		os.Exit(m.Run())
	}
	os.Exit(moveInside())
}

// missing returns what this machine lacks for pods, or "".
func missing() string {
	if os.Getuid() != 0 {
		return "root"
	}
	for _, tool := range []string{"ip", "nsenter", "chroot", "openssl"} {
		if _, err := exec.LookPath(tool); err != nil {
			return tool
		}
	}
	switch _, err := exec.LookPath("micromamba"); os.Getenv(toolsVariable) {
	case "":
		if err != nil {
			return "micromamba"
		}
	case "none":
		return "a control plane"
	}
	return ""
}

// moveInside provides okapi and etcd, and runs the tests in new namespaces.
func moveInside() int {
	folder, err := os.MkdirTemp("", "okapi-chart-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(folder)
	program, err := staticOkapi(folder)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if os.Getenv(etcdVariable) == "" {
		build := exec.Command("go", "build", "-o", filepath.Join(folder, "etcd"), ".")
		build.Dir = "../etcdserver"
		if out, err := build.CombinedOutput(); err != nil {
			fmt.Fprintf(os.Stderr, "build etcd: %v\n%s", err, out)
			return 1
		}
		os.Setenv(etcdVariable, filepath.Join(folder, "etcd"))
	}
	// The new network has no access to others.
	tools, err := exec.Command("../../dev/kubernetes").Output()
	if failed := (*exec.ExitError)(nil); errors.As(err, &failed) {
		fmt.Fprintf(os.Stderr, "dev/kubernetes: %v: %s", err, failed.Stderr)
		return 1
	}
	inside := exec.Command(os.Args[0], os.Args[1:]...)
	inside.Stdout, inside.Stderr = os.Stdout, os.Stderr
	inside.Env = append(os.Environ(), insideVariable+"="+program, toolsVariable+"="+strings.TrimSpace(string(tools)), "TMPDIR="+folder)
	inside.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	err = inside.Run()
	var ended *exec.ExitError
	if errors.As(err, &ended) {
		return ended.ExitCode()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "run the tests in namespaces:", err)
		return 1
	}
	return 0
}

// staticOkapi returns an okapi that runs in a container, which has no C library. It is the one that binaryVariable
// names, or else it is built in folder.
func staticOkapi(folder string) (string, error) {
	if built := os.Getenv(binaryVariable); isStatic(built) {
		return filepath.Abs(built)
	}
	program := filepath.Join(folder, "okapi")
	build := exec.Command("go", "build", "-o", program, "./cmd/okapi")
	build.Dir, build.Env = "../..", append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build okapi: %w\n%s", err, out)
	}
	return program, nil
}

// isStatic reports whether a file is a program that needs no dynamic linker.
func isStatic(name string) bool {
	file, err := elf.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	return file.Section(".interp") == nil
}

// settle prepares the namespaces: mounts stay inside, and there is a network for pods, with this process as their node.
func settle() error {
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		return err
	}
	if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return err
	}
	return run("ip", "link set lo up", "link add pods type bridge", "address add "+nodeAddress+"/16 dev pods", "link set pods up")
}
