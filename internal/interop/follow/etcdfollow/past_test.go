package etcdfollow

import (
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// written returns a member with one revision for each text: a key and its value, or a key that is deleted.
func written(texts ...string) *followtest.Member {
	a := followtest.NewMember()
	for _, text := range texts {
		if len(text) == 1 {
			a.Must(&command.DeleteRange{Key: text})
		} else {
			a.Must(&command.Put{Key: text[:1], Value: []byte(text[1:])})
		}
	}
	return a
}

// copied returns a member that follows an etcd with the keys of another member.
func copied(from *followtest.Member) *followtest.Member {
	a, versions, revision := followtest.NewMember(), []command.KeyVersion{}, int64(0)
	from.Read(func(v state.View) {
		revision = v.Revision()
		v.Log(false).Each(1, func(c *state.Change) bool {
			kv := c.KeyValue()
			versions = append(versions, command.KeyVersion{
				Key: c.Key, Value: kv.Value, Deleted: c.Deleted, Revision: c.Revision, Created: kv.CreateRevision, Version: kv.Version,
			})
			return true
		})
	})
	a.Must(&command.FollowEtcd{Phase: command.Copying, Term: 1, Cluster: 77})
	a.Must(&command.ReplayKeys{Revision: revision, Term: 1, Versions: versions})
	a.Must(&command.FollowEtcd{Phase: command.Following, Term: 1, Cluster: 77})
	return a
}

// snapshot writes a snapshot as an etcd sends it, and returns its name.
func snapshot(t *testing.T, a *followtest.Member) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "snapshot.db")
	var content *etcdfile.Content
	a.Read(func(v state.View) { content = etcdfile.Collect(v) })
	from, err := content.Write(t.Context(), etcdfile.Place{Folder: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	to, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	sum := sha256.New()
	if _, err = from.WriteTo(io.MultiWriter(to, sum)); err == nil {
		_, err = to.Write(sum.Sum(nil))
	}
	if err != nil {
		t.Fatal(err)
	}
	return name
}

// checkSnapshot returns the verdict of a term's leader about a snapshot.
func checkSnapshot(t *testing.T, here, there *followtest.Member, term uint64) error {
	t.Helper()
	f := New(Options{Member: here, Records: follow.NewRecords(here, command.SourceEtcd, 1, follow.Flags{})})
	w := &writer{f: f, position: here.Published().Revision, term: term}
	return etcdfile.ReadKeys(snapshot(t, there), func(k etcdfile.Keys) error { return w.checkPast(follow.InTerm(t.Context(), term), k) })
}

// TestRestoredEtcd: okapi does not follow an etcd that was restored from a backup, even if that has a higher revision
// by then.
func TestRestoredEtcd(t *testing.T) {
	for _, c := range []struct {
		what        string
		here, there []string
		want        error
	}{
		{"nothing new", []string{"a1", "b1", "a2"}, []string{"a1", "b1", "a2"}, nil},
		{"it goes on", []string{"a1", "b1", "a"}, []string{"a1", "b1", "a", "b", "a1", "c1"}, nil},
		{"it lacks changes", []string{"a1", "b1", "a2"}, []string{"a1", "b1"}, errOtherEtcd},
		{"it has another change at a revision", []string{"a1", "b1", "a2"}, []string{"a1", "b1", "c1", "c2", "c3"}, errOtherEtcd},
		{"it has another value at a revision", []string{"a1", "b1", "a2"}, []string{"a1", "b1", "a3", "c2", "c3"}, errOtherEtcd},
		{"it lacks a deletion", []string{"a1", "b1", "a"}, []string{"a1", "b1", "b2", "c2", "c3"}, errOtherEtcd},
	} {
		here, there := copied(written(c.here...)), written(c.there...)
		f := New(Options{Member: here, Records: follow.NewRecords(here, command.SourceEtcd, 1, follow.Flags{})})
		source, revision, err := connectEtcd(t.Context(), &Servers{URLs: []string{(&playedEtcd{keys: there}).serve(t)}})
		if err != nil {
			t.Fatal(err)
		}
		defer source.close()
		var now state.FollowedEtcd
		here.Read(func(v state.View) { now = v.FollowedEtcd() })
		if err := f.checkPast(t.Context(), source, revision, &now); !errors.Is(err, c.want) {
			t.Errorf("%s: the answers say %v, want %v", c.what, err, c.want)
		}
		if err := checkSnapshot(t, here, there, 1); !errors.Is(err, c.want) {
			t.Errorf("%s: the snapshot says %v, want %v", c.what, err, c.want)
		}
	}
}

// TestCompactedEtcd: the create revision of a key shows another history even after a compaction. A former leader gives
// no verdict, because the copy may be newer than its snapshot.
func TestCompactedEtcd(t *testing.T) {
	for _, c := range []struct {
		what  string
		there []string
		term  uint64
		want  error
	}{
		{"it goes on", []string{"a1", "b1", "a", "b2"}, 1, nil},
		{"it has another old key", []string{"c1", "b1", "c2", "b2"}, 1, errOtherEtcd},
		{"it has created a key at another revision", []string{"b1", "b2", "b3", "b4"}, 1, errOtherEtcd},
		{"another member leads", []string{"b1", "b2", "b3", "b4"}, 0, follow.ErrNotLeading},
	} {
		here, there := copied(written("a1", "b1")), written(c.there...)
		there.Must(&command.Compact{Revision: 5})
		if err := checkSnapshot(t, here, there, c.term); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.what, err, c.want)
		}
	}
}

// An empty cluster does not copy an etcd that another one has replaced. It may still rescue the keys of a damaged etcd.
func TestFirstCopyOfFencedEtcd(t *testing.T) {
	const fence, etcdMember = 0x6f6b000000100001, 0x8e9e05c52164694d
	for _, c := range []struct {
		what  string
		here  *followtest.Member
		alarm uint64
		want  error
	}{
		{"replaced", followtest.NewMember(), fence, errFenced},
		{"damaged", followtest.NewMember(), etcdMember, nil},
		{"replaced after the copy", copied(written("a1")), fence, nil},
	} {
		etcd := playedEtcd{keys: written("a1"), alarms: []*pb.AlarmMember{{MemberID: c.alarm, Alarm: pb.AlarmType_CORRUPT}}}
		source, revision, err := connectEtcd(t.Context(), &Servers{URLs: []string{etcd.serve(t)}})
		if err != nil {
			t.Fatal(err)
		}
		defer source.close()
		f := New(Options{Member: c.here, Records: follow.NewRecords(c.here, command.SourceEtcd, 1, follow.Flags{})})
		if err := f.checkPast(t.Context(), source, revision, f.o.followed()); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.what, err, c.want)
		}
	}
}
