package server

import (
	"os"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
)

func TestAccessWarnings(t *testing.T) {
	cfg, file := config.Default(), t.TempDir()+"/zoo.cfg"
	if err := os.WriteFile(file, []byte("dataDir=/data\nsessionRequireClientSASLAuth=true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg.FollowZooKeeper, cfg.FollowEtcdCertFile = []string{file}, "client.pem"
	for _, want := range []int{2, 0} {
		if got := append(etcdAccessWarnings(&cfg, false), zooKeeperAccessWarnings(&cfg)...); len(got) != want {
			t.Errorf("got %q, want %d warnings", got, want)
		}
		cfg.ZooKeeperRequiredSchemes, cfg.TrustedCAFile, cfg.ListenClientURLs = []string{"sasl"}, "ca.pem", []string{"https://localhost:2379"}
	}
	if cfg.ListenConsul = []string{"localhost:8500"}; len(etcdAccessWarnings(&cfg, false)) != 1 {
		t.Error("no warning for a Consul port, which takes no certificates")
	}
}
