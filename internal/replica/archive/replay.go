package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// Replay makes a state of the past from a snapshot and the log after it. It reads the history on disk and the backups.
type Replay struct {
	// Seed is for state.Load.
	Seed uint64
	// CheckMemory is called while the state grows. Its error ends the replay. It may be nil.
	CheckMemory func(more int64) error
	// SkipsDigests accepts a snapshot or log whose digest differs.
	SkipsDigests bool

	// Machine and Applier are set by Load.
	Machine *state.Machine
	Applier *apply.Applier

	unchecked int // bytes since the last check
}

var (
	// ErrStop ends the reading of entries early.
	ErrStop = errors.New("no more entries are needed")
	// ErrDigest says that all entries were applied, but the state is not the one that the member had.
	ErrDigest = errors.New("it leads to other data than the cluster had: the digests differ")
	// ErrNoMemory wraps the errors of CheckMemory.
	ErrNoMemory = errors.New("not enough memory")
)

// versionBytes is about what a version takes in memory without its value.
const versionBytes = 256

// Load loads the snapshot of an entry, and compares its digest. The name is for errors.
func (r *Replay) Load(ctx context.Context, file *snapshot.Reader, name string, index uint64) error {
	var stopped error
	machine, conf, err := apply.Load(checkedRecords{file, func(bytes int) error {
		stopped = r.grow(ctx, bytes)
		return stopped
	}}, name, r.Seed)
	if r.SkipsDigests {
		machine, err = state.SkipDigest(machine, err)
	}
	if err != nil {
		return cmp.Or(stopped, err)
	}
	if has, _ := machine.Index(); has != index {
		return fmt.Errorf("%s is a snapshot of entry %d, and has the name of another one", name, has)
	}
	r.Machine, r.Applier = machine, apply.NewReplayer(machine, conf)
	return nil
}

// Run calls step for each entry that the state lacks. step calls Apply, or returns an error such as ErrStop. Then Run
// compares the state with end, unless that has no digest.
func (r *Replay) Run(ctx context.Context, entries Pages, end apply.Point, step func(*raftpb.Entry) error) error {
	err := entries(func(page []*raftpb.Entry) error {
		for _, e := range page {
			switch last, _ := r.Machine.Index(); {
			case e.GetIndex() <= last:
				continue
			case e.GetIndex() > last+1:
				return fmt.Errorf("entry %d is missing", last+1)
			}
			seq := r.Machine.View().Seq()
			if err := cmp.Or(step(e), r.grow(ctx, r.bytesSince(seq, e))); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
	if now := apply.PointOf(r.Machine); err == nil && end.Digest != 0 && (now.Index != end.Index || now.Digest != end.Digest && !r.SkipsDigests) {
		err = ErrDigest
	}
	return err
}

// Apply applies the next entry. The state may keep its data.
func (r *Replay) Apply(e *raftpb.Entry) error {
	_, err := r.Applier.Apply(&consensus.Apply{Entries: []*raftpb.Entry{e}})
	r.Machine.SkipCompactedHashes()
	return err
}

// bytesSince estimates the memory of an entry that was applied after a sequence number.
func (r *Replay) bytesSince(seq uint64, e *raftpb.Entry) int {
	return len(e.GetData()) + versionBytes*int(r.Machine.View().Seq()-seq)
}

// grow notes that the state has grown. It returns an error if the caller has gone, or memory is short.
func (r *Replay) grow(ctx context.Context, bytes int) error {
	if r.unchecked += bytes; r.unchecked < pageBytes {
		return nil
	}
	if r.unchecked = 0; r.CheckMemory != nil {
		if err := r.CheckMemory(0); err != nil {
			return fmt.Errorf("%w: %w", ErrNoMemory, err)
		}
	}
	return ctx.Err()
}

// checkedRecords calls check with the size of each record of a snapshot.
type checkedRecords struct {
	*snapshot.Reader
	check func(bytes int) error
}

// Next implements state.Source.
func (c checkedRecords) Next() (kind uint8, data []byte, err error) {
	if kind, data, err = c.Reader.Next(); err == nil {
		err = c.check(len(data) + versionBytes)
	}
	return kind, data, err
}
