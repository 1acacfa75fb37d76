// Package harness runs okapi as its users do: as processes, with unmodified clients. The tests in the other folders
// share it. They reach a process only through its ports and by signals.
package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// The environment variables that control the tests.
const (
	// EnvRequireClients makes a missing client a failure; otherwise the test is skipped.
	EnvRequireClients = "OKAPI_REQUIRE_CLIENTS"
	// EnvRequireNetns makes missing network namespaces a failure; otherwise the test is skipped.
	EnvRequireNetns = "OKAPI_REQUIRE_NETNS"
	// EnvBinary names a built okapi; otherwise it is built from the sources.
	EnvBinary = "OKAPI_BINARY"
	// EnvEtcd names an etcd; otherwise the one pinned in etcdserver/go.mod is built.
	EnvEtcd = "OKAPI_ETCD"
	// EnvEtcdctl names an etcdctl; otherwise the one pinned in go.mod is built.
	EnvEtcdctl = "OKAPI_ETCDCTL"
	// EnvEtcdutl names an etcdutl; otherwise the one pinned in etcdserver/go.mod is built.
	EnvEtcdutl = "OKAPI_ETCDUTL"
	// EnvNacosDriver names a built registries/godriver; otherwise it is built from the sources.
	EnvNacosDriver = "OKAPI_NACOS_DRIVER"
	// EnvZKCli names a zkCli.sh; otherwise it is searched in PATH and in Debian's folder.
	EnvZKCli = "OKAPI_ZKCLI"
)

// Tools are the programs that the tests run.
type Tools struct {
	// Okapi is the server.
	Okapi string
	// Etcd is the real etcd, to compare with. If it is "", MissingEtcd says why.
	Etcd, MissingEtcd string
	// Etcdutl is etcd's tool for files; "" if a test does not need it.
	Etcdutl string
	// Etcdctl and ZKCli are the clients. If one is "", MissingEtcdctl or MissingZKCli says why.
	Etcdctl, ZKCli               string
	MissingEtcdctl, MissingZKCli string
}

// debianZKCli is the client in Debian's package zookeeper.
const debianZKCli = "/usr/share/zookeeper/bin/zkCli.sh"

// Prepare puts the server, etcd and etcdctl into the folder dir, and finds zkCli.sh. It builds only the programs that
// the environment does not name. A missing client is no error.
func Prepare(dir string) (Tools, error) {
	var tools Tools
	var err error
	if tools.Okapi, err = okapi(dir); err != nil {
		return Tools{}, err
	}
	if tools.Etcd, err = etcd(dir); err != nil {
		tools.MissingEtcd = err.Error()
	}
	if tools.Etcdctl, err = etcdctl(dir); err != nil {
		tools.MissingEtcdctl = err.Error()
	}
	if tools.ZKCli, err = zkCli(); err != nil {
		tools.MissingZKCli = err.Error()
	}
	return tools, nil
}

// PrepareServer provides only the server, for tests whose clients are libraries.
func PrepareServer(dir string) (Tools, error) {
	binary, err := okapi(dir)
	return Tools{Okapi: binary}, err
}

// PrepareOracle provides the server and the real etcd, for tests that compare the two with client libraries. A missing
// etcd is no error.
func PrepareOracle(dir string) (Tools, error) {
	tools, err := PrepareServer(dir)
	if err != nil {
		return Tools{}, err
	}
	if tools.Etcd, err = etcd(dir); err == nil {
		tools.Etcdutl, err = Etcdutl(dir)
	}
	if err != nil {
		tools.MissingEtcd = err.Error()
	}
	return tools, nil
}

func okapi(dir string) (string, error) {
	return provide(filepath.Join(dir, "okapi"), EnvBinary, ".", "./cmd/okapi")
}

// BuildOkapi builds the server from a folder of sources, with additional flags for "go build". It returns the file to.
func BuildOkapi(sources, to string, flags ...string) (string, error) {
	return build(sources, to, "./cmd/okapi", flags...)
}

// Etcdutl puts etcd's tool for files into the folder dir, in the version of the real etcd.
func Etcdutl(dir string) (string, error) {
	return provide(filepath.Join(dir, "etcdutl"), EnvEtcdutl, "test/etcdserver", "go.etcd.io/etcd/etcdutl/v3")
}

// NacosDriver puts the driver for the Go client of Nacos into the folder dir.
func NacosDriver(dir string) (string, error) {
	return provide(filepath.Join(dir, "nacos-driver"), EnvNacosDriver, "test/registries/godriver", ".")
}

// etcd provides the real etcd. It is pinned in a module of its own, to keep its dependencies out of this one.
func etcd(dir string) (string, error) {
	return provide(filepath.Join(dir, "etcd"), EnvEtcd, "test/etcdserver", ".")
}

func etcdctl(dir string) (string, error) {
	return provide(filepath.Join(dir, "etcdctl"), EnvEtcdctl, "test", "go.etcd.io/etcd/etcdctl/v3")
}

// provide makes a program available as the file to, and returns that name. It takes the program that the environment
// variable names. Without one, it builds pkg in a module of the project.
//
// Either way tests find all programs in one folder, under their usual names, and other users may run them.
func provide(to, variable, module, pkg string) (string, error) {
	if name := os.Getenv(variable); name != "" {
		if err := linkProgram(name, to); err != nil {
			return "", fmt.Errorf("use %s: %w", variable, err)
		}
		return to, nil
	}
	root, err := ProjectRoot()
	if err != nil {
		return "", err
	}
	return build(filepath.Join(root, module), to, pkg)
}

// linkProgram makes a hard link to a program, or a copy if it is on another file system.
func linkProgram(name, to string) error {
	from, err := exec.LookPath(name)
	if err != nil {
		return err
	}
	if from, err = filepath.EvalSymlinks(from); err != nil {
		return err
	}
	if os.Link(from, to) == nil {
		return nil
	}
	// If this process wrote the copy, a child that starts meanwhile could inherit the open file. Then Linux would
	// refuse to run it.
	if out, err := exec.Command("cp", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("copy %s: %w\n%s", from, err, out)
	}
	return nil
}

func zkCli() (string, error) {
	if name := os.Getenv(EnvZKCli); name != "" {
		return exec.LookPath(name)
	}
	name, err := exec.LookPath("zkCli.sh")
	if err != nil {
		name, err = exec.LookPath(debianZKCli)
	}
	if err != nil {
		return "", fmt.Errorf("no zkCli.sh in PATH, nor %s: apt-get install zookeeper", debianZKCli)
	}
	if _, err := exec.LookPath("java"); err != nil {
		return "", fmt.Errorf("%s is here, but no java to run it", name)
	}
	return name, nil
}

func build(from, to, pkg string, flags ...string) (string, error) {
	cmd := exec.Command("go", slices.Concat([]string{"build"}, flags, []string{"-o", to, pkg})...)
	cmd.Dir = from
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", pkg, err, out)
	}
	return to, nil
}

// ProjectRoot returns the folder of the product's module: the nearest parent that has cmd/okapi.
func ProjectRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "cmd", "okapi")); err == nil {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", fmt.Errorf("no folder above has cmd/okapi: run the tests inside the project")
		}
		dir = parent
	}
}

// CopyData copies a data directory as an operator does. os.CopyFS would fail at the socket that a running or killed
// member has there.
func CopyData(to, from string) error {
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	if out, err := exec.Command("cp", "-a", from+"/.", to).CombinedOutput(); err != nil {
		return fmt.Errorf("copy %s: %w\n%s", from, err, out)
	}
	return nil
}
