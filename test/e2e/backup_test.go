package e2e

import (
	"fmt"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestBackupWhileServing saves a backup of three members while clients of both protocols write, and starts another
// cluster from it. The backup must have everything that was acknowledged before the command. Of later writes it must
// have the first ones, without a gap: each client makes one write after the other.
func TestBackupWhileServing(t *testing.T) {
	from := harness.NewCluster(t, tools, 3)
	from.Start()
	var keys, nodes atomic.Int64 // acknowledged
	stop := make(chan struct{})
	var writers sync.WaitGroup
	etcd, keeper := dialEtcd(t, from.Members...), dialZooKeeper(t, from.Members[0])
	write := func(done *atomic.Int64, one func(n int64) error) {
		writers.Go(func() {
			for n := int64(1); ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				if err := one(n); err != nil {
					t.Errorf("write %d: %v", n, err)
					return
				}
				done.Store(n)
			}
		})
	}
	write(&keys, func(n int64) error {
		_, err := etcd.Put(t.Context(), fmt.Sprintf("key/%06d", n), strconv.FormatInt(n, 10))
		return err
	})
	write(&nodes, func(n int64) error {
		_, err := keeper.Create(fmt.Sprintf("/node%06d", n), nil, 0, zk.WorldACL(zk.PermAll))
		return err
	})
	waittest.Eventually(t, "writes of both kinds", func() string {
		if keys.Load() < 200 || nodes.Load() < 200 {
			return fmt.Sprintf("%d keys and %d znodes", keys.Load(), nodes.Load())
		}
		return ""
	})

	backup := filepath.Join(t.TempDir(), "backup")
	follower := from.Others(from.Leader())[0]
	keysBefore, nodesBefore := keys.Load(), nodes.Load()
	if answer := tools.RunOkapi(t, "snapshot", "save", backup, "--endpoints", follower.Client); answer.Failed() {
		t.Fatalf("okapi snapshot save: %v", answer)
	}
	close(stop)
	writers.Wait()

	to := harness.NewCluster(t, tools, 3)
	for _, m := range to.Members {
		if answer := tools.RunOkapi(t, append([]string{"snapshot", "restore", backup}, m.Args()[1:]...)...); answer.Failed() {
			t.Fatalf("okapi snapshot restore: %v", answer)
		}
	}
	to.Start()
	client := dialEtcd(t, to.Members...)
	wantFirstPart(t, "keys", keysBefore, keys.Load(), func(n int64) bool { return get(t, client, fmt.Sprintf("key/%06d", n)) != "" })
	tree := dialZooKeeper(t, to.Members[0])
	wantFirstPart(t, "znodes", nodesBefore, nodes.Load(), func(n int64) bool {
		there, _, err := tree.Exists(fmt.Sprintf("/node%06d", n))
		if err != nil {
			t.Fatal(err)
		}
		return there
	})
	everyWay(t, "restored", to.Members...)
}

// wantFirstPart checks that the items 1 to least exist, and that there is no gap after them.
func wantFirstPart(t *testing.T, what string, least, most int64, has func(n int64) bool) {
	t.Helper()
	there := int64(0)
	for n := int64(1); n <= most; n++ {
		if !has(n) {
			continue
		}
		if there != n-1 {
			t.Errorf("the backup has number %d of the %s, and not number %d", n, what, there+1)
			return
		}
		there = n
	}
	if there < least {
		t.Errorf("the backup has %d %s, and %d were acknowledged before it", there, what, least)
	}
	t.Logf("%d %s acknowledged before the backup, %d in it, %d in all", least, what, there, most)
}
