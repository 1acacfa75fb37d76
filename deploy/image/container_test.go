package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
)

// TestMain runs the tests with their own network and process ids, so that the machine sees nothing of them and nothing
// is left behind.
func TestMain(m *testing.M) {
	const inside = "OKAPI_IMAGE_TEST_INSIDE"
	if os.Getenv(inside) != "" {
		os.Exit(m.Run())
	}
	namespaces := []string{"--net", "--pid", "--fork", "--mount-proc", "--kill-child"}
	if output, err := exec.Command("unshare", append(namespaces, "ip", "link")...).CombinedOutput(); err != nil {
		fmt.Printf("these tests take root, namespaces and ip (apt-get install iproute2): %v: %s", err, output)
		os.Exit(1)
	}
	// The new network has no access to other machines. So modules are downloaded before.
	if output, err := exec.Command("go", "mod", "download").CombinedOutput(); err != nil {
		fmt.Printf("download modules: %v: %s", err, output)
		os.Exit(1)
	}
	self := exec.Command("unshare", append(namespaces, os.Args...)...)
	self.Env, self.Stdin, self.Stdout, self.Stderr = append(os.Environ(), inside+"=1", "GOSUMDB=off"), os.Stdin, os.Stdout, os.Stderr
	if self.Run() != nil { // It has printed the reason.
		os.Exit(1)
	}
}

// engine runs containers of the image, as Docker does. Each has its own root, network, name and processes.
type engine struct {
	t      *testing.T
	root   string // of the image
	config v1.Config
	// addresses are the addresses of all containers, by name. They are set before the containers start.
	addresses map[string]string
	running   map[string]*container
}

// service is a container as a compose file describes it.
type service struct {
	name        string
	environment []string
	entrypoint  []string // nil for the image's own
	command     []string
	user        string   // empty for the image's own
	volumes     []string // made by Docker, which gives them the owner of the folder in the image
	folders     []string // of the host, made by Docker for root
	// files are copied into folders before the start. In folders of the host, only root can read them.
	files map[string][]string
	// unprivileged is allowPrivilegeEscalation: false.
	unprivileged bool
}

type container struct {
	service
	engine *engine
	root   string
	server *exec.Cmd
	log    bytes.Buffer
	ended  chan struct{}
}

// newEngine builds the image and unpacks it.
func newEngine(t *testing.T) *engine {
	t.Helper()
	out := t.TempDir()
	if err := build([]string{runtime.GOARCH}, out); err != nil {
		t.Fatal(err)
	}
	e := &engine{t: t, root: filepath.Join(out, "root"), addresses: map[string]string{}, running: map[string]*container{}}
	image := onlyImage(t, filepath.Join(out, "image"))
	config, err := image.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	e.config = config.Config
	layers, err := image.Layers()
	if err != nil {
		t.Fatal(err)
	}
	for _, layer := range layers {
		files, err := layer.Uncompressed()
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(unpack(files, e.root), files.Close()); err != nil {
			t.Fatal(err)
		}
	}
	e.run("ip", "link", "add", "hub", "type", "bridge")
	t.Cleanup(func() { e.run("ip", "link", "delete", "hub") })
	e.run("ip", "address", "add", "10.9.0.1/24", "dev", "hub")
	e.run("ip", "link", "set", "hub", "up")
	return e
}

// onlyImage opens the only image in a folder with OCI layout.
func onlyImage(t *testing.T, folder string) v1.Image {
	t.Helper()
	index, err := layout.ImageIndexFromPath(folder)
	for err == nil {
		manifest, manifestErr := index.IndexManifest()
		if manifestErr != nil || len(manifest.Manifests) != 1 {
			t.Fatalf("%+v, %v", manifest, manifestErr)
		}
		only := manifest.Manifests[0]
		if only.MediaType.IsImage() {
			image, err := index.Image(only.Digest)
			if err != nil {
				t.Fatal(err)
			}
			return image
		}
		index, err = index.ImageIndex(only.Digest)
	}
	t.Fatal(err)
	return nil
}

