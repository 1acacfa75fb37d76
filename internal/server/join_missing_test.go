package server

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// Two founders of three wait for the third one. Meanwhile they answer health checks. They begin when the operator runs
// okapi bootstrap for one of them. The third one joins later.
func TestBootstrap(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		var members []*seeker
		var list, zooKeeper, probes []string
		for _, name := range []string{"n1", "n2", "n3"} {
			s := seek(t, name, "127.0.0.1")
			zooKeeper = append(zooKeeper, freeAddress(t))
			probes = append(probes, freeAddress(t))
			s.flags = append(s.flags, "listen-zookeeper="+zooKeeper[len(zooKeeper)-1], "listen-metrics-urls=http://"+probes[len(probes)-1])
			members, list = append(members, s), append(list, name+"=http://"+s.peer)
		}
		all := "initial-cluster=" + strings.Join(list, ",")
		for i, s := range members[:2] {
			s.start(t, all, "initial-cluster-wait=1h")
			s.log.Wait(t, "missing=")
			if got := ask(t, zooKeeper[i], "ruok"); got != "imok" {
				t.Errorf("member %d answers %q to a health check", i+1, got)
			}
			for path, want := range map[string]string{"/livez": " 200 ", "/readyz": " 503 "} {
				if got := ask(t, probes[i], "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n"); !strings.Contains(got, want) {
					t.Errorf("member %d answers %q to %s", i+1, got, path)
				}
			}
		}
		members[0].log.Wait(t, "missing=n3")
		dir := strings.TrimPrefix(members[0].flags[1], "data-dir=")
		if err := join.Bootstrap(t.TempDir(), new(bytes.Buffer)); err == nil || !strings.Contains(err.Error(), "no member waits") {
			t.Errorf("in an empty folder: %v", err)
		}
		var out bytes.Buffer
		if err := join.Bootstrap(dir, &out); err != nil || !strings.Contains(out.String(), "without waiting for n3") {
			t.Fatalf("it prints %q, %v", out.String(), err)
		}
		await(t, members[0].ready)
		await(t, members[1].ready)
		// Without it, etcd's users and "okapi put" are refused.
		waittest.Until(t, "the feature level is raised", func() bool {
			return statusAt(t, members[0].client).Cluster.Level >= command.LevelClickHouse
		})
		for _, name := range []string{".okapi.missing", ".okapi.bootstrap"} {
			if fileExists(filepath.Join(dir, name)) {
				t.Errorf("%s is left: a later loss of the data could count it again", name)
			}
		}
		// The third member has agreed on an earlier founding, and has never begun. The others have lost that founding.
		d, founding := foundingOf(t, members[2], all)
		self := cluster.FounderDirectory{Member: founding.Self.ID, Directory: 3}
		earlier := cluster.Acceptor{Derived: founding.ClusterID, Self: self, Value: cluster.FoundingValue{Cluster: 4, Founders: []cluster.FounderDirectory{self}}, Agreed: true}
		if err := d.SaveAcceptor(earlier); err != nil {
			t.Fatal(err)
		}
		members[2].start(t, all)
		await(t, members[2].ready)
		if got := membersAt(t, members[2].client); len(got) != 3 {
			t.Errorf("the members are %q", got)
		}
	})
}

// foundingOf returns the data directory of a member, and the cluster that its flags found.
func foundingOf(t *testing.T, s *seeker, more string) (cluster.Directory, cluster.Founding) {
	cfg := load(t, append(slices.Clone(s.flags), more)...)
	founding, err := cluster.DeriveFounding(join.FoundingFlags(cfg))
	if err != nil {
		t.Fatal(err)
	}
	return cluster.Directory{FS: vfs.OS(), Path: cfg.DataDir}, founding
}
