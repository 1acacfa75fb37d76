package server

import (
	"bytes"
	"io"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/boot"
)

// TestRepairNothing: a whole log is not changed.
func TestRepairNothing(t *testing.T) {
	dir := t.TempDir() + "/data"
	if err := boot.Restore(load(t, "data-dir="+dir), config.Backup{Path: snapshotOf(t, "a")}, io.Discard); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := boot.Repair(dir, &out); err != nil || out.String() != "the log in "+dir+" needs no repair: nothing was changed\n" {
		t.Errorf("it prints %q, %v", &out, err)
	}
	if err := boot.Repair(t.TempDir(), io.Discard); err == nil {
		t.Error("an empty folder can be repaired")
	}
}
