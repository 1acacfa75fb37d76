package servertest

import (
	"os"
	"path/filepath"
	"testing"
)

// WriteFile writes a file, and returns its name.
func WriteFile(t testing.TB, name string, content []byte) string {
	t.Helper()
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// ReadFile returns the content of a file.
func ReadFile(t testing.TB, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// WriteIn creates a file in a new folder, and returns its path.
func WriteIn(t testing.TB, name string) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	return WriteFile(t, name, []byte("x"))
}

// Entries returns the names in a folder.
func Entries(t testing.TB, folder string) (all []string) {
	t.Helper()
	have, err := os.ReadDir(folder)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range have {
		all = append(all, e.Name())
	}
	return all
}
