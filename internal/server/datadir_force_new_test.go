package server

import (
	"context"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// threeOf creates the data directory of one of three members, which has one key, and returns its flags.
func threeOf(t *testing.T, address string) []string {
	t.Helper()
	own, other := freeAddress(t), "http://127.0.0.1:1" // where nothing listens
	flags := []string{
		"name=n1", "data-dir=" + t.TempDir(), "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=http://" + own,
		"initial-cluster=n1=http://" + own + ",n2=" + other + ",n3=http://127.0.0.1:2",
	}
	if err := boot.Restore(load(t, flags...), config.Backup{Path: snapshotOf(t, "a")}, io.Discard); err != nil {
		t.Fatal(err)
	}
	return flags
}

// membership returns the members of the cluster that one member knows, by name.
func membership(ctx context.Context, t *testing.T, conn *grpc.ClientConn) (names []string) {
	t.Helper()
	got, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, one := range got.GetMembers() {
		names = append(names, one.GetName())
	}
	slices.Sort(names)
	return names
}

// With --force-new-cluster, a member leaves the others once. It keeps its data, is another cluster, and keeps a copy of
// the former data. While the flag stays, the member does not leave those that have joined since.
func TestForceNewCluster(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		address := freeAddress(t)
		flags := threeOf(t, address)
		dir := load(t, flags...).DataDir
		before, forced := begun(t, dir), append(flags, "force-new-cluster=true")
		join := func(conn *grpc.ClientConn) {
			if _, err := pb.NewClusterClient(conn).MemberAdd(t.Context(), &pb.MemberAddRequest{PeerURLs: []string{"http://127.0.0.1:3"}, IsLearner: true}); err != nil {
				t.Fatal(err)
			}
		}
		for _, c := range []struct {
			what  string
			flags []string
			want  int
			then  func(*grpc.ClientConn)
		}{
			{"it is told to", forced, 1, nil},
			{"the flag stays", forced, 1, join},
			{"the flag stays, and somebody has joined", forced, 2, nil},
			{"the flag is gone", flags, 2, nil},
		} {
			runMember(t, address, c.flags, func(conn *grpc.ClientConn) {
				if names := membership(t.Context(), t, conn); len(names) != c.want {
					t.Errorf("%s: the members are %q, want %d", c.what, names, c.want)
				}
				if got, err := pb.NewKVClient(conn).Range(t.Context(), &pb.RangeRequest{Key: []byte("a")}); err != nil || got.GetCount() != 1 {
					t.Errorf("%s: the key is gone: %v, %v", c.what, got, err)
				}
				if c.then != nil {
					c.then(conn)
				}
			})
		}
		after := begun(t, dir)
		if after.MemberID != before.MemberID || after.ClusterID == before.ClusterID || after.Directory == before.Directory {
			t.Errorf("it was %+v and is %+v: want the same member of another cluster", before, after)
		}
		// The flag counts again, and does not overwrite the former data.
		runMember(t, address, forced, func(conn *grpc.ClientConn) {
			if names := membership(t.Context(), t, conn); len(names) != 1 {
				t.Errorf("a second time: the members are %q", names)
			}
		})
		for former, want := range map[string]int{"okapi.former": 3, "okapi.former.2": 2} {
			if m, err := stateIn(filepath.Join(dir, former)); err != nil || len(m.View().Members().Members) != want {
				t.Errorf("%s lacks the data with %d members: %v", former, want, err)
			}
		}
	})
}

// TestForceNewClusterWhileOthersServe: operators may set --force-new-cluster on all members, and restart one after the
// other. As long as the others have a majority, a member does not leave them.
func TestForceNewClusterWhileOthersServe(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		for _, m := range r.members {
			m.start(t, r.founds)
		}
		for number := 1; number <= 3; number++ {
			r.serve(number)
		}
		if err := r.members[0].stop(); err != nil {
			t.Fatal(err)
		}
		wantRefused(t, "other members run (n2, n3)", append(r.members[0].flags, r.founds, "force-new-cluster=true")...)
		r.members[0].start(t, r.founds)
		r.serve(1)
		if got := membersAt(t, r.members[0].client); len(got) != 3 {
			t.Errorf("without the flag, its members are %q", got)
		}
	})
}

// The log and the snapshots may be volumes. Their files move, and a forced member has both versions of the data.
func TestForceBesideVolume(t *testing.T) {
	t.Parallel()
	for _, volume := range []string{cluster.LogFolder, cluster.SnapshotFolder} {
		simulate(t, func(t *testing.T) {
			s := newSite(t, "serve", 2)
			a := s.machines[0]
			s.serve(s.machines...)
			a.write()
			s.down(s.machines...)
			must(t, os.Mkdir(filepath.Join(a.disk, volume, "lost+found"), 0o700))
			must(t, prepareOn(t, fixedFS{vfs.OS(), filepath.Join(a.disk, volume)}, a.config("OKAPI_FORCE_NEW_CLUSTER=true"), a.network))
			a.up()
			a.awaitEnd("repeat the flag") // The forced start has not finished.
			a.force()
			a.servesAll()
			if former, err := stateIn(filepath.Join(a.disk, cluster.FormerFolder)); err != nil || former.View().Revision() != 2 {
				t.Errorf("%s: the former data lack the write: %v", volume, err)
			}
		})
	}
}

// A force that fails for lack of space changes nothing. The next start without the flag is in the old cluster.
func TestFailedForceIsCanceled(t *testing.T) {
	t.Parallel()
	for _, volume := range []string{cluster.LogFolder, cluster.SnapshotFolder} {
		simulate(t, func(t *testing.T) {
			s := newSite(t, "serve", 2)
			a := s.machines[0]
			s.serve(s.machines...)
			a.write()
			s.down(s.machines...)
			before := filesIn(t, a.disk)
			full := fullFS{fixedFS{vfs.OS(), filepath.Join(a.disk, volume)}, cluster.FormerFolder}
			err := prepareOn(t, full, a.config("OKAPI_FORCE_NEW_CLUSTER=true"), a.network)
			if !vfs.IsNoSpace(err) || !maps.Equal(before, filesIn(t, a.disk)) {
				t.Fatalf("%s is a volume: %v, and the directory has %q", volume, err, entries(t, a.disk))
			}
			s.serve(s.machines...)
			a.servesAll()
		})
	}
}

// A removal that is only in the log leaves two voters. So the flag has something to do.
func TestForceAfterUncommittedRemoval(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newSite(t, "serve", 2)
		a, b := s.machines[0], s.machines[1]
		s.serve(a, b)
		a.lead()
		a.write()
		s.down(b)
		conn := dialEtcd(t, a.client)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, err := pb.NewClusterClient(conn).MemberRemove(ctx, &pb.MemberRemoveRequest{ID: begun(t, b.folder()).MemberID}); err == nil {
			t.Fatal("one of two voters has committed a removal")
		}
		must(t, conn.Close())
		s.down(a)
		if m, err := stateIn(a.folder()); err != nil || len(m.View().Members().Members) != 1 {
			t.Fatalf("the log lacks the removal: %v", err)
		}
		a.force()
		a.servesAll()
		forced := begun(t, a.folder())
		s.down(a)
		a.up() // The flag counts again after a start without it.
		a.servesAll()
		s.down(a)
		a.force()
		a.servesAll()
		if now := begun(t, a.folder()); now.ClusterID != forced.ClusterID {
			t.Errorf("the only member has become another cluster: %x, then %x", forced.ClusterID, now.ClusterID)
		}
	})
}
