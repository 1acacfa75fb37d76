package listen

import (
	"errors"
	"io/fs"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
)

func TestSchemesThatAdmitAnyone(t *testing.T) {
	for schemes, want := range map[string]bool{"": false, "sasl": true, "sasl x509": true, "digest": false, "sasl ip": false} {
		cfg := config.Config{ListenZooKeeper: []string{"0.0.0.0:2181"}, ZooKeeperRequiredSchemes: strings.Fields(schemes)}
		if got := ServedPorts(&cfg)[0].Identified; got != want {
			t.Errorf("%q: identified is %v, want %v", schemes, got, want)
		}
	}
}

// TestPortsWithoutLogin: okapi doctor learns of the ports that give data to anyone.
func TestPortsWithoutLogin(t *testing.T) {
	cfg := config.Config{ListenZooKeeperObservers: "0.0.0.0:2888:3888", ListenZooKeeperAdmin: "0.0.0.0:8080"}
	want := []api.Listener{{For: "observers", Address: "0.0.0.0:2888"}, {For: "admin", Address: "0.0.0.0:8080"}}
	if got := ServedPorts(&cfg); !slices.Equal(got, want[:1]) {
		t.Errorf("%+v, want %+v", got, want[:1])
	}
	cfg.AdminServer.Everywhere = true
	if got := ServedPorts(&cfg); !slices.Equal(got, want) {
		t.Errorf("with all commands for other machines: %+v, want %+v", got, want)
	}
}

// TestStandaloneHasNoPeerPort: a standalone ZooKeeper has none either, and ACLs do not apply there.
func TestStandaloneHasNoPeerPort(t *testing.T) {
	cfg, err := config.LoadZooKeeper("zoo.cfg", nil, func(name string) ([]byte, error) {
		if name != "zoo.cfg" {
			return nil, fs.ErrNotExist
		}
		return []byte("dataDir=" + t.TempDir() + "\nclientPort=2181\n"), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	n := Network{Listen: func(_, address string) (net.Listener, error) { return nil, errors.New("it opens " + address) }}
	l, err := n.OpenPeerPort(&cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept after Close: %v", err)
	}
	if all := ServedPorts(&cfg); slices.ContainsFunc(all, func(l api.Listener) bool { return l.For == "peers" }) {
		t.Errorf("it reports %+v", all)
	}
}
