package server

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// killedFS copies a folder before each rename. A process that is killed at that moment leaves the same.
type killedFS struct {
	vfs.FS
	t              *testing.T
	folder, copies string
	renamed        []string // the new names
}

func (k *killedFS) Rename(from, to string) error {
	k.keep()
	k.renamed = append(k.renamed, filepath.Base(to))
	return k.FS.Rename(from, to)
}

func (k *killedFS) keep() {
	if err := os.CopyFS(k.copy(len(k.renamed)), os.DirFS(k.folder)); err != nil {
		k.t.Fatal(err)
	}
}

func (k *killedFS) copy(i int) string { return filepath.Join(k.copies, strconv.Itoa(i)) }

// A member may be killed while it takes over the data of an etcd, or leaves the other members. At its next start it has
// all data. It records durably, before it replaces its data, what it has taken over from the etcd.
func TestReplacingKilled(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T) {
		address := freeAddress(t)
		dir, flags := ofEtcd(t, address)
		killed := renewed(t, dir, flags)
		if killed.renamed[0] != filepath.Base(takenMark) {
			t.Errorf("these files were made, in this order: %q; want %s first", killed.renamed, takenMark)
		}
		for i := range len(killed.renamed) + 1 {
			runMember(t, address, append(slices.Clone(flags), "data-dir="+killed.copy(i)), func(conn *grpc.ClientConn) {
				got, err := pb.NewKVClient(conn).Range(asAnn(t, conn), &pb.RangeRequest{Key: []byte("a")})
				if err != nil || len(got.GetKvs()) != 1 || string(got.GetKvs()[0].GetValue()) != "2" {
					t.Errorf("killed after %q: a is %v, %v", killed.renamed[:i], got, err)
				}
			})
		}
		flags = append(threeOf(t, address), "force-new-cluster=true")
		killed = renewed(t, load(t, flags...).DataDir, flags)
		for i := range len(killed.renamed) + 1 {
			runMember(t, address, append(slices.Clone(flags), "data-dir="+killed.copy(i)), func(conn *grpc.ClientConn) {
				got, err := pb.NewKVClient(conn).Range(t.Context(), &pb.RangeRequest{Key: []byte("a")})
				if names := membership(t.Context(), t, conn); err != nil || got.GetCount() != 1 || len(names) != 1 {
					t.Errorf("killed after %q: a is %v, %v; the members are %q", killed.renamed[:i], got, err, names)
				}
			})
		}
	})
}

// renewed makes a member replace its data, and returns what it would have left at each moment.
func renewed(t *testing.T, dir string, flags []string) *killedFS {
	t.Helper()
	killed := &killedFS{FS: vfs.OS(), t: t, folder: dir, copies: t.TempDir()}
	cfg := load(t, flags...)
	must(t, prepareOn(t, killed, cfg, networkOf(t)))
	killed.keep()
	return killed
}
