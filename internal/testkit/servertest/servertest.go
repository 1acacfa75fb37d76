// Package servertest has what the tests of the packages in server share.
package servertest

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/version"
)

// Founder returns what a founder stores when it has agreed on the cluster id 77.
func Founder(founding *cluster.Founding, name string) (cluster.Identity, cluster.Acceptor) {
	self := cluster.FounderDirectory{Member: founding.Self.ID, Directory: 5}
	value := cluster.FoundingValue{Cluster: 77, Founders: []cluster.FounderDirectory{self}}
	return cluster.Identity{ClusterID: value.Cluster, MemberID: self.Member, Directory: self.Directory, Name: name, MadeBy: version.Version},
		cluster.Acceptor{Derived: founding.ClusterID, Self: self, Value: value, Agreed: true}
}

// Load returns the configuration of a single member, from flags of the form "name=value".
func Load(t testing.TB, flags ...string) config.Config {
	t.Helper()
	given := map[string]string{}
	for _, f := range flags {
		name, value, _ := strings.Cut(f, "=")
		given[name] = value
	}
	cfg, err := config.Load(config.Inputs{
		Flags: given, ReadFile: os.ReadFile,
	})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// Ensemble returns the configuration of server 1 or 2 of an ensemble, from the two server lines in its own zoo.cfg.
func Ensemble(t testing.TB, number, first, second string) config.Config {
	t.Helper()
	cfg, err := config.LoadZooKeeper("zoo.cfg", nil, func(name string) ([]byte, error) {
		if name != "zoo.cfg" {
			return []byte(number), nil
		}
		return []byte("dataDir=/d\nclientPort=2181\nserver.1=" + first + "\nserver.2=" + second + "\n"), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// Must fails the test if there is an error.
func Must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// SilentHandler is the handler of a member that takes frames and does not answer.
type SilentHandler struct{ transport.Handler }

// Receive implements transport.Handler.
func (SilentHandler) Receive(uint64, []byte) {}

// Unreachable implements transport.Handler.
func (SilentHandler) Unreachable(uint64) {}

// PeerExited implements transport.Handler.
func (SilentHandler) PeerExited(uint64) {}
