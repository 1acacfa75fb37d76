package embed_test

import (
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/embed/etcd/embed"
)

// What etcd's package does too is tested with both, in test/embed/etcdapi.

// A member of several fails after StartEtcd has returned: its name is missing in the list.
func TestErrReportsLaterProblems(t *testing.T) {
	cfg := embed.NewConfig()
	cfg.Dir, cfg.LogLevel = t.TempDir(), "fatal"
	free := []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.ListenClientUrls, cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = free, free, free
	cfg.InitialCluster = "a=unix://" + filepath.Join(cfg.Dir, "a") + ":1,b=unix://" + filepath.Join(cfg.Dir, "b") + ":1"
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	if err := <-e.Err(); err == nil || !strings.Contains(err.Error(), "--initial-cluster") {
		t.Errorf("got %v, want an error about the list of members", err)
	}
	<-e.Server.StopNotify()
}
