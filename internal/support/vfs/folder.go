package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
)

// MakeFolder makes a folder and its parents, and makes their names durable. Otherwise a crash could remove the folder
// together with files in it that were synced.
func MakeFolder(fsys FS, name string) error {
	if _, err := fsys.Stat(name); err == nil {
		return nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("make directory: %w", err)
	}
	parent := path.Dir(name)
	if parent != name {
		if err := MakeFolder(fsys, parent); err != nil {
			return err
		}
	}
	if err := fsys.MkdirAll(name); err != nil {
		return fmt.Errorf("make directory: %w", err)
	}
	if err := fsys.SyncDir(parent); err != nil {
		return fmt.Errorf("make directory %s durable: %w", name, err)
	}
	return nil
}
