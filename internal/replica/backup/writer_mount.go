package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/disk/bucket"
)

// errMounted says that a folder is not the one in which the writer has chosen its series: a mount has come or gone.
var errMounted = errors.New("the directory with the backups has been mounted or unmounted")

// put stores a file, unless that would carry the series into another folder that has its own.
func (w *Writer) put(ctx context.Context, name string, fill func(io.Writer) error) error {
	if !w.opts.mayBeUnmounted {
		return w.Series.put(ctx, name, fill)
	}
	in := nearestDirectory(w.Series.Location)
	if err := w.checkMount(ctx); err != nil {
		return err
	}
	err := w.Series.put(ctx, name, fill)
	if err == nil {
		in.lastFile = path.Join(w.Series.Folder, name)
		w.directory.Store(&in)
	}
	return err
}

// checkMount returns errMounted if the place has series of the cluster, and is another directory or lacks the series of
// the writer. A new series is missing until its first file. Without any series, the writer keeps its position.
func (w *Writer) checkMount(ctx context.Context) error {
	if !w.opts.mayBeUnmounted {
		return nil
	}
	last := w.directory.Load() // before the listing: the other goroutine may write meanwhile
	all, err := w.Series.Series(ctx)
	if err != nil {
		return err
	}
	now := foldersOf(all, w.opts.Cluster)
	isExpected := slices.Contains(now, w.Series.Folder) || last.lastFile == "" && slices.Equal(now, w.foundAtStart)
	if len(now) == 0 || isExpected && (!last.isReplaced() || w.hasFile(ctx, last.lastFile)) {
		return nil
	}
	return errMounted
}

// hasFile reports whether the place has a file, encrypted or not.
func (w *Writer) hasFile(ctx context.Context, name string) bool {
	if name == "" {
		return false
	}
	files, err := w.Series.Bucket.List(ctx, path.Dir(name), "")
	return err == nil && slices.ContainsFunc(files, func(f bucket.File) bool { return strings.HasPrefix(f.Name, path.Base(name)) })
}

// directory identifies a local directory. The series above and below a mount can have the same names.
type directory struct {
	path string
	info fs.FileInfo // nil if it is unknown
	// lastFile is what the writer has stored last, if anything. It identifies a share whose device number has changed.
	lastFile string
}

// nearestDirectory returns the directory at a path, or the nearest one above it that exists.
func nearestDirectory(path string) directory {
	info, err := os.Stat(path)
	if parent := filepath.Dir(path); err != nil && parent != path {
		return nearestDirectory(parent)
	}
	return directory{path: path, info: info}
}

func (d directory) isReplaced() bool {
	now, err := os.Stat(d.path)
	return err == nil && d.info != nil && !os.SameFile(d.info, now)
}

// foldersOf returns the folders of one cluster's series.
func foldersOf(all []Series, cluster uint64) (folders []string) {
	for _, s := range all {
		if s.Cluster == cluster {
			folders = append(folders, s.Folder)
		}
	}
	return folders
}
