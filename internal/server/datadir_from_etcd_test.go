package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// ofEtcd returns a copy of the data directory of a real etcd, and the flags for starting in its place.
func ofEtcd(t *testing.T, address string) (dir string, flags []string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../interop/etcdfile/testdata/stopped")); err != nil {
		t.Fatal(err)
	}
	return dir, []string{"data-dir=" + dir, "name=n1", "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t)}
}

// asAnn logs in as a user of that etcd.
func asAnn(t *testing.T, conn *grpc.ClientConn) context.Context {
	t.Helper()
	ann, err := pb.NewAuthClient(conn).Authenticate(t.Context(), &pb.AuthenticateRequest{Name: "ann", Password: "pw"})
	if err != nil {
		t.Fatal(err)
	}
	return metadata.AppendToOutgoingContext(t.Context(), "token", ann.GetToken())
}

// wantRefused starts a member that must not serve, and checks the error.
func wantRefused(t *testing.T, want string, flags ...string) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), waittest.Deadline) // A member that is not refused serves until then.
	defer stop()
	if err := RunOn(ctx, networkOf(t), load(t, flags...), slog.New(slog.DiscardHandler), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("it ended with %v, want %q", err, want)
	}
}

// A member takes over the data of the etcd in its data directory, with its users, and continues with data of its own.
func TestTakeOver(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	dir, flags := ofEtcd(t, address)
	logs := t.TempDir()
	flags = append(flags, "wal-dir="+logs)
	database, err := os.ReadFile(etcdfile.Database(dir))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ want, put string }{{"2", "3"}, {"3", "4"}} {
		runMember(t, address, flags, func(conn *grpc.ClientConn) {
			ctx := asAnn(t, conn)
			got, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("a")})
			if err != nil || len(got.GetKvs()) != 1 || string(got.GetKvs()[0].GetValue()) != c.want {
				t.Errorf("a is %v, %v; want %s", got, err, c.want)
			}
			if _, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("a"), Value: []byte(c.put)}); err != nil {
				t.Error(err)
			}
			if names := membership(ctx, t, conn); !slices.Equal(names, []string{"n1"}) {
				t.Errorf("the members are %q", names)
			}
		})
	}
	if now, err := os.ReadFile(etcdfile.Database(dir)); !slices.Equal(now, database) {
		t.Errorf("the database of the etcd has changed: %v", err)
	}

	// The etcd was started again. For okapi, it now has more entries than were taken over.
	if err := os.WriteFile(filepath.Join(dir, takenMark), fmt.Appendln(nil, 12, etcdfile.MetaChecksum(dir)), 0o600); err != nil {
		t.Fatal(err)
	}
	wantRefused(t, "to use those of the etcd, leave its files and move "+filepath.Join(dir, config.FolderInMember)+", "+filepath.Join(logs, "okapi")+" to another place", flags...)
	if err := errors.Join(os.RemoveAll(filepath.Join(dir, "member", "snap")), os.RemoveAll(filepath.Join(dir, "member", "wal"))); err != nil {
		t.Fatal(err)
	}
	runMember(t, address, flags, func(*grpc.ClientConn) {})
}

// Data that cannot be taken over completely are refused, and the directory stays as it was. A member that has lost its
// identity does not go back to the data of the etcd.
func TestTakeOverRefused(t *testing.T) {
	t.Parallel()
	dir, flags := ofEtcd(t, freeAddress(t))
	older, err := os.ReadFile("../interop/etcdfile/testdata/older.db")
	if err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(etcdfile.Database(dir))
	if err != nil {
		t.Fatal(err)
	}
	logs := filepath.Join(dir, "member", "wal")
	write := func(content []byte) {
		if err := os.WriteFile(etcdfile.Database(dir), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(older)
	wantRefused(t, "stop it with SIGTERM; or save a snapshot with etcdctl", flags...)
	write(slices.Concat(whole[:8192], make([]byte, len(whole)-8192)))
	wantRefused(t, "the file is damaged", flags...)
	write(whole)
	if err := os.Rename(logs, logs+".moved"); err != nil {
		t.Fatal(err)
	}
	wantRefused(t, "name the directory where it is with --wal-dir", flags...)
	if found, _ := boot.Check(load(t, flags...)); !strings.Contains(fmt.Sprint(found), "there is no log of etcd") {
		t.Errorf("the check of a start finds %v", found)
	}
	if have := append(entries(t, dir), entries(t, filepath.Join(dir, "member"))...); !slices.Equal(have, []string{"member", "snap", "wal.moved"}) {
		t.Errorf("refused starts have left %q", have)
	}
	if err := os.Rename(logs+".moved", logs); err != nil {
		t.Fatal(err)
	}
	wantRefused(t, "the etcd whose data are in "+dir+" was alone, but --initial-cluster names 2",
		append(flags, "initial-advertise-peer-urls=http://127.0.0.1:2380", "initial-cluster=n1=http://127.0.0.1:2380,n2=http://127.0.0.2:2380")...)
	for _, name := range []string{cluster.IdentityFile, "okapi.founding"} {
		must(t, os.Remove(filepath.Join(dir, config.FolderInMember, name)))
	}
	wantRefused(t, "has lost its okapi.identity", flags...)
}

// With --force-new-cluster and the data of an etcd, a member leaves the other members of that etcd cluster.
func TestTakeOverAlone(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	_, flags := ofEtcd(t, address)
	several := []string{"force-new-cluster=true", "initial-advertise-peer-urls=http://127.0.0.1:2380", "initial-cluster=n1=http://127.0.0.1:2380,n2=http://127.0.0.2:2380"}
	runMember(t, address, append(flags, several...), func(conn *grpc.ClientConn) {
		if names := membership(asAnn(t, conn), t, conn); !slices.Equal(names, []string{"n1"}) {
			t.Errorf("the members are %q", names)
		}
	})
}

// A new volume for the log has lost+found, which does not prevent a takeover.
func TestTakeOverBesideVolume(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		a := newSite(t, "etcd", 1).machines[0]
		a.takeOver(snapshotOf(t, "key"))
		must(t, os.MkdirAll(filepath.Join(a.folder(), cluster.LogFolder, "lost+found"), 0o700))
		a.site.acknowledged = []string{"key"}
		a.up()
		a.servesAll()
	})
}
