package config

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

func TestFailedStartKeepsTheCountOfTheLastOne(t *testing.T) {
	dataDir := t.TempDir()
	c := &Config{DataDir: filepath.Join(dataDir, "okapi")}
	if err := errors.Join(os.Mkdir(filepath.Join(dataDir, "version-2"), 0o700), NoteStart(c, 7), NoteLocation(c)); err != nil {
		t.Fatal(err)
	}
	if got := lastStart(dataDir); got != 7 {
		t.Errorf("the last start is %d, want 7", got)
	}
}

func TestRestoreElsewhereKeepsTheLastStart(t *testing.T) {
	dataDir := t.TempDir()
	live, drill := &Config{DataDir: t.TempDir(), replaced: Backup{Path: dataDir}}, &Config{DataDir: filepath.Join(dataDir, "okapi")}
	if err := errors.Join(os.Mkdir(filepath.Join(dataDir, "version-2"), 0o700), NoteStart(live, 7), NoteRestore(drill, cluster.Identity{Directory: 9})); err != nil {
		t.Fatal(err)
	}
	if got := lastStart(dataDir); got != 7 {
		t.Errorf("the last start is %d, want 7", got)
	}
}
