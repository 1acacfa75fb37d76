package cluster

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

const segment, snap, part = "wal/0000000000000001.wal", "snap/0000000000000001-0000000000000001.snap", "archive/0000000000000002.log"

// fill returns a function that makes a data directory in which each part has this number.
func fill(number uint64) func(Directory) error {
	return func(d Directory) error {
		return d.CreateWith(Identity{ClusterID: 4, MemberID: 2, Directory: number, MadeBy: "test"}, func() error {
			return errors.Join(d.SaveOrigin(Origin{Revision: int64(number)}), d.saveStarts(Starts{number}, ""))
		})
	}
}

// used returns a directory with the number 1 that has run. Its log is a volume.
func used(t *testing.T) (Directory, *vfs.Mem) {
	t.Helper()
	d, disk := newDirectory()
	err := errors.Join(fill(1)(d), d.Finish())
	for _, name := range []string{segment, "wal/lost+found/1", snap, part} {
		name = path.Join(d.Path, name)
		err = errors.Join(err, vfs.MakeFolder(disk, path.Dir(name)), disk.WriteFile(name, nil))
	}
	if err != nil {
		t.Fatal(err)
	}
	return d, disk
}

// holds returns "old" for the data of used, "new" for those of fill(2), "none", or else what is there.
func holds(d Directory) string {
	id, err := d.Load()
	origin, _ := d.LoadOrigin()
	starts, _, _ := d.LoadStarts()
	switch found := fmt.Sprint(id.Directory, origin.Revision, starts, d.Has(segment), d.Has(snap), d.Has(part), d.Has(foundingFile)); {
	case found == "1 1 [1] true true true false":
		return "old"
	case found == "2 2 [2] false false false true":
		return "new"
	case found == "0 0 [] false false false false" && errors.Is(err, ErrNoIdentity):
		return "none"
	default:
		return fmt.Sprint(found, err)
	}
}

// The process is killed at each step, and again while the next start resumes. The directory is then as before, or as
// wanted. The power fails too, except during a move: vfs.Mem does not rename atomically between two folders.
func TestRetireSurvivesCrashes(t *testing.T) {
	for want, retire := range map[[2]string]func(Directory) error{ // the directory, and FormerFolder
		{"new", "old"}:   func(d Directory) error { _, err := d.Replace(fill(2)); return err },
		{"new", "none"}:  func(d Directory) error { return d.Discard(fill(2)) },
		{"none", "none"}: func(d Directory) error { return d.Discard(nil) },
	} {
		for stop, done := 1, false; !done; stop++ {
			d, disk := used(t)
			disk.SetFaults(vfs.Faults{StopAt: stop})
			done = retire(d) == nil
			for seed := range 24 {
				survival := vfs.Survival{Seed: uint64(seed), Percent: 50 * (seed % 3)}
				if want[0] == "new" && !done {
					survival.Percent = 100
				}
				second := disk.Clone(survival)
				second.SetFaults(vfs.Faults{StopAt: 1 + seed})
				_ = Directory{second, d.Path}.ResumeRetiring()
				after := Directory{second.Clone(survival), d.Path}
				err := after.ResumeRetiring()
				got := [2]string{holds(after), holds(after.Sub(FormerFolder))}
				if err != nil || after.IsRetiring() || got != want && (done || got != [2]string{"old", "none"}) {
					t.Fatalf("cut at step %d, seed %d: %q, %v; want %q", stop, seed, got, err, want)
				}
			}
		}
	}
}

// A plan to delete is void for another directory, and for one that an earlier release has started since.
func TestDiscardDeletesOnlyItsData(t *testing.T) {
	for of, want := range map[seenDirectory]string{{1, 1}: "none", {3, 1}: "old", {1, 3}: "old"} {
		d, disk := used(t)
		if err := d.retire(retirePlan{deletes: true, of: of}, nil); err != nil || holds(d) != want || d.IsRetiring() {
			t.Errorf("a plan for %+v leaves %s, %v; want %s", of, holds(d), err, want)
		}
		if !slices.ContainsFunc(disk.Files(), func(name string) bool { return path.Base(path.Dir(name)) == "lost+found" }) {
			t.Errorf("the files of the volume are gone: %q", disk.Files())
		}
	}
}

// An earlier release marks a directory as abandoned by naming the next one in an unfinished founding.
func TestAbandonedByEarlierRelease(t *testing.T) {
	for i, a := range []Acceptor{
		{Self: FounderDirectory{2, 5}}, {Self: FounderDirectory{2, 1}}, {Self: FounderDirectory{2, 5}, Agreed: true}, {Self: FounderDirectory{8, 5}},
	} {
		d, _ := used(t)
		if err := errors.Join(d.SaveAcceptor(a), d.ResumeRetiring()); err != nil || holds(d) != "old" {
			t.Errorf("%+v, finished: %s, %v", a, holds(d), err)
		}
		if err := errors.Join(d.replace(foundingFile, ""), d.ResumeRetiring()); err != nil || (holds(d) == "none") != (i == 0) {
			t.Errorf("%+v, unfinished: %s, %v", a, holds(d), err)
		}
	}
}

func TestDiscardKeepsOperatorsFiles(t *testing.T) {
	d, disk := used(t)
	err := errors.Join(disk.WriteFile(path.Join(d.Path, snap+".bak"), nil), d.Discard(fill(2)))
	if err != nil || holds(d) != "new" || !d.Has(snap+".bak") {
		t.Errorf("%v; the files are %q", err, disk.Files())
	}
}
