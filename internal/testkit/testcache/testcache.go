// Package testcache keeps what tests build or download and what never changes: programs of released commits, and
// packages of clients. It uses the directory okapi-test in the user's cache, as dev/jars does. You may delete that
// directory whenever no test runs.
package testcache

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
)

// Directory returns the cached directory for a name and a key. The key must have everything that the content depends
// on. If the directory is missing, fill writes its content into an empty one, which is then moved to its place.
//
// A directory appears only when it is complete. Several processes may fill it at once: the first to finish wins.
func Directory(name string, key []string, fill func(dir string) error) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find the cache: %w", err)
	}
	cache = filepath.Join(cache, "okapi-test")
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", key))
	dir := filepath.Join(cache, fmt.Sprintf("%s-%x", name, sum[:8]))
	if exists(dir) {
		return dir, nil
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", err
	}
	part, err := os.MkdirTemp(cache, "part-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(part)
	if err := fill(part); err != nil {
		return "", err
	}
	if err := os.Rename(part, dir); err != nil && !exists(dir) {
		return "", err
	}
	return dir, nil
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}
