package testcache

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// ErrNoCommit means that the clone lacks a released commit, as a shallow clone does.
var ErrNoCommit = errors.New("the released commit is not in this clone")

// Release is a program that is built from the sources of a released commit.
type Release struct {
	// Clone is the root of the repository, and Commit anything that names a commit there.
	Clone, Commit string
	// Package is the directory of the main package, such as "cmd/okapi".
	Package string
	// Driver has the sources of Package if the commit does not have them. It may be nil.
	Driver fs.FS
	// Tags are the build tags, separated by commas.
	Tags string
}

// Program returns the program from the cache, and builds it if it is missing. The file must not be changed.
func (r Release) Program() (string, error) {
	hash, err := exec.Command("git", "-C", r.Clone, "rev-parse", "--verify", r.Commit+"^{commit}").Output()
	if err != nil {
		return "", fmt.Errorf("%w: %s: git rev-parse: %w", ErrNoCommit, r.Commit, err)
	}
	r.Commit = strings.TrimSpace(string(hash))
	key, err := r.key()
	if err != nil {
		return "", fmt.Errorf("read the sources of %s: %w", r.Package, err)
	}
	name := filepath.Base(r.Package)
	dir, err := Directory(fmt.Sprintf("%s-%.8s", name, r.Commit), key, func(dir string) error {
		return r.build(filepath.Join(dir, name))
	})
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, name), nil
}

// key returns everything that the program depends on.
func (r Release) key() ([]string, error) {
	key := []string{r.Commit, r.Package, r.Tags, runtime.Version(), runtime.GOOS, runtime.GOARCH}
	if r.Driver == nil {
		return key, nil
	}
	err := fs.WalkDir(r.Driver, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(r.Driver, name)
		key = append(key, name, string(text))
		return err
	})
	return key, err
}

// build builds the program as the file to. It ignores the commit's profile and does not trim paths: with either, the
// compiler could not reuse the libraries that it has compiled for the working tree. DWARF would only cost time.
func (r Release) build(to string) error {
	sources, err := os.MkdirTemp("", "okapi-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(sources)
	archive := filepath.Join(sources, "release.tar")
	if err := run(r.Clone, "git", "archive", "--output", archive, r.Commit); err != nil {
		return err
	}
	if err := run(sources, "tar", "-xf", archive); err != nil {
		return err
	}
	if r.Driver != nil {
		if err := os.CopyFS(filepath.Join(sources, r.Package), r.Driver); err != nil {
			return err
		}
	}
	return run(sources, "go", "build", "-pgo=off", "-buildvcs=false", "-gcflags=./...=-dwarf=false", "-ldflags=-w",
		"-tags="+r.Tags, "-o", to, "./"+r.Package)
}

// run runs a command in dir. An error has its output.
func run(dir string, line ...string) error {
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	return nil
}
