package server

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/boot"
)

// TestServersWithDifferentImports: two servers of three have imported the data of ZooKeepers that stopped one after the
// other. They do not claim to found a cluster. The log says which server has which data, and what to do.
func TestServersWithDifferentImports(t *testing.T) {
	t.Parallel()
	var all [3]zooServer
	list := ""
	for i := range all {
		all[i] = zooServer{seeker: seek(t, "", "127.0.0.1"), dir: t.TempDir(), zooKeeper: freeAddress(t)}
		list += fmt.Sprintf("server.%d=%s:%s\n", i+1, all[i].peer, strings.TrimPrefix(freeAddress(t), "127.0.0.1:"))
	}
	for i := range all[:2] {
		s := &all[i]
		s.configure(t, i+1, list)
		err := os.CopyFS(s.dir, os.DirFS("../interop/zkfile/testdata"))
		if i == 1 {
			err = errors.Join(err, os.Remove(s.dir+"/version-2/log.1a"))
		}
		if err != nil {
			t.Fatal(err)
		}
		cfg, from, err := config.ImportZooKeeper(s.dir+"/zoo.cfg", "dataDir", []string{"OKAPI_INITIAL_CLUSTER_WAIT=1ms"}, os.ReadFile)
		if err == nil {
			err = boot.Restore(cfg, from, io.Discard)
		}
		if err != nil {
			t.Fatal(err)
		}
		s.run(t, cfg)
	}
	for i := range all[:2] {
		all[i].log.Wait(t, "the servers have different data")
		log := all[i].log.String()
		for _, want := range []string{`data="server.1: zxid 0x34, server.2: zxid 0x19"`, "missing=server.3", fmt.Sprintf("folders=%q", all[i].dir+"/okapi, "+all[i].dir+"/version-2")} {
			if !strings.Contains(log, want) {
				t.Errorf("server %d does not say %s: %s", i+1, want, log)
			}
		}
		if strings.Contains(log, "bootstraps a new cluster without") {
			t.Errorf("server %d claims to found a cluster: %s", i+1, log)
		}
	}
}
