package server

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// restoredMembers are three members that each have an address, and begin with the same backup.
type restoredMembers struct {
	t       *testing.T
	members [3]*seeker
	founds  string // the flag
	from    config.Backup
}

func newRestoredMembers(t *testing.T) *restoredMembers {
	r := &restoredMembers{t: t, from: config.Backup{Path: snapshotOf(t, "a")}}
	var list []string
	for i, name := range []string{"n1", "n2", "n3"} {
		r.members[i] = seek(t, name, "127.0.0.1")
		list = append(list, name+"=http://"+r.members[i].peer)
	}
	r.founds = "initial-cluster=" + strings.Join(list, ",")
	return r
}

// restore gives a member a new data directory with the backup, and returns the flag for it.
func (r *restoredMembers) restore(number int) (dir string) {
	r.t.Helper()
	dir = "data-dir=" + r.t.TempDir()
	m := r.members[number-1]
	if err := boot.Restore(load(r.t, append(m.flags, dir, r.founds)...), r.from, io.Discard); err != nil {
		r.t.Fatal(err)
	}
	return dir
}

// serve waits until a member serves.
func (r *restoredMembers) serve(number int) {
	r.t.Helper()
	m := r.members[number-1]
	select {
	case <-m.ready:
	case err := <-m.ended:
		r.t.Fatalf("member %d ends: %v", number, err)
	case <-time.After(waittest.Deadline):
		r.t.Fatalf("member %d does not serve: %s", number, m.log)
	}
}

// has reports whether the cluster of a member has a key.
func (r *restoredMembers) has(number int, key string) bool {
	r.t.Helper()
	got, err := r.keys(number).Range(r.t.Context(), &pb.RangeRequest{Key: []byte(key)})
	if err != nil {
		r.t.Fatal(err)
	}
	return got.GetCount() > 0
}

func (r *restoredMembers) put(number int, key string) {
	r.t.Helper()
	if _, err := r.keys(number).Put(r.t.Context(), &pb.PutRequest{Key: []byte(key)}); err != nil {
		r.t.Fatal(err)
	}
}

// lead makes a member the leader.
func (r *restoredMembers) lead(number int) { moveLeader(r.t, r.members[number-1], r.members[:]) }

func moveLeader(t *testing.T, to *seeker, all []*seeker) {
	t.Helper()
	at := func(m *seeker) pb.MaintenanceClient {
		conn := dialEtcd(t, m.client)
		t.Cleanup(func() { conn.Close() })
		return pb.NewMaintenanceClient(conn)
	}
	wanted := at(to)
	waittest.Until(t, "the member leads", func() bool {
		now, err := wanted.Status(t.Context(), &pb.StatusRequest{})
		must(t, err)
		for _, m := range all {
			_, _ = at(m).MoveLeader(t.Context(), &pb.MoveLeaderRequest{TargetID: now.GetHeader().GetMemberId()}) // Only the leader obeys.
		}
		return now.GetLeader() == now.GetHeader().GetMemberId()
	})
}

func (r *restoredMembers) keys(number int) pb.KVClient {
	r.t.Helper()
	conn := dialEtcd(r.t, r.members[number-1].client)
	r.t.Cleanup(func() { conn.Close() })
	return pb.NewKVClient(conn)
}

// TestRestoreTwice restores a backup for three members, of which two run and write. Then it restores the same backup
// again for one of these and the one that has never run. Their cluster does not mix with the member that has the first
// data.
func TestRestoreTwice(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		first, third := r.restore(1), r.restore(3)
		r.members[0].start(t, first, r.founds, "initial-cluster-wait=1ms")
		r.members[2].start(t, third, r.founds, "initial-cluster-wait=1ms")
		r.serve(1)
		r.serve(3)
		r.put(1, "b")
		if err := r.members[0].stop(); err != nil {
			t.Fatal(err)
		}
		if err := r.members[2].stop(); err != nil {
			t.Fatal(err)
		}
		again, second := r.restore(1), r.restore(2)
		r.members[0].start(t, again, r.founds, "initial-cluster-wait=1ms")
		r.members[1].start(t, second, r.founds, "initial-cluster-wait=1ms")
		r.serve(1)
		r.serve(2)
		r.put(2, "c")
		r.members[2].start(t, third, r.founds)
		r.members[2].log.Wait(t, "do not belong together")
		for _, number := range []int{1, 2} {
			if !r.has(number, "a") || r.has(number, "b") || !r.has(number, "c") {
				t.Errorf("member %d has not exactly the data of the second restore", number)
			}
		}
	})
}

