package conformance

import (
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

// A deleted key with the tree prefix prevents the copy, until the etcd compacts past the deletion.
func TestFollowEtcdAfterTreeKeyIsCompacted(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put /zk/gone 1", "del /zk/gone", "put a copied")
	o := trial{Cluster: harness.NewCluster(t, tools, 1, "--follow-etcd", etcd.Client), t: t}
	for _, revision := range []string{"3", "4"} { // A compaction at the deletion, revision 3, is not enough.
		o.Members[0].Start() // It does not become ready.
		o.await("does not follow yet: the etcd has keys below the prefix", "follow status")
		o.Terminate() // Otherwise its next attempt comes after a minute.
		runEtcdctl(t, etcd, "compact --physical "+revision)
	}
	o.Start()
	o.await("equal at revision 4,", "follow status")
	o.want("copied", "get key:a")
}

// A cluster without keys does not follow if it has had a key or a compaction. It applies writes itself, and warns.
func TestFollowEtcdRefusesUsedCluster(t *testing.T) {
	t.Parallel()
	for name, lines := range map[string][]string{"deleted key": {"put own 1", "del own"}, "compaction": {"compact 1"}} {
		t.Run(name, func(t *testing.T) {
			etcd := startEtcdWith(t, slices.Repeat([]string{"put a theirs"}, 3)...) // Its revision is above okapi's.
			o := trial{Cluster: harness.NewCluster(t, tools, 1), t: t}
			o.Start()
			runEtcdctl(t, o.Members[0], lines...)
			o.restartWith("--follow-etcd", etcd.Client)
			o.await("follows no etcd, because clients have written keys here", "follow status")
			o.want("has data of its own", "status")
			o.want("does not exist", "get key:a")
			runEtcdctl(t, o.Members[0], "put a ours")
			console{t, etcd, new(int)}.wantEtcd("a\ntheirs", "get", "a")
		})
	}
}
