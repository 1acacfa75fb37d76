package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/okapi-kv/okapi/internal/testkit/pagetest"
)

// takeOver follows the migration guides: it replaces Debian's etcd by okapi, and then a ZooKeeper, with their
// configuration and data.
func (m *machine) takeOver(t *testing.T, file string) {
	m.t = t
	follow := func(server string) {
		t.Helper()
		page := "../../docs/moving-" + server + ".md"
		commands, unit := pagetest.Named(t, page, server+"-commands"), pagetest.Named(t, page, server+"-unit")
		m.do("sh", "-ec", "cd /root\n"+commands)
		m.do("sh", "-ec", "mkdir -p /etc/systemd/system/okapi.service.d; printf %s \"$0\" >/etc/systemd/system/okapi.service.d/override.conf; systemctl daemon-reload; systemctl enable --now okapi", unit)
	}

	m.do("rm", "-rf", "/var/lib/okapi") // left by the .rpm
	m.do("rm", "-f", "/etc/systemd/system/multi-user.target.wants/okapi.service")
	m.do("systemctl", "enable", "etcd")
	m.installBesideOther("a stopped etcd", file)
	m.do("sh", "-ec", "dpkg --purge okapi; systemctl disable etcd")
	busy := m.listen("127.0.0.1:2181")
	m.installBesideOther("a listener on ZooKeeper's port", file)
	busy.Close()
	m.do("sh", "-ec", "dpkg --purge okapi; systemctl enable --now etcd")
	m.do("etcdctl", "put", "greeting", "hello")
	m.installBesideOther("a running etcd", file)
	m.do("dpkg", "--install", file) // as an upgrade
	m.wantDisabled("after an upgrade")
	follow("etcd")
	if got := m.do("etcdctl", "get", "greeting", "--print-value-only"); got != "hello" {
		t.Errorf("okapi in the place of etcd has %q", got)
	}

	m.installZooKeeper()
	follow("zookeeper")
	c := m.clients()
	defer c.close()
	want, _, err := c.zk.Children("/")
	if err != nil || len(want) < 2 {
		t.Errorf("okapi in the place of ZooKeeper has the znodes %v (%v)", want, err)
	}
	// This deletes ZooKeeper's configuration, data and user.
	m.do("dpkg", "--purge", "zookeeperd", "zookeeper")
	m.do("systemctl", "restart", "okapi")
	if got, _, err := c.zk.Children("/"); err != nil || !cmp.Equal(want, got, cmpopts.SortSlices(strings.Compare)) {
		t.Errorf("without ZooKeeper's packages, okapi has the znodes %v (%v), want %v", got, err, want)
	}
}

// installBesideOther installs the package, which must leave the ports to another server.
func (m *machine) installBesideOther(what, file string) {
	m.t.Helper()
	if said := m.do("dpkg", "--install", file); !strings.Contains(said, "okapi is not enabled") {
		m.t.Errorf("beside %s, the package says: %s", what, said)
	}
	m.wantDisabled("beside " + what)
}

func (m *machine) wantDisabled(when string) {
	m.t.Helper()
	if state, _ := m.run("sh", "-c", "systemctl is-enabled okapi; systemctl is-active okapi"); state != "disabled\ninactive" {
		m.t.Errorf("%s, okapi is %q", when, state)
	}
}

// installZooKeeper installs Debian's packages for a ZooKeeper, without Java, so that it does not run. It gets data, and
// the settings that an administrator has to make.
func (m *machine) installZooKeeper() {
	m.t.Helper()
	// The machine has no network of its own. A process in its folder alone uses that of the real machine.
	m.must(exec.Command("chroot", m.root, "sh", "-ec", "mkdir /root/zookeeper; cd /root/zookeeper; apt-get update; apt-get download zookeeper zookeeperd"))
	m.do("sh", "-ec", "dpkg --install --force-depends /root/zookeeper/*.deb; sed -i 's,^dataDir=.*,dataDir=/var/lib/zookeeper,' /etc/zookeeper/conf/zoo.cfg; echo 1 >/etc/zookeeper/conf/myid")
	m.must(exec.Command("cp", "-r", "../../internal/interop/zkfile/testdata/version-2", m.root+"/var/lib/zookeeper/"))
	m.do("chown", "-R", "zookeeper:", "/var/lib/zookeeper/version-2")
}
