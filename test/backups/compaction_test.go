package backups

import (
	"crypto/rand"
	"fmt"
	"os"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// These are the steps of the runbook for the alarm NOSPACE.
func TestCompactionFreesItsOwnDeletion(t *testing.T) {
	s := newSingle(t, "--quota-backend-bytes", "2000000").start()
	awaitLine(s, "feature level raised")
	etcd, ctx, value := dialEtcd(t, s.Member), t.Context(), make([]byte, 100_000)
	for i := range 19 {
		_, _ = rand.Read(value) // never fails
		put(t, etcd, fmt.Sprint("large/", i), string(value))
	}
	if _, err := etcd.Put(ctx, "next", string(value)); err == nil {
		t.Fatal("the quota is not full")
	}
	deleted, err := etcd.Delete(ctx, "large/", clientv3.WithPrefix())
	must(t, err)
	s.do("compact --yes", deleted.Header.Revision)
	_, err = etcd.AlarmDisarm(ctx, &clientv3.AlarmMember{})
	must(t, err)
	put(t, etcd, "next", string(value))

	file := t.TempDir() + "/snapshot"
	s.do("snapshot save", file)
	info, err := os.Stat(file)
	if must(t, err); info.Size() > 200_000 {
		t.Errorf("the snapshot has %d bytes", info.Size())
	}
	s.Terminate()
	watch := dialEtcd(t, s.start().Member).Watch(ctx, "large/", clientv3.WithPrefix(), clientv3.WithRev(deleted.Header.Revision))
	if got := <-watch; len(got.Events) != 19 {
		t.Errorf("a watch at the compacted revision gets %d of 19 deletions: %v", len(got.Events), got.Err())
	}
}
