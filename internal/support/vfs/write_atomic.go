package vfs

import (
	"crypto/rand"
	"errors"
	"io"
	"path/filepath"
	"syscall"
)

// PartSuffix ends the name of a file that is still being written.
const PartSuffix = ".part"

// WriteAtomic writes a file atomically: the name exists only after the whole content is on the disk. The temporary file
// is made before fill is called, so a missing folder or permission shows before long work begins.
func WriteAtomic(disk FS, name string, fill func(to io.Writer) error) error {
	part := name + "." + rand.Text() + PartSuffix
	file, err := disk.Create(part)
	if err != nil {
		return err
	}
	if err = fill(&Appender{File: file}); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = disk.Rename(part, name)
	}
	if err != nil {
		return errors.Join(err, disk.Remove(part))
	}
	err = disk.SyncDir(filepath.Dir(name))
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return nil // some network file systems cannot sync a folder
	}
	return err
}
