package harness

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/testcache"
)

// packageSets has all that tests install with pip and npm, by name.
var packageSets = map[string]packageSet{
	// For the scripts in conformance/clients.
	"clickhouse":  {pip, []string{"--no-deps", "chdb-core==26.11.1"}},
	"gateway":     {pip, []string{"etcd3gw==2.7.0", "patroni[etcd3,psycopg3]==4.1.5"}},
	"v2":          {pip, []string{"python-etcd==0.4.5", "kazoo==2.11.0", "patroni[etcd,psycopg3]==4.1.5"}},
	"python-etcd": {pip, []string{"aetcd==1.0.0", "grpcio==1.86.1", "protobuf==6.33.5"}},
	"node-etcd":   {npm, []string{"etcd3@1.1.2", "@grpc/grpc-js@1.14.7"}},
	// For consul/testdata/patroni_nodes.py.
	"patroni-consul": {pip, []string{"patroni[consul,psycopg3]==4.1.5", "py-consul==1.7.1"}},
	// For registries/drivers.
	"nacos": {pip, []string{"nacos-sdk-python==3.2.0", "grpcio==1.86.1"}},
	// For the example of docs/testing.md.
	"pytest": {pip, []string{"pytest==9.2.0", "kazoo==2.10.0"}},
	// For kazoo's own tests, which are in its package.
	"kazoo-suite": {pip, []string{
		"kazoo==2.11.0", "pytest==9.2.0", "gevent==26.9.0", "eventlet==0.41.4", "objgraph==3.7.0", "pure_sasl==0.6.2",
		"pyjks==20.0.0", "pyopenssl==24.3.0",
	}},
}

// packageSet is a list of packages that are installed into one directory.
type packageSet struct {
	installer    installer
	requirements []string
}

// installer is pip or npm.
type installer struct {
	// debian is Debian's package with it.
	debian string
	// version is a command that prints its version, and that of the interpreter. It fails if either is missing.
	version []string
	// install is a command that takes a directory, and then requirements.
	install []string
}

var (
	pip = installer{
		debian:  "python3-pip",
		version: []string{"python3", "-m", "pip", "--version"},
		install: []string{"python3", "-m", "pip", "install", "--quiet", "--no-compile", "--target"},
	}
	npm = installer{
		debian:  "npm",
		version: []string{"npm", "--versions"},
		install: []string{"npm", "install", "--silent", "--ignore-scripts", "--no-audit", "--prefix"},
	}
)

// A download is tried downloadTries times, with downloadPause in between.
const (
	downloadTries = 3
	downloadPause = 2 * time.Second
)

// PackageSets returns the names that Packages knows, sorted.
func PackageSets() []string { return slices.Sorted(maps.Keys(packageSets)) }

// RequirePackages returns the directory of Packages. Without it, it skips or fails the test, as RequireClients does.
func RequirePackages(t testing.TB, name string) string {
	t.Helper()
	dir, err := Packages(name)
	if err != nil {
		skipFor(t, EnvRequireClients, err.Error())
	}
	return dir
}

// Packages returns the directory with a set of packages: one for PYTHONPATH, or one that has node_modules. They are
// installed once, into the user's cache. Tests must not change the directory.
func Packages(name string) (string, error) {
	set, known := packageSets[name]
	if !known {
		return "", fmt.Errorf("no set of packages is named %q: want one of %q", name, PackageSets())
	}
	line := set.installer.version
	version, err := exec.Command(line[0], line[1:]...).Output()
	if err != nil {
		return "", fmt.Errorf("install the packages %q: %s: %w: apt-get install %s", name, line, err, set.installer.debian)
	}
	key := slices.Concat([]string{string(version)}, set.installer.install, set.requirements)
	dir, err := testcache.Directory(name, key, func(dir string) error {
		err := set.install(dir)
		for try := 1; err != nil && try < downloadTries; try++ {
			time.Sleep(downloadPause)
			err = set.install(dir)
		}
		return err
	})
	if err != nil {
		return "", fmt.Errorf("install the packages %q: %w", name, err)
	}
	return dir, nil
}

// install installs the packages into dir. It first removes what a failed try has left there.
func (s packageSet) install(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	line := slices.Concat(s.installer.install, []string{dir}, s.requirements)
	cmd := exec.Command(line[0], line[1:]...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}
