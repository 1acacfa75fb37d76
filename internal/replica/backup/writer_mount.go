package backup

import (
	"context"
	"errors"
	"io"
	"slices"
)

// errMounted says that a folder has other series of the cluster in place of the writer's: a mount has come or gone.
var errMounted = errors.New("the folder with the backups has been mounted or unmounted")

// put stores a file, unless that would carry the series into another folder that has its own.
func (w *Writer) put(ctx context.Context, name string, fill func(io.Writer) error) error {
	if err := w.checkMount(ctx); err != nil {
		return err
	}
	err := w.Series.put(ctx, name, fill)
	if err == nil {
		w.hasWritten.Store(true)
	}
	return err
}

// checkMount returns errMounted if the place has series of the cluster, but not that of the writer. That is expected
// only before the first file of a new series, beside those that NewWriter has seen.
func (w *Writer) checkMount(ctx context.Context) error {
	if !w.opts.mayBeUnmounted {
		return nil
	}
	isNew := !w.hasWritten.Load() // before the listing: the other goroutine may write meanwhile
	all, err := w.Series.Series(ctx)
	if err != nil {
		return err
	}
	now := foldersOf(all, w.opts.Cluster)
	if len(now) == 0 || slices.Contains(now, w.Series.Folder) || isNew && slices.Equal(now, w.foundAtStart) {
		return nil
	}
	return errMounted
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
