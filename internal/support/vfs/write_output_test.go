package vfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestWriteOutput: a regular file is replaced, and only when it is complete. A link and a pipe are written to.
func TestWriteOutput(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, text string, err error) error {
		return WriteOutput(t.Context(), at(name), func(to io.Writer) error {
			_, _ = fmt.Fprint(to, text)
			return err
		})
	}
	want := func(name, text string) {
		t.Helper()
		if b, err := os.ReadFile(at(name)); err != nil || string(b) != text {
			t.Errorf("%s has %q, %v; want %q", name, b, err, text)
		}
	}
	failed := errors.New("failed")
	if err := write("file", "old", nil); err != nil {
		t.Fatal(err)
	}
	if err := write("file", "new", failed); !errors.Is(err, failed) {
		t.Error(err)
	}
	want("file", "old")
	if err := os.Symlink("file", at("link")); err != nil {
		t.Fatal(err)
	}
	if err := write("link", "by link", nil); err != nil {
		t.Error(err)
	}
	if info, err := os.Lstat(at("link")); err != nil || info.Mode()&os.ModeSymlink == 0 {
		t.Errorf("the link was replaced: %v, %v", info, err)
	}
	want("file", "by link")

	if err := syscall.Mkfifo(at("pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	stop()
	if err := WriteOutput(ctx, at("pipe"), nil); !errors.Is(err, context.Canceled) {
		t.Errorf("nobody reads the pipe, and writing to it was stopped: %v", err)
	}
	written := make(chan error)
	go func() { written <- write("pipe", "through", nil) }()
	want("pipe", "through")
	if err := <-written; err != nil {
		t.Error(err)
	}
}
