package server

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestDescribeBeforeFollowing: a cluster that is to follow a ZooKeeper and an etcd says so before it has connected, and
// says if it cannot begin.
func TestDescribeBeforeFollowing(t *testing.T) {
	cfg := load(t, "follow-zookeeper=zk1:2888,zk2:2888", "follow-etcd=http://etcd:2379", "data-dir="+t.TempDir())
	now := followerAdmin{assembled(t, cfg, nil)}.Describe()
	if now.Phase != phaseStarting || len(now.Servers) != 2 || now.NotEmpty || now.Etcd == nil || now.Etcd.Phase != phaseStarting || now.Etcd.NotEmpty {
		t.Errorf("at first: %+v, %+v", now, now.Etcd)
	}
	used := func([]uint64) []command.Command {
		return []command.Command{
			&command.SetLevel{Level: command.LevelFollowing}, &command.Put{Key: "own"},
			&command.Create{Path: "/own", ACL: []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}, TTL: command.NoTTL},
		}
	}
	now = followerAdmin{assembled(t, cfg, used)}.Describe()
	if now.Phase != "" || !now.NotEmpty || now.Etcd == nil || now.Etcd.Phase != "" || !now.Etcd.NotEmpty {
		t.Errorf("with data of its own: %+v, %+v", now, now.Etcd)
	}
	cfg = load(t, "follow-zookeeper=zk1:2888", "data-dir="+t.TempDir())
	if got := assembled(t, cfg, used).describeMember().Member.Following; got == nil || !got.NotEmpty {
		t.Errorf("the status has %+v", got)
	}
}
