package cluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

const (
	// FormatNewest is the format of new data directories, and the newest format that this binary can read.
	FormatNewest = 1
	// IdentityFile is the name of the file that says which member a data directory belongs to.
	IdentityFile = "okapi.identity"
	// ImportedFile says which data of a ZooKeeper were imported. It is written before the data.
	ImportedFile = "okapi.imported"
	// TimelineFile has the events of the last day. Older releases ignore a name that begins with a dot.
	TimelineFile = ".okapi.timeline"
	// lockFile is the file that a running member locks. A directory with nothing else in it counts as empty.
	lockFile = "okapi.lock"

	// foundingFile exists from before the identity is written until the member has a log. If it is absent, a missing or
	// empty log is a lost one.
	foundingFile = "okapi.founding"

	// socketFile is the socket at which a running member serves commands. A member that was killed leaves it behind.
	socketFile = "okapi.sock"

	temporarySuffix  = ".tmp"
	identityTitle    = "okapi data directory"
	identityBytesMax = 4 << 10
)

// ErrNoIdentity says that a data directory does not exist or is empty. A member may be created in it.
var ErrNoIdentity = errors.New("data directory is empty")

// NewerError says that a newer version made a data directory, in a format that this binary cannot read.
type NewerError struct {
	Path   string
	Format int
	MadeBy string
}

// Error names the version to use.
func (e *NewerError) Error() string {
	return fmt.Sprintf("a newer okapi made the data directory %s (format %d, this one reads up to %d): use okapi %s or later",
		e.Path, e.Format, FormatNewest, e.MadeBy)
}

// CorruptError says that the identity file, or one of the small files beside it, is damaged or cannot be read.
type CorruptError struct {
	// Path is that of the file.
	Path string
	// Offset is the position in bytes from which on the file cannot be trusted.
	Offset int64
	Reason error
}

// Error names the file, the offset and the damage.
func (e *CorruptError) Error() string {
	folder := path.Dir(e.Path)
	alone := fmt.Sprintf("if this is the only member, copy its data to a new directory (okapi snapshot restore %s --data-dir NEW)", folder)
	if name := path.Base(e.Path); name == startsFile || name == peersFile || name == foundersFile || name == originFile {
		alone = "if this is the only member, move the file to another directory" // Only the other members need it.
	}
	return fmt.Sprintf("%s is damaged at offset %d: %v; replace this member by a new one (okapi member replace); %s", e.Path, e.Offset, e.Reason, alone)
}

// Unwrap gives the reason.
func (e *CorruptError) Unwrap() error { return e.Reason }

// OccupiedError says that a directory cannot be used, because of what it already contains.
type OccupiedError struct {
	Path string
	// Found is the name of one file or folder in it.
	Found string
	// Identified says that the directory belongs to a member already: it has an identity file. Unfinished says that
	// CreateWith was interrupted: Found is part of the data that it was writing.
	Identified, Unfinished bool
}

// Error says what was found, and what to do.
func (e *OccupiedError) Error() string {
	switch {
	case e.Identified:
		return fmt.Sprintf("data directory %s already holds a member: name another one, or move this one away first", e.Path)
	case e.Unfinished:
		return fmt.Sprintf("a restore into the data directory %s was interrupted: move its subdirectory %q elsewhere, and restore again", e.Path, e.Found)
	case path.Base(e.Path) == "member" && (e.Found == "snap" || e.Found == "wal"):
		return fmt.Sprintf("data directory %s seems to be a part of etcd's: set --data-dir to the directory that it is in, as for etcd", e.Path)
	case e.Found == "snap" || e.Found == "wal":
		return fmt.Sprintf("data directory %s holds %q and has lost its %s: "+
			"put the file back, or replace this member by a new one (okapi member replace); if this is the "+
			"only member, copy its data to a new directory (okapi snapshot restore %s --data-dir NEW)", e.Path, e.Found, IdentityFile, e.Path)
	case e.Found == "member":
		return fmt.Sprintf("data directory %s seems to be etcd's: it has %q; choose a new --data-dir, or import the data: see okapi snapshot restore --help",
			e.Path, e.Found)
	case e.Found == "version-2":
		return fmt.Sprintf("data directory %s seems to be ZooKeeper's: it has %q; "+
			"choose a new --data-dir, or import the data: see okapi snapshot restore --help", e.Path, e.Found)
	}
	return fmt.Sprintf("data directory %s has files that are not okapi's, such as %q: choose a new --data-dir", e.Path, e.Found)
}

var (
	errChecksum = errors.New("its checksum does not match")
	errLines    = errors.New("a line has the wrong form")
	errIdentity = errors.New("identity is incomplete")
)

// adviceFolder ends the errors about a folder that cannot be used.
const adviceFolder = "set --data-dir to a directory that this user can read and write"

// Directory is a data directory. Hold its lock while you change it.
type Directory struct {
	// FS is the file system of the directory.
	FS vfs.FS
	// Path is its path there.
	Path string
}

// Lock locks the directory for this process until the lock is closed. It creates a directory that does not exist: if
// two processes start in the same new directory, only one may write its identity.
func (d Directory) Lock() (io.Closer, error) {
	if err := vfs.MakeFolder(d.FS, path.Clean(d.Path)); err != nil {
		return nil, fmt.Errorf("make data directory: %w: %s", err, adviceFolder)
	}
	lock, err := d.FS.Lock(path.Join(d.Path, lockFile))
	switch {
	case errors.Is(err, vfs.ErrLocked):
		return nil, fmt.Errorf("data directory %s is in use: stop the other okapi or choose another --data-dir: %w", d.Path, err)
	case err != nil:
		return nil, fmt.Errorf("lock data directory: %w: give this user read and write access to all of it, or choose another --data-dir", err)
	}
	return lock, nil
}