// TestRestoredMemberComesLate starts the third of three restored members when the others serve. It joins them, and
// needs no wait.
func TestRestoredMemberComesLate(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		for number := 1; number <= 2; number++ {
			r.members[number-1].start(t, r.restore(number), r.founds, "initial-cluster-wait=1ms")
		}
		r.serve(1)
		r.serve(2)
		r.put(1, "b")
		r.members[2].start(t, r.restore(3), r.founds, "initial-cluster-wait=1h")
		r.serve(3)
		if !r.has(3, "a") || !r.has(3, "b") {
			t.Error("the third member lacks data")
		}
	})
}

// TestRestoredAgainWhileFounding starts three restored members, of which the second has begun a cluster with the first
// one. That one was restored again before the cluster served, and the third one has accepted that cluster too. The
// first and the third one found a cluster without the second.
func TestRestoredAgainWhileFounding(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		var dirs [3]string
		var all [3]cluster.Acceptor
		for i := range dirs {
			dirs[i] = r.restore(i + 1)
			id := begun(t, strings.TrimPrefix(dirs[i], "data-dir="))
			all[i] = id.RestoredAcceptor()
		}
		lost := cluster.FounderDirectory{Member: all[0].Self.Member, Directory: 5}
		value := cluster.FoundingValue{Cluster: 4, Founders: []cluster.FounderDirectory{lost, all[1].Self}}
		for i := range all {
			all[i].Promised, all[i].Accepted, all[i].Value = cluster.Ballot{Round: 1, Member: 1}, cluster.Ballot{Round: 1, Member: 1}, value
			all[i].Agreed = i == 1
			d := cluster.Directory{FS: vfs.OS(), Path: strings.TrimPrefix(dirs[i], "data-dir=")}
			if err := d.SaveAcceptor(all[i]); err != nil {
				t.Fatal(err)
			}
			r.members[i].start(t, dirs[i], r.founds)
		}
		r.serve(1)
		r.serve(3)
		r.members[1].log.Wait(t, "do not belong together")
	})
}

// TestRestoredFromAnotherFile: a member with other data than the cluster waits, says so, and keeps its data.
func TestRestoredFromAnotherFile(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		for number := 1; number <= 2; number++ {
			r.members[number-1].start(t, r.restore(number), r.founds, "initial-cluster-wait=1ms")
		}
		r.serve(1)
		r.from.Path = snapshotOf(t, "other")
		dir := r.restore(3)
		r.members[2].start(t, dir, r.founds)
		r.members[2].log.Wait(t, "start this member with a new --data-dir")
		if err := r.members[2].stop(); !errors.Is(err, context.Canceled) {
			t.Errorf("told to stop while it waits, it ended with %v", err)
		}
		if m, err := stateIn(strings.TrimPrefix(dir, "data-dir=")); err != nil || m.View().Count().Keys != 1 {
			t.Errorf("its data cannot be read: %v", err)
		}
	})
}

// TestRestoredByEarlierRelease starts members whose data a release without the agreement has restored. They begin at
// once, with the id of the flags and the data. A member that this release has restored begins with the same id.
func TestRestoredByEarlierRelease(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		var derived uint64
		for number := 1; number <= 3; number++ {
			dir := r.restore(number)
			folder := strings.TrimPrefix(dir, "data-dir=")
			derived = begun(t, folder).ClusterID
			if number < 3 {
				if err := os.Remove(filepath.Join(folder, "okapi.founders")); err != nil {
					t.Fatal(err)
				}
			}
			r.members[number-1].start(t, dir, r.founds, "initial-cluster-wait=1h")
			defer func() {
				if now := begun(t, folder).ClusterID; now != derived {
					t.Errorf("member %d is in cluster %x, want %x", number, now, derived)
				}
			}()
		}
		for number := 1; number <= 3; number++ {
			r.serve(number)
		}
	})
}
