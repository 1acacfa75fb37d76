package apply

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// during is a writer that does something else first.
type during struct {
	bytes.Buffer
	once sync.Once
	do   func()
}

func (d *during) Write(b []byte) (int, error) {
	d.once.Do(d.do)
	return d.Buffer.Write(b)
}

// TestBackupKeepsHistory: what is compacted while a backup is written is in it all the same, also when another backup
// has ended meanwhile.
func TestBackupKeepsHistory(t *testing.T) {
	f := newFeeder(t)
	store, c := f.applier.store, command.Caller{Protocol: command.Etcd}
	value := make([]byte, 2*backupBuffer)
	rand.NewChaCha8([32]byte{}).Read(value) // backups are compressed
	for range 3 {
		f.apply(c, &command.Put{Key: "a", Value: value}, &command.Put{Key: "b", Value: value})
	}
	var want bytes.Buffer
	got := during{do: func() {
		if err := WriteBackup(&want, store); err != nil {
			t.Error(err)
		}
		f.apply(c, &command.Compact{Revision: store.published().Revision()})
		store.reclaim(1 << 20)
	}}
	if err := WriteBackup(&got, store); err != nil || !bytes.Equal(got.Bytes(), want.Bytes()) {
		t.Errorf("%d bytes, want %d (%v)", got.Len(), want.Len(), err)
	}
}

// TestBackupsSideBySide: members write backups and snapshots at the same time. The race detector sees what they share.
func TestBackupsSideBySide(t *testing.T) {
	f := newFeeder(t)
	f.apply(command.Caller{Protocol: command.Etcd}, &command.Put{Key: "a"})
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			if err := WriteBackup(io.Discard, f.applier.store); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
}

// fullWriter accepts a number of bytes.
type fullWriter int

func (w *fullWriter) Write(b []byte) (int, error) {
	if *w -= fullWriter(len(b)); *w < 0 {
		return 0, io.ErrShortWrite
	}
	return len(b), nil
}

// TestBackupIsWhole: a backup has the whole state. If it cannot be written to its end, its caller learns that, and the
// store goes on.
func TestBackupIsWhole(t *testing.T) {
	f := newFeeder(t)
	value := make([]byte, 3*backupBuffer/2)
	rand.NewChaCha8([32]byte{}).Read(value) // backups are compressed
	f.apply(command.Caller{Protocol: command.Etcd}, &command.Put{Key: "a", Value: value})
	var out bytes.Buffer
	fs, store := vfs.NewMem(1), f.applier.store
	if err := errors.Join(WriteBackup(&out, store), fs.WriteFile("backup", out.Bytes())); err != nil {
		t.Fatal(err)
	}
	m, err := ReadBackup(fs, "backup", 1)
	if err != nil {
		t.Fatal(err)
	}
	if _, want := store.Digest(); m.Digest() != want {
		t.Errorf("the backup has digest %x, want %x", m.Digest(), want)
	}
	for _, room := range []fullWriter{0, fullWriter(out.Len() - 1)} {
		if err := WriteBackup(&room, store); !errors.Is(err, io.ErrShortWrite) {
			t.Errorf("a backup that lacks a part ends with %v", err)
		}
		f.apply(command.Caller{}, &command.Put{Key: "b"})
		if n := store.PinnedViews(); n > 0 {
			t.Errorf("%d views stay in memory", n)
		}
	}
}