// Load reads the identity, and changes nothing. The errors are ErrNoIdentity, *OccupiedError, *NewerError,
// *CorruptError, and those of the file system.
func (d Directory) Load() (Identity, error) {
	names, err := d.FS.ReadDir(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return Identity{}, ErrNoIdentity
	}
	if err != nil {
		return Identity{}, fmt.Errorf("read data directory: %w: %s", err, adviceFolder)
	}
	if !slices.Contains(names, IdentityFile) {
		if i := slices.IndexFunc(names, func(name string) bool { return foreignName(name) && !d.IsEmpty(name) }); i >= 0 {
			return Identity{}, &OccupiedError{Path: d.Path, Found: names[i], Unfinished: names[i] == "snap" && slices.Contains(names, foundingFile)}
		}
		return Identity{}, ErrNoIdentity
	}
	name := path.Join(d.Path, IdentityFile)
	text, err := d.read(name, identityBytesMax)
	if err != nil {
		return Identity{}, readError(name, err)
	}
	return d.decode(text)
}

// readError returns the error for a small file that could not be read. If the system did not even open the file, it may
// well be intact, and its member must not be replaced. For example, the file system is read-only, this user lacks the
// right, or too many files are open.
func readError(name string, err error) error {
	var refused *fs.PathError
	if errors.As(err, &refused) && refused.Op == "open" && !errors.Is(err, syscall.EIO) {
		return fmt.Errorf("read data directory: %w: give this user read and write access to all of it; no damage was found", err)
	}
	return &CorruptError{Path: name, Reason: err}
}

// IsEmpty reports whether a folder in this directory is missing or empty, such as a new volume for the log.
func (d Directory) IsEmpty(name string) bool {
	names, err := d.FS.ReadDir(path.Join(d.Path, name))
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Readlink(path.Join(d.Path, name))
		return err != nil // The target of a link may be on a disk that is yet to be mounted.
	}
	return err == nil && !slices.ContainsFunc(names, foreignName)
}

func (d Directory) read(name string, limit int64) (text string, err error) {
	f, err := d.FS.Open(name)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return "", err
	}
	if size > limit {
		return "", fmt.Errorf("it has %d bytes, but at most %d are possible", size, limit)
	}
	b := make([]byte, size)
	if n, err := f.ReadAt(b, 0); n < len(b) {
		return "", fmt.Errorf("read at %d: %w", n, err)
	} else if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	return string(b), f.Sync() // The directory may be a copy that was made just now.
}

// Create writes the identity to the directory, durably and in one step: after a crash, the directory either has it or
// is still empty. It sets Format to FormatNewest, and creates a directory that does not exist. Until Finish is called,
// the directory counts as unfinished: see IsUnfinished.
//
// A directory that is not empty gives the errors of Load, and one with an identity *OccupiedError.
func (d Directory) Create(id Identity) error {
	return d.CreateWith(id, func() error { return nil })
}

// CreateWith is Create for a member that begins with data. fill writes the data to the directory, durably, before the
// identity is written. If fill fails or a crash interrupts it, the directory has no identity, and Load refuses it
// because of its contents.
func (d Directory) CreateWith(id Identity, fill func() error) error {
	if !validID(id.ClusterID) || !validID(id.MemberID) || id.Directory == 0 || strings.ContainsAny(id.MadeBy, " \n") || id.MadeBy == "" {
		return fmt.Errorf("%w: cluster %x, member %x, made by %q", errIdentity, id.ClusterID, id.MemberID, id.MadeBy)
	}
	id.Format = FormatNewest
	text := id.encode()
	if len(text) > identityBytesMax {
		return fmt.Errorf("%w: the name has %d bytes", errIdentity, len(id.Name))
	}
	switch _, err := d.Load(); {
	case err == nil:
		return &OccupiedError{Path: d.Path, Found: IdentityFile, Identified: true}
	case !errors.Is(err, ErrNoIdentity):
		return err
	}
	if err := vfs.MakeFolder(d.FS, path.Clean(d.Path)); err != nil {
		return fmt.Errorf("make data directory: %w: %s", err, adviceFolder)
	}
	if err := d.write(path.Join(d.Path, foundingFile), ""); err != nil {
		return fmt.Errorf("write data directory: %w: %s", err, adviceFolder)
	}
	if err := d.FS.SyncDir(d.Path); err != nil {
		return fmt.Errorf("sync data directory: %w", err)
	}
	if err := fill(); err != nil {
		return err
	}
	return d.replace(IdentityFile, text)
}

// replace writes a file in the directory, durably and in one step.
func (d Directory) replace(name, text string) error {
	temporary := path.Join(d.Path, name+temporarySuffix)
	if err := d.write(temporary, text); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	if err := d.FS.Rename(temporary, path.Join(d.Path, name)); err != nil {
		return fmt.Errorf("rename %s: %w", name, err)
	}
	if err := d.FS.SyncDir(d.Path); err != nil {
		return fmt.Errorf("sync data directory: %w", err)
	}
	return nil
}

// IsUnfinished reports whether Create was called for this directory and Finish was not. Only then may the log be
// missing. A member that has lost its log must not start without it, because the others count on its votes and entries.
func (d Directory) IsUnfinished() (bool, error) { return d.exists(foundingFile) }

// Finish records that the log is durable. Call it before the member sends its first message. It may be called again.
func (d Directory) Finish() error { return d.remove(foundingFile) }

func (d Directory) write(name, text string) (err error) {
	f, err := d.FS.Create(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if _, err := f.WriteAt([]byte(text), 0); err != nil {
		return err
	}
	return f.Sync()
}
