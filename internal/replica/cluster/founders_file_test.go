package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// restored returns a directory with restored data, whose cluster has the derived id 4.
func restored(t *testing.T) (Directory, Identity) {
	t.Helper()
	d, id := Directory{FS: vfs.NewMem(1), Path: "/data"}, Identity{Format: FormatNewest, ClusterID: 4, MemberID: 2, Directory: 3, MadeBy: "test"}
	if err := d.CreateWith(id, func() error { return d.SaveAcceptor(id.RestoredAcceptor()) }); err != nil {
		t.Fatal(err)
	}
	return d, id
}

// TestRestoredDirectoryIsPending: the cluster of restored data is to be founded until its members have agreed, and only
// at the first start.
func TestRestoredDirectoryIsPending(t *testing.T) {
	_, id := restored(t)
	other := id.RestoredAcceptor()
	other.Self.Directory++
	derived := id.RestoredAcceptor()
	derived.Derived++
	begun := id.RestoredAcceptor()
	begun.Agreed, begun.Value.Cluster = true, id.ClusterID
	learnt := begun
	learnt.Value.Cluster = 9 // The identity has yet to get this id.
	for _, c := range []struct {
		name     string
		kept     Acceptor
		finished bool
		want     bool
	}{
		{"restored", id.RestoredAcceptor(), false, true}, {"restored and started", id.RestoredAcceptor(), true, false}, {"agreed", learnt, false, true},
		{"begun", begun, false, false}, {"another directory", other, false, false}, {"other data", derived, false, false}, {"an older release", Acceptor{}, false, false},
	} {
		d, _ := restored(t)
		err := d.SaveAcceptor(c.kept)
		if c.finished {
			err = errors.Join(err, d.Finish())
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := d.IsPending(&id); got != c.want || err != nil {
			t.Errorf("%s: pending is %v, %v; want %v", c.name, got, err, c.want)
		}
	}
}

// TestAgreedClusterIsKept: after the agreement, the directory has the id of the new cluster, and the record of how it
// was founded. For a directory without this record, the derived id counts as the result.
func TestAgreedClusterIsKept(t *testing.T) {
	d, id := restored(t)
	self := FounderDirectory{Member: 2, Directory: 3}
	result := Acceptor{Derived: 4, Self: self, Promised: Ballot{1, 2}, Accepted: Ballot{1, 2}, Value: FoundingValue{Cluster: 9, Founders: []FounderDirectory{{1, 1}, self}}, Agreed: true}
	now, err := d.SetClusterID(id, result)
	if want := (Identity{Format: FormatNewest, ClusterID: 9, MemberID: 2, Directory: 3, MadeBy: "test"}); now != want || err != nil {
		t.Errorf("it is %+v, %v; want %+v", now, err, want)
	}
	if kept, err := d.Load(); kept != now || err != nil {
		t.Errorf("its file has %+v, %v; want %+v", kept, err, now)
	}
	for range 2 {
		if a, err := d.LoadAgreed(&now); err != nil || !cmp.Equal(a, result) {
			t.Errorf("the cluster was founded by %+v, %v; want %+v", a, err, result)
		}
		// A member that has begun does not begin again, but still knows how.
		if err := d.EndFounding(); err != nil {
			t.Fatal(err)
		}
		if a, err := d.LoadAcceptor(); err != nil || a.Self != (FounderDirectory{}) || a.Value.Cluster != 9 {
			t.Errorf("after it has begun, its record is %+v, %v", a, err)
		}
	}
	older := Acceptor{Derived: 4, Self: self, Value: FoundingValue{Cluster: 4}, Agreed: true}
	for name, kept := range map[string]Acceptor{"another cluster": result, "a cluster that was not founded": id.RestoredAcceptor()} {
		d, id := restored(t)
		if err := d.SaveAcceptor(kept); err != nil {
			t.Fatal(err)
		}
		if a, err := d.LoadAgreed(&id); err != nil || !cmp.Equal(a, older) {
			t.Errorf("with the record of %s, it was founded by %+v, %v; want %+v", name, a, err, older)
		}
	}
	plain, disk := made(t)
	if err := plain.EndFounding(); err != nil || slices.Contains(disk.Files(), "data/"+foundersFile) {
		t.Errorf("without a record, it gets one: %v", err)
	}
}

// TestFoundersFileDamaged: a record with the right checksum and wrong lines is reported with its name.
func TestFoundersFileDamaged(t *testing.T) {
	whole := []string{"derived 1", "member 2 directory 3", "promised 0 0", "accepted 0 0", "cluster 4 agreed true", "founder 2 directory 3"}
	for i := range whole {
		for name, lines := range map[string][]string{
			"spoilt": slices.Replace(slices.Clone(whole), i, i+1, "x"), "cut before": whole[:min(i, 4)],
		} {
			d, _ := made(t)
			if err := d.writeLines(foundersFile, foundersTitle, lines); err != nil {
				t.Fatal(err)
			}
			var corrupt *CorruptError
			if a, err := d.LoadAcceptor(); !errors.As(err, &corrupt) || corrupt.Path != "/data/"+foundersFile {
				t.Errorf("line %d is %s: %+v, %v", i+1, name, a, err)
			}
		}
	}
}
