package boot

import (
	"os"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
)

// TestClientAddress: without a client port in its line, another server is asked at the clientPort of this one.
func TestClientAddress(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/myid", []byte("1"), 0o600))
	must(t, os.WriteFile(dir+"/zoo.cfg", []byte("clientPort=2182\ndataDir="+dir+"\nserver.1=10.0.0.1:2888:3888\nserver.2=10.0.0.2:2888:3888\nserver.3=10.0.0.3:2888:3888;2183"), 0o600))
	cfg, err := config.LoadZooKeeper(dir+"/zoo.cfg", nil, os.ReadFile)
	must(t, err)
	for i, want := range []string{"10.0.0.1:2182", "10.0.0.2:2182", "10.0.0.3:2183"} {
		if got := clientAddress(&cfg, cfg.InitialCluster[i], uint64(i+1)); got != want {
			t.Errorf("server %d is asked at %s, want %s", i+1, got, want)
		}
	}
}