// unpack unpacks a layer, with the owners of its files.
func unpack(files io.Reader, root string) error {
	archive := tar.NewReader(files)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name, mode := filepath.Join(root, header.Name), header.FileInfo().Mode()
		switch header.Typeflag {
		case tar.TypeDir:
			err = errors.Join(os.MkdirAll(name, 0o755), os.Chmod(name, mode))
		case tar.TypeSymlink:
			err = os.Symlink(header.Linkname, name)
		default:
			var content []byte
			if content, err = io.ReadAll(archive); err == nil {
				err = os.WriteFile(name, content, mode)
			}
		}
		err = errors.Join(err, os.Lchown(name, header.Uid, header.Gid))
		if value := header.PAXRecords["SCHILY.xattr.security.capability"]; value != "" {
			err = errors.Join(err, syscall.Setxattr(name, "security.capability", []byte(value), 0))
		}
		if err != nil {
			return err
		}
	}
}

// run runs a command of this machine.
func (e *engine) run(name string, args ...string) {
	e.t.Helper()
	if output, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		e.t.Fatalf("%s %s: %v: %s", name, strings.Join(args, " "), err, output)
	}
}

// address gives a container its address, before other containers look for it.
func (e *engine) address(name string) string {
	if e.addresses[name] == "" {
		e.addresses[name] = fmt.Sprintf("10.9.0.%d", 10+len(e.addresses))
	}
	return e.addresses[name]
}

// prepare runs in a new container before its command. It waits for the network, and mounts volumes and system folders.
const prepare = `set -e
root=$1 name=$2 volumes=$3
shift 3
read -r
for volume in $volumes; do mount --bind "$root$volume" "$root$volume"; done
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
hostname "$name"
exec "$@" </dev/null`

// start starts a container. Its root has hard links to the files of the image.
func (e *engine) start(s service) *container {
	e.t.Helper()
	c := &container{service: s, engine: e, root: filepath.Join(e.t.TempDir(), "root"), ended: make(chan struct{})}
	e.run("cp", "-al", e.root, c.root)
	for _, folder := range append([]string{"/proc", "/dev"}, s.folders...) {
		if err := errors.Join(os.RemoveAll(c.root+folder), os.MkdirAll(c.root+folder, 0o755)); err != nil {
			e.t.Fatal(err)
		}
	}
	for folder, files := range s.files {
		owner, mode := "1000", "755"
		if slices.Contains(s.folders, folder) {
			owner, mode = "0", "600"
		}
		e.run("install", append([]string{"-D", "-o", owner, "-g", owner, "-m", mode, "-t", c.root + folder}, files...)...)
	}
	e.launch(c)
	return c
}

// launch runs a container's command, and runs it again when it ends.
func (e *engine) launch(c *container) {
	e.t.Helper()
	e.address(c.name)
	c.ended = make(chan struct{})
	volumes := slices.Concat(c.volumes, c.folders, slices.Collect(func(yield func(string) bool) {
		for volume := range e.config.Volumes {
			if !yield(volume) {
				return
			}
		}
	}))
	entrypoint := e.config.Entrypoint
	if c.entrypoint != nil {
		entrypoint = c.entrypoint
	}
	args := append([]string{"-c", prepare, "prepare", c.root, c.name, strings.Join(volumes, " ")}, c.inside(append(slices.Clone(entrypoint), c.command...))...)
	c.server = exec.Command("/bin/bash", args...)
	c.server.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWNET}
	c.server.Stdout, c.server.Stderr = &c.log, &c.log
	ready, err := c.server.StdinPipe()
	if err == nil {
		err = c.server.Start()
	}
	if err != nil {
		e.t.Fatal(err)
	}
	go func(ended chan struct{}) {
		_ = c.server.Wait() // The log says how it ended.
		close(ended)
	}(c.ended)
	e.running[c.name] = c
	e.t.Cleanup(c.stop)
	c.connect()
	e.writeHosts()
	if _, err := io.WriteString(ready, "\n"); err != nil {
		e.t.Fatal(err)
	}
}

