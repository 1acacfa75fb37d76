package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// likeEtcd returns flags for a member in the place of an etcd, without data.
func likeEtcd(t *testing.T, address string) (dir string, flags []string) {
	t.Helper()
	dir = t.TempDir()
	must(t, os.MkdirAll(filepath.Join(dir, config.FolderInMember), 0o700))
	return dir, []string{"data-dir=" + dir, "name=n1", "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t)}
}

// wantValue starts a member, checks the value of the key a, and writes another one if there is one.
func wantValue(t *testing.T, address string, flags []string, want, next string) {
	t.Helper()
	runMember(t, address, flags, func(conn *grpc.ClientConn) {
		kv := pb.NewKVClient(conn)
		got, err := kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("a")})
		value := ""
		if len(got.GetKvs()) > 0 {
			value = string(got.GetKvs()[0].GetValue())
		}
		if err != nil || value != want {
			t.Errorf("a is %q, %v; want %q", value, err, want)
		}
		if next == "" {
			return
		}
		if _, err := kv.Put(t.Context(), &pb.PutRequest{Key: []byte("a"), Value: []byte(next)}); err != nil {
			t.Error(err)
		}
	})
}

// TestMemberIsTheData: without the folder member, a member is empty. With it, it has its data, in any directory.
func TestMemberIsTheData(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	dir, flags := likeEtcd(t, address)
	folder, copied := filepath.Join(dir, "member"), t.TempDir()
	wantValue(t, address, flags, "", "first")
	must(t, os.Rename(folder, filepath.Join(copied, "member")))
	wantValue(t, address, flags, "", "second")
	wantValue(t, address, append(flags, "data-dir="+copied), "first", "")
}

// TestRestoredBesideOwnData: an operator replaces member/snap and member/wal by restored ones. The member serves these,
// and keeps what it had. It refuses the files of an etcd that has run, because either version may be wanted.
func TestRestoredBesideOwnData(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	dir, flags := likeEtcd(t, address)
	wantValue(t, address, flags, "", "own")
	restore := func(from string) {
		for _, folder := range []string{"member/snap", "member/wal"} {
			must(t, os.RemoveAll(filepath.Join(dir, folder)), os.CopyFS(filepath.Join(dir, folder), os.DirFS(filepath.Join("../interop/etcdfile/testdata", from, folder))))
		}
	}
	restore("stopped")
	wantRefused(t, "so there are two versions of the data", flags...)
	restore("restored")
	wantValue(t, address, flags, "restored", "later")
	wantValue(t, address, flags, "later", "")
	folder, former := filepath.Join(dir, config.FolderInMember), filepath.Join(t.TempDir(), "former")
	must(t, os.Rename(filepath.Join(folder, cluster.FormerFolder), former))
	must(t, os.RemoveAll(filepath.Join(dir, "member", "snap")), os.RemoveAll(folder), os.Rename(former, folder))
	wantValue(t, address, flags, "own", "")

	// Only the database was copied. etcd serves it too.
	restore("restored")
	must(t, os.RemoveAll(filepath.Join(dir, "member", "wal")))
	wantValue(t, address, flags, "restored", "later")
	wantValue(t, address, flags, "later", "")
}

// fullFS is a file system without space for files whose path has a text.
type fullFS struct {
	vfs.FS
	in string
}

func (f fullFS) Create(name string) (vfs.File, error) {
	if strings.Contains(name, f.in) {
		return nil, syscall.ENOSPC
	}
	return f.FS.Create(name)
}

// TestDiskIsFullForRestored: the disk has no space for restored data. The member keeps its own, also if an operator
// then removes the restored files. With more space, it serves the restored data.
func TestDiskIsFullForRestored(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	dir, flags := likeEtcd(t, address)
	wantValue(t, address, flags, "", "own")
	for _, want := range []string{"own", "restored"} {
		must(t, os.CopyFS(filepath.Join(dir, "member"), os.DirFS("../interop/etcdfile/testdata/restored/member")))
		if err := prepareOn(t, fullFS{vfs.OS(), "okapi.next"}, load(t, flags...), listen.Network{}); !vfs.IsNoSpace(err) {
			t.Errorf("without space: %v", err)
		}
		if want == "own" {
			must(t, os.RemoveAll(filepath.Join(dir, "member/snap")), os.RemoveAll(filepath.Join(dir, "member/wal")))
		}
		wantValue(t, address, flags, want, "")
	}
}

