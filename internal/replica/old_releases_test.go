package replica

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// legacy is a data directory that a former okapi wrote: that of the first of three members that were started as
// processes with --snapshot-bytes 1MiB, used by etcd's Go client and by go-zookeeper, and killed. Beside its archive
// there is what describe said of its state in the commit that wrote it, and the digests are those that the commit came
// to.
//
// None of it is ever written again, because members must always start from such directories.
type legacy struct {
	name     string // of the files in testdata
	level    uint64 // the feature level
	identity wal.Identity
	boot     uint64 // index of its newest snapshot; the log has all entries from 2 on
	// digests are those of the state after the entry of the newest snapshot and after the last one.
	digests map[uint64]uint64
}

func legacies() []legacy {
	return []legacy{
		{ // of commit 4061f97; the first snapshot is of format 3, the second of format 4
			name: "level-2", level: 2, identity: wal.Identity{ClusterID: 0xe927c382c83a41b0, MemberID: 0xc78936eb48c49421},
			boot: 0x39, digests: map[uint64]uint64{0x39: 0x6e33533ad2ca6877, 65: 0x557379ea4781a72e},
		},
		{ // of commit b7a9a5e; the second snapshot is of format 5
			name: "level-4", level: 4, identity: wal.Identity{ClusterID: 0x90aa9d6a43f8e3c5, MemberID: 0x26df164a57906931},
			boot: 0x2f, digests: map[uint64]uint64{0x2f: 0xa4c8308dbc38cb16, 51: 0x6f79deda1bfc7a24},
		},
		{ // of commit 9b64e63; the second snapshot is of format 6
			name: "level-5", level: 5, identity: wal.Identity{ClusterID: 0x87160c0ca7509b64, MemberID: 0x3d5b4861a3d25ebc},
			boot: 0x24, digests: map[uint64]uint64{0x24: 0x3a01c52dcd81203d, 38: 0x2cdbcd811c059a66},
		},
		{ // of commit f7c5af4; the second snapshot is of format 7
			name: "level-6", level: 6, identity: wal.Identity{ClusterID: 0xefadb8e9c8d237e7, MemberID: 0x141a8b749a77fe65},
			boot: 0x24, digests: map[uint64]uint64{0x24: 0xe63da4cf3f5c0ecf, 44: 0xc4f96a86bec9849f},
		},
		{ // of commit 791f117; the second snapshot is of format 8
			name: "level-7", level: 7, identity: wal.Identity{ClusterID: 0x5050ee90a90efb96, MemberID: 0x3a28a4c34f43f62f},
			boot: 0x14a, digests: map[uint64]uint64{0x14a: 0xd3224c6bab763945, 332: 0x91cfbe3cc44ca504},
		},
		{ // of commit c3ce8ab; the second snapshot is of format 9
			name: "level-8", level: 8, identity: wal.Identity{ClusterID: 0x73e95e175afaa148, MemberID: 0x93b9a450ef792039},
			boot: 0x125, digests: map[uint64]uint64{0x125: 0x2ed75de014ef939b, 331: 0xedced9ac3091e1f0},
		},
		{ // of commit f9c60a2; the second snapshot has the cluster id
			name: "level-9", level: 9, identity: wal.Identity{ClusterID: 0x450508078e004a18, MemberID: 0x691fff7fba752f0d},
			boot: 0x14a, digests: map[uint64]uint64{0x14a: 0xf3bd65fb3e671d36, 332: 0xa7653a9e542dff30},
		},
		{ // of commit 6d44774, written by okapi's commands after a cutover from an etcd; format 10
			name: "level-10", level: 10, identity: wal.Identity{ClusterID: 0x54fc633fabc8650a, MemberID: 0xb88f3686498e4b97},
			boot: 0x2b, digests: map[uint64]uint64{0x2b: 0xc663afae76e49d7f, 45: 0xa38ae4863e9208a8},
		},
		{ // of commit ef1d5a5; format 11
			name: "level-11", level: 11, identity: wal.Identity{ClusterID: 0x8f158ab80ba84632, MemberID: 0xf772eba1d5a6094c},
			boot: 0x149, digests: map[uint64]uint64{0x149: 0xf8dfd37ef01d0217, 331: 0x1da48d2ae3640415},
		},
		{ // of commit 4af8119; format 11
			name: "level-12", level: 12, identity: wal.Identity{ClusterID: 0x45d87d6950ff4e32, MemberID: 0xf62d3c40c942d5b5},
			boot: 0x14a, digests: map[uint64]uint64{0x14a: 0xca60ec374bd2d58, 332: 0xf13430d8854482e1},
		},
		{ // of commit 5988bd6; format 11
			name: "level-13", level: 13, identity: wal.Identity{ClusterID: 0x6fff01da0d98fc3a, MemberID: 0xb02d42b012839734},
			boot: 0x14a, digests: map[uint64]uint64{0x14a: 0x55e4ae4178775edc, 332: 0x67dd9883eeff12a5},
		},
		{ // of commit 24ddef2; format 11
			name: "level-14", level: 14, identity: wal.Identity{ClusterID: 0x74fe518040143cb0, MemberID: 0x15264f63fcca29dd},
			boot: 0x14a, digests: map[uint64]uint64{0x14a: 0x92a874fd223d9289, 332: 0x9077c12802b73143},
		},
		{ // of commit ff1c3a8; format 12
			name: "level-15", level: 15, identity: wal.Identity{ClusterID: 0xa327891c3fcc4dd9, MemberID: 0xbfad3debd4d67ce},
			boot: 0x14a, digests: map[uint64]uint64{0x14a: 0xeb515f71a0eaadaa, 332: 0x4af943ebdf179cb2},
		},
		{ // of commit d43fb87; format 12
			name: "level-16", level: 16, identity: wal.Identity{ClusterID: 0x67f42e0f1d0f75ae, MemberID: 0xf0567675719b364f},
			boot: 0x14a, digests: map[uint64]uint64{0x14a: 0x22732a3e7f50c3ea, 332: 0xc60fc714ebe3309f},
		},
	}
}

