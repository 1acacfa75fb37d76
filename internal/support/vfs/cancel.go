package vfs

import "context"

// WithCancel returns fsys for long work that can become useless. Once done is closed, reading and writing its files
// fails with context.Canceled.
func WithCancel(done <-chan struct{}, fsys FS) FS { return cancelableFS{fsys, done} }

// cancelableFS is the FS that WithCancel returns.
type cancelableFS struct {
	FS
	done <-chan struct{}
}

// Create implements Files.
func (p cancelableFS) Create(name string) (File, error) { return p.wrap(p.FS.Create(name)) }

// Open implements Files.
func (p cancelableFS) Open(name string) (File, error) { return p.wrap(p.FS.Open(name)) }

func (p cancelableFS) wrap(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return cancelableFile{f, p.done}, nil
}

// cancelableFile is a file of a cancelableFS.
type cancelableFile struct {
	File
	done <-chan struct{}
}

// ReadAt implements io.ReaderAt.
func (f cancelableFile) ReadAt(p []byte, offset int64) (int, error) {
	select {
	case <-f.done:
		return 0, context.Canceled
	default:
		return f.File.ReadAt(p, offset)
	}
}

// WriteAt implements io.WriterAt.
func (f cancelableFile) WriteAt(p []byte, offset int64) (int, error) {
	select {
	case <-f.done:
		return 0, context.Canceled
	default:
		return f.File.WriteAt(p, offset)
	}
}
