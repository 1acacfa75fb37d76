package boot

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/server/listen"
)

// TestUsersOfTheJAASFile: the users who log in by SASL are read before the ports are opened.
func TestUsersOfTheJAASFile(t *testing.T) {
	file := writeFile(t, filepath.Join(t.TempDir(), "jaas.conf"), readFile(t, "../../config/testdata/jaas.conf"))
	m := &startingMember{Member: Member{Config: load(t, "zookeeper-jaas-file="+file, "listen-client-urls=", "listen-zookeeper="+freeAddress(t), "listen-peer-urls=http://127.0.0.1:0")}}
	if err := m.openPorts(); err != nil || m.Accounts == nil || !m.Accounts.Has("ann") || len(m.Ports.ZooKeeper) != 1 {
		t.Errorf("%v: the users are %+v", err, m.Accounts)
	}
	m.Ports.Close()
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	m.Ports = listen.Ports{}
	if err := m.openPorts(); err == nil || !strings.HasPrefix(err.Error(), "--zookeeper-jaas-file: ") || m.Ports.ZooKeeper != nil {
		t.Errorf("the file is gone: %v, and the ports are %+v", err, m.Ports)
	}
}