// earlier returns a data directory of an earlier release, which is to be used in the place of an etcd. Its log is
// behind a link.
func earlier(t *testing.T, address string) (dir string, flags []string) {
	t.Helper()
	dir, flags = likeEtcd(t, address)
	must(t, os.RemoveAll(filepath.Join(dir, "member")))
	wantValue(t, address, flags, "", "kept")
	must(t, os.MkdirAll(filepath.Join(dir, config.FolderInMember), 0o700))
	return dir, flags
}

// TestNothingBesideMember: a new server has only the folder member. So "etcdutl snapshot restore" and "kubeadm join"
// accept the directory when that is moved away.
func TestNothingBesideMember(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	dir, flags := likeEtcd(t, address)
	wantValue(t, address, flags, "", "kept")
	if got := entries(t, dir); !slices.Equal(got, []string{"member"}) {
		t.Errorf("beside the folder member are %q", got)
	}
}

// TestEarlierLayout: the data of an earlier release move into the folder member. If the process is killed, the next
// start goes on. The earlier release finds the data by links, and what it writes is not lost.
func TestEarlierLayout(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	dir, flags := earlier(t, address)
	must(t, os.Rename(filepath.Join(dir, "wal"), filepath.Join(dir, "..", "log")), os.Symlink("../log", filepath.Join(dir, "wal")))
	killed := &killedFS{FS: vfs.OS(), t: t, folder: dir, copies: t.TempDir()}
	must(t, os.MkdirAll(filepath.Join(dir, "archive"), 0o700))
	defer func() { must(t, os.Remove(filepath.Join(dir, "archive"))) }() // It may be the operator's, and stays.
	must(t, prepareOn(t, killed, load(t, flags...), listen.Network{}))
	killed.keep()
	if len(killed.renamed) < 5 {
		t.Fatalf("only these files have moved: %q", killed.renamed)
	}
	for i := range len(killed.renamed) + 1 {
		again := load(t, append(flags, "data-dir="+killed.copy(i))...)
		must(t, prepareOn(t, vfs.OS(), again, listen.Network{}))
		machine, err := stateIn(config.DataFolder(&again))
		if err != nil || machine.View().Revision() != 2 {
			t.Errorf("killed after %q: %v", killed.renamed[:i], err)
		}
	}
	wantValue(t, address, flags, "kept", "")

	starts := filepath.Join(dir, "okapi.starts")
	content, err := os.ReadFile(starts)
	must(t, err, os.Remove(starts), os.WriteFile(starts, content, 0o600), os.WriteFile(filepath.Join(dir, config.FolderInMember, "okapi.starts"), nil, 0o600))
	wantValue(t, address, flags, "kept", "")
	for _, name := range [...]string{cluster.IdentityFile, "okapi.lock", "okapi.starts", "okapi.peers", "okapi.founders", cluster.LogFolder, cluster.SnapshotFolder} {
		if target, err := os.Readlink(filepath.Join(dir, name)); err != nil || target != filepath.Join(config.FolderInMember, name) {
			t.Errorf("%s leads to %q, %v", name, target, err)
		}
	}
}

// fixedFS is a file system in which a folder is a volume, so that it cannot be renamed.
type fixedFS struct {
	vfs.FS
	volume string
}

func (f fixedFS) Rename(from, to string) error {
	if from == f.volume {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: syscall.EBUSY}
	}
	return f.FS.Rename(from, to)
}

// TestEarlierLayoutStays: if a part of the data cannot move, all of them stay where they are, and the member goes on.
func TestEarlierLayoutStays(t *testing.T) {
	t.Parallel()
	dir, flags := earlier(t, freeAddress(t))
	for _, volume := range []string{"wal", "snap"} {
		m, err := boot.Start(t.Context(), optionsFor(fixedFS{vfs.OS(), filepath.Join(dir, volume)}, load(t, flags...), listen.Network{}))
		must(t, err)
		if machine, err := m.Disk.Replay(); err != nil || machine.View().Revision() != 2 || m.Directory.Path != dir {
			t.Errorf("with %s as a volume: the data are in %s, %v", volume, m.Directory.Path, err)
		}
		must(t, m.End(nil))
	}
}

