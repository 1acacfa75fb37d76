package testcache

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
)

// useEmptyCache moves the user's cache to a new directory, on Linux and on macOS.
func useEmptyCache(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir())
}

// write returns a fill that writes one file.
func write(text string) func(dir string) error {
	return func(dir string) error { return os.WriteFile(filepath.Join(dir, "file"), []byte(text), 0o600) }
}

// wantContent checks the file in the directory of a key.
func wantContent(t *testing.T, key string, fill func(dir string) error, want string) {
	t.Helper()
	dir, err := Directory("name", []string{key}, fill)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "file")); string(got) != want {
		t.Errorf("the file of key %s has %q (%v), want %q", key, got, err, want)
	}
}

func TestDirectoryIsFilledOnceForEachKey(t *testing.T) {
	useEmptyCache(t)
	wantContent(t, "a", write("first"), "first")
	wantContent(t, "a", func(string) error { return errors.New("filled twice") }, "first")
	wantContent(t, "b", write("other"), "other")
}

func TestFailedFillIsNotKept(t *testing.T) {
	useEmptyCache(t)
	broken := errors.New("the download broke off")
	_, err := Directory("name", []string{"a"}, func(dir string) error { return errors.Join(write("half")(dir), broken) })
	if !errors.Is(err, broken) {
		t.Errorf("got the error %v, want %v", err, broken)
	}
	wantContent(t, "a", write("whole"), "whole")
}

func TestFirstToFinishWins(t *testing.T) {
	useEmptyCache(t)
	wantContent(t, "a", func(dir string) error {
		wantContent(t, "a", write("fast"), "fast")
		return write("slow")(dir)
	}, "fast")
}

func TestKeyOfReleaseHasItsDriver(t *testing.T) {
	key := func(source string) []string {
		key, err := Release{Driver: fstest.MapFS{"main.go": {Data: []byte(source)}}}.key()
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	if a, b := key("package a"), key("package b"); slices.Equal(a, b) {
		t.Errorf("two drivers have the same key %q", a)
	}
}

func TestMissingCommit(t *testing.T) {
	useEmptyCache(t)
	_, err := Release{Clone: t.TempDir(), Commit: "0123456789", Package: "cmd/okapi"}.Program()
	if !errors.Is(err, ErrNoCommit) {
		t.Errorf("got the error %v, want %v", err, ErrNoCommit)
	}
}
