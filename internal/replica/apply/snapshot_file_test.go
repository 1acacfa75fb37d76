package apply

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// A disk that has room for two snapshots, and not for a third, takes new ones all the same: the older one goes. Were it
// kept, the log would never be dropped.
func TestSnapshotFindsRoom(t *testing.T) {
	f, disk := newFeeder(t), vfs.NewMem(1)
	value := make([]byte, 100<<10) // nothing packs it
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	f.apply(command.Caller{}, &command.Put{Key: "large", Value: value})
	write := func() error {
		f.apply(command.Caller{}, &command.Put{Key: "k"})
		_, err := WriteSnapshot(disk, "snap", f.applier.store)
		return err
	}
	if err := errors.Join(write(), write()); err != nil {
		t.Fatal(err)
	}
	const plenty = 1 << 30
	disk.SetFaults(vfs.Faults{LimitBytes: plenty})
	free, err := disk.Free("snap")
	if err != nil {
		t.Fatal(err)
	}
	disk.SetFaults(vfs.Faults{LimitBytes: plenty - free + 50<<10}) // half of what a snapshot takes
	if err := write(); !vfs.IsNoSpace(err) {
		t.Fatalf("a third snapshot ends with %v, want that there is no room", err)
	}
	if names, err := disk.ReadDir("snap"); err != nil || len(names) != 1 {
		t.Errorf("then the disk has %v (%v), want the newest snapshot alone", names, err)
	}
	if err := write(); err != nil {
		t.Errorf("the next one ends with %v", err)
	}
}

// A disk that hangs while a snapshot begins keeps nobody from reading the state, nor from applying what is committed.
func TestSnapshotBeginsWithoutLocks(t *testing.T) {
	store, disk := newFeeder(t).applier.store, vfs.NewMem(1)
	disk.SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
		if !store.whole.TryLock() {
			t.Fatalf("%v of %s while nothing can be applied", op.Kind, op.Name)
		}
		store.whole.Unlock()
		if !store.mu.TryLock() {
			t.Fatalf("%v of %s while the state is locked", op.Kind, op.Name)
		}
		store.mu.Unlock()
		return nil
	}})
	if _, err := WriteSnapshot(disk, "snap", store); err != nil {
		t.Fatal(err)
	}
}

// TestSnapshotsNameTheirReaders: the files of a cluster say in their first bytes which programs can read them.
func TestSnapshotsNameTheirReaders(t *testing.T) {
	for level, want := range map[uint64]uint32{2: 1, 3: 2, 4: 2, 5: 3} {
		f := newFeeder(t)
		f.apply(command.Caller{}, &command.SetLevel{Level: level})
		fs := vfs.NewMem(1)
		done, err := WriteSnapshot(fs, "snap", f.applier.store)
		if err != nil {
			t.Fatal(err)
		}
		r, err := snapshot.Open(fs, snapshot.Name("snap", done.Index, done.Term))
		if err != nil {
			t.Fatal(err)
		}
		if got := r.Meta().Format; got != want {
			t.Errorf("level %d: files of format %d, want %d", level, got, want)
		}
	}
}

// TestSavedZxid: the store knows what is in the newest snapshot on disk.
func TestSavedZxid(t *testing.T) {
	f, disk := newFeeder(t), vfs.NewMem(1)
	store := f.applier.store
	for range 2 {
		f.apply(command.Caller{}, &command.Put{Key: "k"})
		want := store.published().Zxid()
		if store.Saved().Zxid >= want {
			t.Errorf("zxid %d is saved before there is a snapshot of it", want)
		}
		done, err := WriteSnapshot(disk, "snap", store)
		if err != nil || done.Index != f.index || done.Term != 1 || done.Conf != f.applier.Conf() {
			t.Fatalf("a snapshot of entry %d is described as %+v, %v", f.index, done, err)
		}
		f.apply(command.Caller{}, &command.Put{Key: "k"})
		if got := store.Saved().Zxid; got != want {
			t.Errorf("zxid %d is saved, want %d", got, want)
		}
	}
}

// TestSnapshotWithoutFile: a snapshot whose file cannot even be created fails, and the store goes on.
func TestSnapshotWithoutFile(t *testing.T) {
	f, disk := newFeeder(t), vfs.NewMem(1)
	disk.SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate {
			return vfs.ErrInjected
		}
		return nil
	}})
	if _, err := WriteSnapshot(disk, "snap", f.applier.store); !errors.Is(err, vfs.ErrInjected) {
		t.Errorf("it ends with %v, want %v", err, vfs.ErrInjected)
	}
	f.apply(command.Caller{}, &command.Put{Key: "k"})
}