// connect connects the container to the network.
func (c *container) connect() {
	pid, end := fmt.Sprint(c.server.Process.Pid), "to-"+strings.ReplaceAll(c.engine.address(c.name), ".", "")
	_ = exec.Command("ip", "link", "delete", end).Run() // The link of a container that has ended may still be there.
	c.engine.run("ip", "link", "add", end, "type", "veth", "peer", "name", "eth0", "netns", pid)
	c.engine.run("ip", "link", "set", end, "master", "hub", "up")
	c.engine.run("nsenter", "-t", pid, "-n", "ip", "address", "add", c.engine.address(c.name)+"/24", "dev", "eth0")
	c.engine.run("nsenter", "-t", pid, "-n", "ip", "link", "set", "eth0", "up")
	c.engine.run("nsenter", "-t", pid, "-n", "ip", "link", "set", "lo", "up")
}

// writeHosts gives all containers the names and addresses of all, as Docker's name server does.
func (e *engine) writeHosts() {
	hosts := "127.0.0.1 localhost\n"
	for name, address := range e.addresses {
		hosts += address + " " + name + "\n"
	}
	for _, c := range e.running {
		if err := os.WriteFile(c.root+"/etc/hosts", []byte(hosts), 0o644); err != nil {
			e.t.Fatal(err)
		}
	}
}

// inside returns a command line that runs a command in the container, with its variables and its user.
func (c *container) inside(command []string) []string {
	user := c.user
	if user == "" {
		user = c.engine.config.User
	}
	environment := append([]string{"/usr/bin/env", "-i", "HOSTNAME=" + c.name}, append(slices.Clone(c.engine.config.Env), c.environment...)...)
	if c.unprivileged {
		environment = append(environment, "/usr/bin/setpriv", "--no-new-privs")
	}
	return append(append(environment, "/usr/sbin/chroot", "--userspec="+user, "--groups=", c.root), command...)
}

// exec runs a command in a container that runs, and returns what it prints.
func (c *container) exec(command ...string) (string, error) {
	args := append([]string{"-t", fmt.Sprint(c.server.Process.Pid), "-m", "-u", "-n", "-p", "--"}, c.inside(command)...)
	output, err := exec.Command("nsenter", args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, output)
	}
	return string(output), err
}

// patience is the time limit for what must happen. It only ends a test that would hang.
const patience = 2 * time.Minute

// stop stops a container as Docker does: with the signal that the image names, and then by force.
func (c *container) stop() {
	_ = c.server.Process.Signal(syscall.SIGTERM) // It may have ended already.
	select {
	case <-c.ended:
	case <-time.After(patience):
		c.engine.t.Errorf("%s did not stop:\n%s", c.name, &c.log)
		_ = c.server.Process.Kill()
		<-c.ended
	}
	delete(c.engine.running, c.name)
}

// healthy waits until a health check succeeds: test, as in a compose file, or the image's own.
func (c *container) healthy(test ...string) {
	c.engine.t.Helper()
	if test == nil {
		test = c.engine.config.Healthcheck.Test
	}
	command := test[1:]
	if test[0] == "CMD-SHELL" {
		command = append([]string{"/bin/sh", "-c"}, command...)
	}
	c.engine.soon(c.name+" is healthy", func() error {
		_, err := c.exec(command...)
		return err
	})
}

// soon repeats try until it succeeds.
func (e *engine) soon(what string, try func() error) {
	e.t.Helper()
	err := try()
	for end := time.Now().Add(patience); err != nil && time.Now().Before(end); err = try() {
		time.Sleep(100 * time.Millisecond)
	}
	if err != nil {
		for _, c := range e.running {
			e.t.Logf("%s:\n%s", c.name, &c.log)
		}
		e.t.Fatalf("not so within %v: %s: %v", patience, what, err)
	}
}