// TestPastOpens: a member starts from the directory, and has all that was in it.
func TestPastOpens(t *testing.T) {
	for _, p := range legacies() {
		t.Run(p.name, func(t *testing.T) {
			d, err := OpenDisk(DiskOptions{FS: unpack(t, "testdata/"+p.name+".tar.gz"), Dir: "data", Identity: p.identity, Feature: p.level, Seed: 1})
			if err != nil {
				t.Fatal(err)
			}
			defer d.Log.Close()
			if d.Boot.SnapshotIndex != p.boot {
				t.Errorf("it starts from the snapshot of entry %d, want %d", d.Boot.SnapshotIndex, p.boot)
			}
			p.checkDigest(t, d.Machine)
			m, err := d.Replay()
			if err != nil {
				t.Fatal(err)
			}
			p.checkDigest(t, m)
			want, err := os.ReadFile("testdata/" + p.name + ".txt")
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(string(want), describe(m.View())); diff != "" {
				t.Errorf("the state differs (-then +now):\n%s", diff)
			}
		})
	}
}

// TestPastReplays: the whole log, from the first entry on, leads to the states that it led to when it was written.
func TestPastReplays(t *testing.T) {
	for _, p := range legacies() {
		t.Run(p.name, func(t *testing.T) {
			fs := unpack(t, "testdata/"+p.name+".tar.gz")
			m, conf, err := apply.ReadSnapshot(fs, snapshot.Name("data/snap", bootIndex, bootTerm), 1)
			if err != nil {
				t.Fatal(err)
			}
			log, _, err := wal.Open(fs, "data/wal", p.identity, wal.Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer log.Close()
			_, last := log.Bounds()
			entries, err := log.Entries(bootIndex+1, last+1, 1<<30)
			if err != nil {
				t.Fatal(err)
			}
			a := apply.NewApplier(0, p.level, apply.NewStore(m, conf, 1), apply.NewWaiters(0))
			checked := 0
			for i, e := range entries {
				if _, err := a.Apply(&consensus.Apply{Entries: entries[i : i+1]}); err != nil {
					t.Fatal(err)
				}
				if _, known := p.digests[e.GetIndex()]; known {
					p.checkDigest(t, m)
					checked++
				}
			}
			if checked != len(p.digests) {
				t.Errorf("%d states compared, want %d", checked, len(p.digests))
			}
		})
	}
}

// checkDigest compares the digest of a machine with the one that was noted for its last entry.
func (p *legacy) checkDigest(t *testing.T, m *state.Machine) {
	t.Helper()
	index, _ := m.Index()
	if want, known := p.digests[index]; !known || m.Digest() != want {
		t.Errorf("entry %d: digest %#x, want %#x", index, m.Digest(), want)
	}
}

// unpack reads an archive into a disk of its own.
func unpack(t *testing.T, name string) *vfs.Mem {
	t.Helper()
	packed, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	unzip, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	fs := vfs.NewMem(1)
	for files := tar.NewReader(unzip); ; {
		h, err := files.Next()
		if err == io.EOF {
			return fs
		}
		if err == nil && h.Typeflag == tar.TypeDir {
			err = errors.Join(fs.MkdirAll(path.Clean(h.Name)), fs.SyncDir(path.Dir(path.Clean(h.Name))))
		} else if err == nil {
			var data []byte
			data, err = io.ReadAll(files)
			err = errors.Join(err, fs.WriteFile(h.Name, data))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// describe tells all that a view shows, a line for each thing.
func describe(v state.View) string {
	var b strings.Builder
	say := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	index, term := v.Index()
	say("entry %d of term %d, level %d, revision %d, zxid %#x, seq %d, time %d, compacted %d", index, term, v.Level(), v.Revision(), v.Zxid(), v.Seq(), v.Time(), v.CompactRevision())
	settings, bootstrapped := v.Settings()
	say("settings %+v %v", settings, bootstrapped)
	say("sizes %+v", v.Sizes())
	for _, tree := range []bool{false, true} {
		log := v.Log(tree)
		log.Each(max(log.Floor(), 1), func(c *state.Change) bool {
			kv := c.KeyValue()
			if len(kv.Value) > 100 {
				kv.Value = fmt.Appendf(nil, "%d bytes", len(kv.Value))
			}
			say("change %q: deleted %v, create %d, mod %d, version %d, lease %d, value %q", c.Key, c.Deleted, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease, kv.Value)
			return true
		})
	}
	describeNode(v, "/", say)
	for _, l := range v.Leases() {
		say("lease {ID:%d TTL:%d TTLMS:%d Generation:%d Session:%v} with %q", l.ID, l.TTL, l.TTLMS, l.Generation, l.Session, v.LeaseKeys(l.ID))
		if s, ok := v.Session(l.ID); ok {
			say("session %+v", s)
		}
	}
	for _, r := range v.Reapable(1<<60, 100) {
		say("mortal %+v", r)
	}
	say("alarms %v", v.Alarms())
	ms := v.Members()
	for _, m := range ms.Members {
		say("member %s", strings.Replace(fmt.Sprintf("%+v", m), " Elections:0", "", 1)) // which level 7 brought
	}
	say("removed %v", ms.Removed)
	users := v.Auth()
	say("auth %v at %d with %x", users.Enabled, users.Revision, users.TokenKey)
	for _, u := range users.Users {
		say("user %+v", u)
	}
	for _, r := range users.Roles {
		say("role %s %+v", r.Name, r.Permissions)
	}
	return b.String()
}

// describeNode tells of a znode and of all below it.
func describeNode(v state.View, name string, say func(string, ...any)) {
	all := &command.Caller{Protocol: command.Internal}
	data, stat, _ := v.Data(all, name)
	acl, _, _ := v.ACL(all, name)
	say("znode %s %q %+v %+v", name, data, stat, acl)
	children, _, _ := v.Children(all, name)
	for _, child := range children {
		describeNode(v, path.Join(name, child), say)
	}
}
