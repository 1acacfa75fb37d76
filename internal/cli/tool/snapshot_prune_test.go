package tool

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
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
