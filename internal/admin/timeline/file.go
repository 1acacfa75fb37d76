package timeline

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"math"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// appendedBytesMax is how much the file grows before it is rewritten.
const appendedBytesMax = 1 << 20

// File stores a timeline as JSON lines. It is never synced, so that it does not delay the Raft log. After a power cut,
// the other members have what it lacks. It is for one goroutine.
type File struct {
	FS   vfs.FS
	Name string
	// Cluster is the id of the cluster. Lines of another one are ignored.
	Cluster api.ID

	saved Cursor
	// size is that of the file. At rewriteAt, the next Save rewrites it.
	size, rewriteAt int64
}

type line struct {
	Cluster api.ID `json:"cluster"`
	api.Timeline
}

// Load adds the records of the file to a timeline. If it is damaged, Load adds those before the damage.
func (f *File) Load(t *Timeline) error {
	file, err := f.FS.Open(f.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()
	defer t.Trim()
	for in := json.NewDecoder(io.NewSectionReader(file, 0, math.MaxInt64)); ; {
		var one line
		if err := in.Decode(&one); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if one.Cluster == f.Cluster {
			t.Merge(one.Timeline)
		}
	}
}

// Save appends the changes since the last call. The first call rewrites the file, and so does one after an error.
func (f *File) Save(t *Timeline) error {
	write := f.append
	if f.size >= f.rewriteAt {
		write, f.saved = f.rewrite, 0
	}
	changes, cursor := t.Read(Filter{After: f.saved})
	if cursor == f.saved {
		return nil
	}
	text, err := json.Marshal(line{f.Cluster, changes})
	if err == nil {
		err = write(append(text, '\n'))
	}
	if f.saved = cursor; err != nil {
		f.rewriteAt = 0
	}
	return err
}

func (f *File) append(text []byte) error {
	file, err := f.FS.Open(f.Name)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(text, f.size)
	f.size += int64(len(text))
	return errors.Join(err, file.Close())
}

func (f *File) rewrite(text []byte) error {
	next := f.Name + ".tmp"
	file, err := f.FS.Create(next)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(text, 0)
	if err := errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, f.FS.Remove(next))
	}
	f.size, f.rewriteAt = int64(len(text)), int64(len(text))+appendedBytesMax
	return f.FS.Rename(next, f.Name)
}
