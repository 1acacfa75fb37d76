package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// readIndexTimeout is how long a backup waits to learn from the leader which entries it must contain.
const readIndexTimeout = 5 * time.Second

// Save implements admin.Cluster. If there is a leader, the backup contains everything that was acknowledged before the
// call. It is first written to a file without a name. So a slow client uses disk space, but keeps no old versions in
// memory.
func (c clusterAdmin) Save(ctx context.Context, caller command.Caller) (*admin.Backup, error) {
	// All history stays readable until the rights of the caller to the contents of the file have been checked.
	release := c.Store().PinView(0, nil)
	defer release()
	loaded := c.Replica.Status().Commit
	if !c.mayCopy(caller) {
		return nil, admin.ErrCopy
	}
	limited, cancel := context.WithTimeout(ctx, readIndexTimeout)
	noLeader := c.Replica.ReadIndex(limited)
	cancel()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var err error
	if c.Read(func(v state.View) { err = cmp.Or(boot.RefusePartialCopy(v), c.refuseUnready(v, loaded)) }); err != nil {
		return nil, err
	}
	file, err := c.writeBackup(ctx)
	switch {
	case vfs.IsNoSpace(err):
		return nil, fmt.Errorf("this member has no disk space for a backup beside 1.5 times --disk-reserve: free some space, or ask another member: %w", err)
	case errors.Is(err, state.ErrCorrupt):
		return nil, fmt.Errorf("%w: see %soperating/damage.md#corrupt-memory", err, version.Docs)
	case err != nil:
		return nil, err
	}
	if !c.mayCopy(caller) { // A znode in the file may have been closed to the caller since.
		return nil, errors.Join(admin.ErrCopy, file.Close())
	}
	size, err := file.Size()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	body := struct {
		io.Reader
		io.Closer
	}{&sentReader{io.NewSectionReader(file, 0, size), c.saved}, file}
	return &admin.Backup{ReadCloser: body, Size: size, Alone: noLeader != nil}, nil
}

// mayBackUp reports whether a caller may have a backup. Call it while all history is pinned.
func (c clusterAdmin) mayCopy(caller command.Caller) bool {
	code := state.OK
	c.Read(func(v state.View) { code = v.MayBackUp(&caller) })
	return code == state.OK
}

// refuseUnready returns an error if a member that does not serve has no data worth saving. commit is the entry up to
// which its state must have come.
func (c clusterAdmin) refuseUnready(v state.View, commit uint64) error {
	_, isBootstrapped := v.Settings()
	switch applied, _ := v.Index(); {
	case c.Replica.Status().Compared.Verdict == consensus.Outvoted:
		return errors.New("the data of this member differ from those of the majority: ask another member")
	case !isBootstrapped || applied < commit && !c.Replica.MayBeLastCopy():
		return errors.New("this member has no data yet, or is still reading them: ask another member, or try again")
	}
	return nil
}

// writeBackup writes a backup to a file.
func (c clusterAdmin) writeBackup(ctx context.Context) (vfs.File, error) {
	return c.writeAside(ctx, func(to io.Writer) error { return apply.WriteBackup(to, c.Store()) })
}

// writeAside writes a file without a name. Closing the file frees its disk space, and its place among the files of all
// clients.
func (c clusterAdmin) writeAside(ctx context.Context, write func(to io.Writer) error) (vfs.File, error) {
	release, err := c.files.Take(ctx)
	if err != nil {
		return nil, err
	}
	file, err := writeUnnamed(ctx, vfs.WithReserve(vfs.OS(), c.backups.Reserve), c.backups.Folder, write)
	if err != nil && c.Replica.MayBeLastCopy() { // The last copy must get out, whatever the disk does.
		errOwn := err
		if file, err = writeUnnamed(ctx, vfs.OS(), os.TempDir(), write); err != nil {
			err = fmt.Errorf("%w; %w", errOwn, err)
		}
	}
	if err != nil {
		release()
		return nil, err
	}
	return placedFile{file, release}, nil
}

// placedFile is a file with a place in budget.Files.
type placedFile struct {
	vfs.File
	release func()
}

// Close implements io.Closer.
func (f placedFile) Close() error {
	defer f.release()
	return closeRemoved(f.File)
}

func closeRemoved(file vfs.File) error {
	if size, err := file.Size(); err == nil {
		vfs.Shrink(file, size)
	}
	return file.Close()
}

func writeUnnamed(ctx context.Context, fs vfs.FS, folder string, write func(to io.Writer) error) (vfs.File, error) {
	name := path.Join(folder, fmt.Sprintf("backup-%016x.tmp", cluster.RandomID()))
	file, err := fs.Create(name)
	if err != nil {
		return nil, fmt.Errorf("create backup: %w", err)
	}
	err = fs.Remove(name)
	if err == nil {
		err = write(&contextWriter{ctx, &vfs.Appender{File: file}})
	}
	if err != nil {
		return nil, errors.Join(err, closeRemoved(file))
	}
	return file, nil
}

// contextWriter writes until ctx ends.
type contextWriter struct {
	ctx context.Context
	to  io.Writer
}

// Write implements io.Writer.
func (w *contextWriter) Write(b []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	return w.to.Write(b)
}

// sentReader calls saved when everything has been read.
type sentReader struct {
	io.Reader
	saved func()
}

// Read implements io.Reader.
func (r *sentReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if err == io.EOF {
		r.saved()
	}
	return n, err
}

// sentBackup calls saved when everything has been written to the client, and release when it is closed.
type sentBackup struct {
	etcd.Backup
	saved, release func()
}

// Close implements io.Closer.
func (b sentBackup) Close() error {
	defer b.release()
	return b.Backup.Close()
}

// WriteTo implements io.WriterTo.
func (b sentBackup) WriteTo(w io.Writer) (int64, error) {
	n, err := b.Backup.WriteTo(w)
	if err == nil {
		b.saved()
	}
	return n, err
}
