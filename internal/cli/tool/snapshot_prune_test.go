package tool

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
)

// TestPrune: the newest backups stay, and other files too.
func TestPrune(t *testing.T) {
	folder, begun := t.TempDir(), time.Date(2026, 12, 31, 23, 0, 0, 0, time.UTC)
	others := []string{"okapi-before-the-upgrade.backup", "okapi.backup", "lost+found"}
	var backups []string
	for i := range 5 {
		backups = append(backups, filepath.Base(nextBackupName(folder, begun.Add(time.Duration(i)*time.Hour))))
	}
	for _, name := range append(others, backups...) {
		if err := os.WriteFile(filepath.Join(folder, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, keep := range []int{7, 2} {
		if err := prune(folder, keep, begun.Add(5*time.Hour), io.Discard); err != nil {
			t.Fatal(err)
		}
		entries, err := os.ReadDir(folder)
		if err != nil {
			t.Fatal(err)
		}
		var left []string
		for _, entry := range entries {
			left = append(left, entry.Name())
		}
		want := append(slices.Clone(others), backups[max(0, len(backups)-keep):]...)
		slices.Sort(want)
		if !slices.Equal(left, want) {
			t.Errorf("%d are kept: there are %v, want %v", keep, left, want)
		}
	}
}

// TestPruneAfterWrongClock: the newest backup stays, even if others have later times.
func TestPruneAfterWrongClock(t *testing.T) {
	folder, now := t.TempDir(), time.Date(2026, 12, 31, 23, 0, 0, 0, time.UTC)
	for _, at := range []time.Time{now.Add(-time.Hour), now, now.AddDate(4, 0, 0), now.AddDate(4, 0, 1)} {
		if err := errors.Join(os.WriteFile(nextBackupName(folder, at), nil, 0o600), os.WriteFile(nextBackupName(folder, at)+".X.part", nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := prune(folder, 1, now.Add(time.Minute), io.Discard); err != nil {
		t.Fatal(err)
	}
	if left, err := filepath.Glob(folder + "/*.backup"); err != nil || !slices.Equal(left, []string{nextBackupName(folder, now)}) {
		t.Errorf("there are %v, %v; want the backup of now alone", left, err)
	}
	if left, err := filepath.Glob(folder + "/*.part"); err != nil || len(left) != 3 {
		t.Errorf("unfinished are %v, %v; want all but the one from before", left, err)
	}
}

// saveRotating runs a scheduled backup with --keep 2. It then gives the file the name of a day long ago, because two
// backups within a second would have the same name.
func saveRotating(t *testing.T, endpoint, folder string, day int) (name, out string) {
	t.Helper()
	var printed strings.Builder
	cmd := SaveCommand()
	cmd.SetOut(&printed)
	cmd.SetArgs([]string{folder, "--keep", "2", "--endpoints", endpoint})
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	name = nextBackupName(folder, time.Date(2020, 1, day, 0, 0, 0, 0, time.UTC))
	if err := os.Rename(slices.Max(backupsIn(t, folder)), name); err != nil {
		t.Fatal(err)
	}
	return name, printed.String()
}

func backupsIn(t *testing.T, folder string) []string {
	t.Helper()
	names, err := filepath.Glob(folder + "/*")
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// TestKeepAfterLossOfData: a cron job goes on while an empty cluster takes the place of a lost one. The last backup of
// the lost one stays, also when the new one has had more writes.
func TestKeepAfterLossOfData(t *testing.T) {
	t.Parallel()
	lost, empty, folder := serveMember(t), serveMember(t), t.TempDir()
	putKeys(t, lost, "a")
	saveRotating(t, lost, folder, 1)
	putKeys(t, lost, "b")
	last, _ := saveRotating(t, lost, folder, 2)
	saveRotating(t, empty, folder, 3)
	putKeys(t, empty, slices.Repeat([]string{"c"}, 20)...)
	fourth, _ := saveRotating(t, empty, folder, 4)
	fifth, out := saveRotating(t, empty, folder, 5)
	if left, want := backupsIn(t, folder), []string{last, fourth, fifth}; !slices.Equal(left, want) {
		t.Fatalf("there are %v, want %v", left, want)
	}
	if !strings.Contains(out, "kept "+filepath.Base(last)+", because the newer backups are of another cluster") {
		t.Errorf("it says %q", out)
	}
	var value strings.Builder
	if err := (streams{out: &value}).okapi(withBackups(t), empty, "get", "key:b", "--from", last); err != nil || value.String() != "b" {
		t.Errorf("the backup has %q, %v", value.String(), err)
	}
}

// TestPruneByHeaders: --keep 1 leaves the backups that no newer one replaces.
func TestPruneByHeaders(t *testing.T) {
	type header struct{ cluster, index uint64 }
	for _, c := range []struct {
		name    string
		backups []header
		left    []int
	}{
		{"idle cluster", []header{{7, 5}, {7, 5}}, []int{1}},
		{"disks rolled back", []header{{7, 8}, {7, 9}, {7, 3}, {7, 4}}, []int{1, 3}},
		{"lagging member without a leader", []header{{7, 9}, {7, 8}, {7, 10}}, []int{2}},
		{"lost twice", []header{{7, 5}, {7, 6}, {8, 7}, {8, 8}, {9, 9}}, []int{1, 3, 4}},
		{"upgrade", []header{{0, 5}, {0, 6}, {7, 7}}, []int{2}},
		{"empty cluster after an earlier release", []header{{0, 5}, {0, 6}, {7, 2}}, []int{1, 2}},
		{"earlier release after an upgrade", []header{{7, 5}, {0, 6}}, []int{0, 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			folder, begun := t.TempDir(), time.Date(2026, 12, 31, 0, 0, 0, 0, time.UTC)
			var want []string
			for i, h := range c.backups {
				var file bytes.Buffer
				e, err := snapshot.NewEncoder(&file, snapshot.Meta{Format: snapshot.Format, Cluster: h.cluster, Index: h.index})
				if err != nil {
					t.Fatal(err)
				}
				name := nextBackupName(folder, begun.Add(time.Duration(i)*time.Minute))
				if err := errors.Join(e.Finish(), os.WriteFile(name, file.Bytes(), 0o400)); err != nil {
					t.Fatal(err)
				}
				if slices.Contains(c.left, i) {
					want = append(want, name)
				}
			}
			err := prune(folder, 1, begun.Add(time.Hour), io.Discard)
			if left := backupsIn(t, folder); err != nil || !slices.Equal(left, want) {
				t.Errorf("there are %v, %v; want %v", left, err, want)
			}
		})
	}
}