// TestTwoLayouts: if there are data in both places, an operator has to choose.
func TestTwoLayouts(t *testing.T) {
	t.Parallel()
	dir, flags := earlier(t, freeAddress(t))
	content, err := os.ReadFile(filepath.Join(dir, cluster.IdentityFile))
	must(t, err, os.WriteFile(filepath.Join(dir, config.FolderInMember, cluster.IdentityFile), content, 0o600))
	wantRefused(t, "okapi has data in "+dir+" and in "+filepath.Join(dir, config.FolderInMember), flags...)
	if !slices.Contains(entries(t, dir), "wal") {
		t.Error("the data have moved")
	}
}

// TestPortInUseChangesNothing: a start that would move or replace data leaves all files as they were if it is refused
// for a port.
func TestPortInUseChangesNothing(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(address string) []string{
		"an earlier layout": func(address string) []string { _, flags := earlier(t, address); return flags },
		"data of an etcd":   func(address string) []string { _, flags := ofEtcd(t, address); return flags },
		"a forced cluster":  func(address string) []string { return append(threeOf(t, address), "force-new-cluster=true") },
	} {
		address := freeAddress(t)
		flags := prepare(address)
		dir, busy := load(t, flags...).DataDir, listenAt(t, address)
		before := filesIn(t, dir)
		wantRefused(t, "address already in use", flags...)
		if diff := cmp.Diff(before, filesIn(t, dir)); diff != "" {
			t.Errorf("%s: -before +after\n%s", name, diff)
		}
		must(t, busy.Close())
	}
}

// TestEarlierLayoutBesideEtcd: an earlier release has taken over the data of an etcd. Its data move only if its note
// proves that the etcd has not written since.
func TestEarlierLayoutBesideEtcd(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	dir, flags := earlier(t, address)
	must(t, os.CopyFS(dir, os.DirFS("../interop/etcdfile/testdata/stopped")))
	note := filepath.Join(dir, "okapi.taken")
	wantRefused(t, "cannot tell whether it has the latest data of the etcd", flags...)
	etcd, err := etcdfile.ReadDirectory(dir, "", 0)
	must(t, err)
	for _, taken := range []uint64{etcd.Applied - 1, etcd.Applied + 100} { // The etcd has written, or was restored.
		must(t, os.WriteFile(note, fmt.Appendln(nil, taken), 0o600))
		before := filesIn(t, dir)
		wantRefused(t, "so there are two versions of the data", flags...)
		if diff := cmp.Diff(before, filesIn(t, dir)); diff != "" {
			t.Errorf("-before +after\n%s", diff)
		}
	}
	must(t, os.WriteFile(note, fmt.Appendln(nil, etcd.Applied), 0o600))
	wantValue(t, address, flags, "kept", "")
}

// TestSwapBesideEtcd: a crash has interrupted the exchange of the data of this member, which were taken over from an
// etcd. The next start finishes it, and does not go back to the data of the etcd.
func TestSwapBesideEtcd(t *testing.T) {
	t.Parallel()
	dir, flags := ofEtcd(t, freeAddress(t))
	cfg := load(t, flags...)
	prepared := func() cluster.Identity {
		must(t, prepareOn(t, vfs.OS(), cfg, listen.Network{}))
		id, err := cluster.Directory{FS: vfs.OS(), Path: config.DataFolder(&cfg)}.Load()
		must(t, err)
		return id
	}
	first, folder := prepared(), config.DataFolder(&cfg)
	must(t, os.Rename(folder, folder+".next"))
	if again := prepared(); again != first {
		t.Errorf("it has the identity %+v, want %+v; the files are %q", again, first, entries(t, filepath.Join(dir, "member")))
	}
}

// TestPartOfMember: a member does not begin without data where an etcd or an earlier release has lost a part of its
// own.
func TestPartOfMember(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"member/wal/0000000000000000-0000000000000000.wal": "seems to be etcd's", "snap/0000000000000001-0000000000000001.snap": "has lost its okapi.identity",
		"wal/0000000000000001.wal": "has lost its okapi.identity", "wal/0000000000000000-0000000000000000.wal": "", "name": "",
	} {
		dir, flags := likeEtcd(t, freeAddress(t))
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700), os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600))
		if err := prepareOn(t, vfs.OS(), load(t, flags...), listen.Network{}); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}
