package server

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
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
			err = Restore(cfg, from, io.Discard)
		}
		if err != nil {
			t.Fatal(err)
		}
		s.run(t, cfg)
	}
	for i := range all[:2] {
		all[i].log.wait(t, "the servers have different data")
		log := all[i].log.String()
		for _, want := range []string{`data="server.1: zxid 0x34, server.2: zxid 0x19"`, "missing=server.3", fmt.Sprintf("folders=%q", all[i].dir+"/okapi, "+all[i].dir+"/version-2")} {
			if !strings.Contains(log, want) {
				t.Errorf("server %d does not say %s: %s", i+1, want, log)
			}
		}
		if strings.Contains(log, "founds a new cluster without") {
			t.Errorf("server %d claims to found a cluster: %s", i+1, log)
		}
	}
}

// TestExplainDifferent: what to do depends on whether most other servers have the same data.
func TestExplainDifferent(t *testing.T) {
	t.Parallel()
	says := func(from string, status transport.JoinStatus, derived uint64, zxid string) joinAnswer {
		a := cluster.Acceptor{Derived: derived}
		return joinAnswer{from: from, JoinResponse: transport.JoinResponse{Status: status, Cluster: noID, Text: zxid, Founding: a.Encode()}}
	}
	const own, other, third = 10, 20, 30
	for _, c := range []struct {
		name    string
		answers []joinAnswer
		want    string
		data    string
	}{
		{"the same data", []joinAnswer{says("n2", transport.JoinUnsure, own, "zxid 0x1"), says("n3", transport.JoinFounding, other, "")}, "", ""},
		{"all differ", []joinAnswer{says("n2", transport.JoinUnsure, other, "zxid 0x2"), says("n3", transport.JoinUnsure, third, "zxid 0x3")}, noneAgree, "n1: zxid 0x1, n2: zxid 0x2, n3: zxid 0x3"},
		{"one differs", []joinAnswer{says("n2", transport.JoinUnsure, own, "zxid 0x1"), says("n3", transport.JoinUnsure, third, "zxid 0x3")}, noneAgree, "n1: zxid 0x1, n3: zxid 0x3"},
		{"the others agree, and one serves", []joinAnswer{says("n2", transport.JoinExpected, other, "zxid 0x2"), says("n3", transport.JoinTaken, other, "n1")}, mostDiffer, "n1: zxid 0x1, n2: zxid 0x2, n3: other data"},
	} {
		j := joiner{cfg: load(t, "name=n1"), restored: true, imported: importedData{"zxid 0x1", []string{"/d/okapi", "/d/version-2"}}}
		j.founding = cluster.Founding{ClusterID: own, Members: []state.Member{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}, {ID: 3, Name: "n3"}}}
		j.compareRestored(c.answers)
		next := joinDecision{}
		data, _ := "", j.explainDifferent(&next)
		if len(next.details) > 1 {
			data = fmt.Sprint(next.details[1])
		}
		if next.waitsFor != c.want || data != c.data {
			t.Errorf("%s: it waits %q, with %s; want %q, %s", c.name, next.waitsFor, data, c.want, c.data)
		}
	}
}
