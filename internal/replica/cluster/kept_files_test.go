package cluster

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

func TestKeptFiles(t *testing.T) {
	d := Directory{FS: vfs.OS(), Path: t.TempDir()}
	at := func(name string) string { return filepath.Join(d.Path, name) }
	write := func(name, text string) error { return os.WriteFile(at(name), []byte(text), 0o600) }
	kept := NewKeptFiles(d, slog.New(slog.DiscardHandler))
	defer kept.Close()
	kept.AddNote(at("note"), at("db"))
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil || kept.Check() {
			t.Fatalf("a file is missing: %v", err)
		}
	}
	check(write(IdentityFile, "old"), write("db", "data"), write("note", "taken"), os.Mkdir(at(ForcedFolder), 0o700))
	check(write(IdentityFile, "newer"))
	check(os.Remove(at(IdentityFile)), os.Remove(at("note")), os.Remove(at(ForcedFolder)))
	if text, _ := os.ReadFile(at(IdentityFile)); string(text) != "newer" || !d.Has("note") || !d.Has(ForcedFolder) || d.Has(originFile) {
		t.Errorf("the identity is %q, or the other files are not as they were", text)
	}
	check(os.Remove(at("note")), write("db", "restored data"))
	if d.Has("note") {
		t.Error("the note is back, and describes another file")
	}
	kept.dir.FS = vfs.WithReserve(vfs.OS(), 1<<60)
	if err := os.Remove(at(IdentityFile)); err != nil || !kept.Check() {
		t.Errorf("no file is missing on a full disk: %v", err)
	}
}
