package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// released is a released commit.
const released = "4061f9778ab28a0daaeb85998466dc38954358f7"

// manager is a package manager.
type manager struct {
	format string
	// install installs or upgrades a package. remove keeps the configuration and the data.
	install, remove []string
}

var (
	dpkg = manager{"deb", []string{"dpkg", "--install"}, []string{"dpkg", "--remove", "okapi"}}
	// Debian's rpm does not know Debian's packages, and needs a flag to run at all.
	rpms = manager{"rpm", []string{"rpm", "--force-debian", "--nodeps", "--upgrade"}, []string{"rpm", "--force-debian", "--erase", "okapi"}}
)

// TestPackages installs the packages of a released commit, upgrades them, and removes them, on a machine with systemd.
// No data may be lost before a purge.
func TestPackages(t *testing.T) {
	m := newMachine(t)
	before, after := buildHere(t, released), buildHere(t, "HEAD")
	trees := make(map[string]map[string]string)
	for _, with := range []manager{dpkg, rpms} {
		if !t.Run(with.format, func(t *testing.T) {
			m.t = t
			clean := m.files()
			old, present := m.copyIn(one(t, before, with.format)), m.copyIn(one(t, after, with.format))
			m.installWhilePortIsBusy(with, old)
			trees[with.format] = added(clean, m.files())
			c := m.clients()
			defer c.close()
			c.fill()
			want := c.everything()
			m.do("sed", "-i", "s/^#log-level: info/log-level: debug/", "/etc/okapi/okapi.yaml")

			m.do(append(with.install, present)...)
			m.eventually("the new program runs", func() error { return m.runs("HEAD") })
			same(t, "the upgrade", want, c.everything())
			m.do("grep", "^log-level: debug", "/etc/okapi/okapi.yaml")

			t.Logf("%s says: %s", with.remove[0], m.do(with.remove...))
			if state, _ := m.run("systemctl", "is-active", "okapi"); state != "inactive" {
				t.Errorf("the server is %s after the package was removed", state)
			}
			m.do(append(with.install, present)...)
			m.do("systemctl", "start", "okapi")
			same(t, "removing and installing", want, c.everything())
			m.purge(with, clean)
		}) {
			return
		}
	}
	t.Run("in the place of others", func(t *testing.T) { m.takeOver(t, m.copyIn(one(t, after, "deb"))) })
	// Both install the same files, except for the folder of zsh's completions.
	for format, folder := range map[string]string{"deb": "/usr/share/zsh/vendor-completions", "rpm": "/usr/share/zsh/site-functions"} {
		tree := trees[format]
		if tree[folder+"/_okapi"] == "" {
			t.Errorf("the .%s has no completion for zsh", format)
		}
		delete(tree, folder+"/_okapi")
		delete(tree, folder) // It may have existed before.
	}
	if diff := cmp.Diff(trees["deb"], trees["rpm"]); diff != "" {
		t.Errorf("the packages install different files (-deb +rpm):\n%s", diff)
	}
}

// installWhilePortIsBusy installs a package while another program uses okapi's peer port. The package manager must
// succeed, and okapi must serve when the port is free.
func (m *machine) installWhilePortIsBusy(with manager, file string) {
	m.t.Helper()
	busy := m.listen("127.0.0.1:2380")
	defer busy.Close()
	said := m.do(append(with.install, file)...)
	m.t.Logf("%s says: %s", with.install[0], said)
	if with.format == "rpm" {
		// Where rpm is used, administrators start the service themselves. The test enables it, because Debian has no
		// presets.
		if out, err := m.run("systemctl", "start", "okapi"); err == nil {
			m.t.Errorf("it has started without its port: %s", out)
		}
	} else if !strings.Contains(said, "does not serve clients yet") {
		m.t.Errorf("nothing is said of a server that does not start")
	}
	m.do("systemctl", "is-enabled", "okapi")
	if err := busy.Close(); err != nil {
		m.t.Fatal(err)
	}
	m.eventually("the released program runs", func() error { return m.runs(released) })
}

// runs returns an error unless the server is ready, and runs the program of a commit.
func (m *machine) runs(commit string) error {
	hash, err := git(".", "rev-parse", commit)
	if err != nil {
		return err
	}
	if state, err := m.run("systemctl", "is-active", "okapi"); err != nil {
		return fmt.Errorf("it is %s: %w", state, err)
	}
	said, err := m.run("sh", "-c", "/proc/$(systemctl show --property=MainPID --value okapi)/exe version")
	if err != nil || !strings.Contains(said, "revision "+hash) {
		return fmt.Errorf("it says %q, not that it is %s (%v)", said, hash, err)
	}
	return nil
}

// purge removes the package with its data, and checks which files are left.
func (m *machine) purge(with manager, clean map[string]string) {
	m.t.Helper()
	if with.format == "deb" {
		m.t.Logf("purge says: %s", m.do("dpkg", "--purge", "okapi"))
		if out, err := m.run("id", "okapi"); err == nil {
			m.t.Errorf("the user is still there: %s", out)
		}
		if diff := cmp.Diff(clean, m.files()); diff != "" {
			m.t.Errorf("a purge leaves (-before +after):\n%s", diff)
		}
		return
	}
	m.do(with.remove...)
	// Where rpm is used, the folders of shells belong to other packages.
	left := regexp.MustCompile(`^(/var/l(ib|og)/okapi(/.*)?|/etc/okapi(/okapi\.yaml\.rpmsave)?|/usr/share/(fish|zsh)(/[^/]*)?)$`)
	for name := range added(clean, m.files()) {
		if !left.MatchString(name) {
			m.t.Errorf("%s is left", name)
		}
	}
}

// buildHere builds the packages of a commit for this machine, and returns their folder.
func buildHere(t *testing.T, commit string) string {
	t.Helper()
	out := t.TempDir()
	if err := build(commit, out, []string{"linux/" + runtime.GOARCH}); err != nil {
		t.Fatal(err)
	}
	return out
}

// one returns the only file with this ending.
func one(t *testing.T, folder, format string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(folder, "*."+format))
	if err != nil || len(found) != 1 {
		t.Fatalf("want one .%s in %s, got %v (%v)", format, folder, found, err)
	}
	return found[0]
}

// added returns what is in the second list and not in the first.
func added(before, after map[string]string) map[string]string {
	out := maps.Clone(after)
	maps.DeleteFunc(out, func(name, _ string) bool { _, was := before[name]; return was })
	return out
}

func same(t *testing.T, after string, want, got map[string]string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("clients find something else after %s (-before +after):\n%s", after, diff)
	}
}

// TestSameBytes builds twice, in folders with different names, and compares all files. The program must report its
// commit.
func TestSameBytes(t *testing.T) {
	first, second := buildHere(t, "HEAD"), buildHere(t, "HEAD")
	want, err := os.ReadFile(filepath.Join(first, checksums))
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(filepath.Join(second, checksums))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("the same commit gives other bytes (-first +second):\n%s", diff)
	}
	for _, ending := range []string{".tar.gz", ".cdx.json", ".deb", ".rpm"} {
		if !slices.ContainsFunc(strings.Split(string(want), "\n"), func(line string) bool { return strings.HasSuffix(line, ending) }) {
			t.Errorf("no checksum of a %s", ending)
		}
	}
}
