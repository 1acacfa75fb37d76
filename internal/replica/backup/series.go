package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/archive"
)

// Place is where backups are.
type Place struct {
	Bucket bucket.Bucket
	// Keys encrypt new files. With nil, new files are not encrypted, and encrypted ones cannot be read.
	Keys *bucket.Keys
	// Location is the bucket as the user names it.
	Location string
	// SkipsDigests is for archive.Replay.
	SkipsDigests bool
	// checkMemory is for archive.Replay.
	checkMemory func(more int64) error
}

// Open returns the place at a location, which is s3://BUCKET/PREFIX or a folder. keyFile may be empty.
func Open(location, keyFile string) (p Place, err error) {
	p.Location = location
	if p.Keys, err = bucket.ReadKeys(keyFile); err != nil {
		return p, fmt.Errorf("--backup-key-file: %w", err)
	}
	p.Bucket, err = bucket.Open(location)
	return p, err
}

// Series is the backups of one cluster.
type Series struct {
	Place

	// Folder is its folder in the bucket. If the location names the series itself, this and the next two are zero.
	Folder string
	// Begun is when the series began. Cluster is the random id of the cluster's founding.
	Begun   time.Time
	Cluster uint64
}

func (p Place) newSeries(cluster uint64, begun time.Time) Series {
	return Series{p, fmt.Sprintf("%s-%016x", begun.UTC().Format(secondLayout), cluster), begun, cluster}
}

// parseSeries reads the name of a series' folder.
func (p Place) parseSeries(folder string) (Series, bool) {
	at, id, _ := strings.Cut(folder, "-")
	begun, timeErr := time.Parse(secondLayout, at)
	cluster, idErr := strconv.ParseUint(id, 16, 64)
	return Series{p, folder, begun, cluster}, timeErr == nil && idErr == nil
}

// Series returns the series in a place, the oldest first. The place may itself be the folder of a series.
func (p Place) Series(ctx context.Context) (all []Series, err error) {
	found, err := p.Bucket.List(ctx, "", "")
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", p.Location, err)
	}
	for _, f := range found {
		if s, ok := p.parseSeries(f.Name); ok {
			all = append(all, s)
		}
	}
	if !slices.ContainsFunc(found, func(f bucket.File) bool { return f.Name == snapshotFolder }) {
		return all, nil
	}
	snapshots, err := Series{Place: p}.Snapshots(ctx) // Other programs have such a folder too.
	if len(snapshots) > 0 {
		all = slices.Insert(all, 0, Series{Place: p})
	}
	return all, err
}

// String returns the location of the series, as a user can name it.
func (s Series) String() string {
	return strings.TrimSuffix(strings.TrimSuffix(s.Location, "/")+"/"+s.Folder, "/")
}

// Snapshots returns the snapshots, the oldest first.
func (s Series) Snapshots(ctx context.Context) ([]File, error) {
	return s.list(ctx, snapshotFolder, "")
}

// Logs returns the files of the log that end behind an entry, sorted by their ends.
func (s Series) Logs(ctx context.Context, behind uint64) ([]File, error) {
	return s.list(ctx, logFolder, fmt.Sprintf("%016x", behind+1))
}

func (s Series) list(ctx context.Context, folder, after string) (files []File, err error) {
	found, err := s.Bucket.List(ctx, path.Join(s.Folder, folder), after)
	if err != nil {
		return nil, fmt.Errorf("list %s/%s: %w", s, folder, err)
	}
	for _, one := range found {
		if f, ok := parseName(folder + "/" + one.Name); ok {
			f.Bytes = one.Bytes
			files = append(files, f)
		}
	}
	return files, nil
}

// Verified returns when a member last restored the series and found it right. It is zero if none has.
func (s Series) Verified(ctx context.Context) (last time.Time, err error) {
	found, err := s.Bucket.List(ctx, path.Join(s.Folder, verifiedFolder), "")
	if err != nil {
		return last, fmt.Errorf("list %s/%s: %w", s, verifiedFolder, err)
	}
	for _, f := range found {
		if at, err := time.Parse(secondLayout, f.Name); err == nil {
			last = at
		}
	}
	return last, nil
}

// put stores a file, encrypted if there are keys.
func (s Series) put(ctx context.Context, name string, fill func(to io.Writer) error) error {
	write := fill
	if s.Keys != nil {
		name, write = name+encryptedSuffix, func(to io.Writer) error { return s.Keys.Encrypt(to, fill) }
	}
	if err := s.Bucket.Put(ctx, path.Join(s.Folder, name), write); err != nil {
		return fmt.Errorf("write to %s: %w", s, err)
	}
	return nil
}

// errNoKey says that a file is encrypted, and the user has named no key.
var errNoKey = errors.New("it is encrypted: name the file with its key by --backup-key-file")

// open reads a file into memory. So no decrypted copy gets onto a disk.
func (s Series) open(ctx context.Context, f File) (*snapshot.Reader, error) {
	content, err := s.read(ctx, f)
	if err != nil {
		return nil, fmt.Errorf("read %s/%s: %w", s, f.Name, err)
	}
	return snapshot.OpenBytes(s.String()+"/"+f.Name, content)
}

func (s Series) read(ctx context.Context, f File) (content []byte, err error) {
	err = s.get(ctx, f, func(from io.Reader) error {
		if s.checkMemory != nil {
			if err := s.checkMemory(f.Bytes); err != nil {
				return fmt.Errorf("%w: %w", archive.ErrNoMemory, err)
			}
		}
		all := bytes.NewBuffer(make([]byte, 0, f.Bytes+bytes.MinRead))
		_, err := all.ReadFrom(from)
		content = all.Bytes()
		return err
	})
	return content, err
}

// get calls fn with the decrypted content of a file.
func (s Series) get(ctx context.Context, f File, fn func(from io.Reader) error) error {
	if f.isEncrypted() && s.Keys == nil {
		return errNoKey
	}
	body, err := s.Bucket.Get(ctx, path.Join(s.Folder, f.Name))
	if err != nil {
		return err
	}
	defer body.Close()
	from := io.Reader(body)
	if f.isEncrypted() {
		if from, err = s.Keys.Decrypt(body); err != nil {
			return err
		}
	}
	return fn(from)
}

// lacksKey reports whether a file is encrypted with a key that the place does not have.
func (s Series) lacksKey(ctx context.Context, f File) bool {
	return f.isEncrypted() && errors.Is(s.get(ctx, f, func(io.Reader) error { return nil }), bucket.ErrWrongKey)
}
