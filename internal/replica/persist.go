package replica

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// Log is the durable log of a member; *wal.Log is one.
// tidy: it is one thing with one implementation, and the simulator wraps it to keep its own record.
type Log interface {
	Append(hs wal.HardState, entries []*raftpb.Entry) error
	Mark(m wal.Mark) error
	Sync() error
	Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error)
	Release(index uint64) (deleted bool, err error)
	ClearCut() error
}

// Persister makes appends durable. Use it from one goroutine at a time.
type Persister struct {
	log Log
	// hard is the newest hard state. A commit index that moved alone waits for the next sync.
	hard wal.HardState
	lags bool // the log does not have hard yet
	// release is up to where the log may drop entries, as far as durable snapshots cover them; 0 if there is nothing
	// left to drop.
	release uint64
	// clearCut says that the cut of the log is settled. The log notes that after the next sync, because the vote that
	// comes with it must be durable first.
	clearCut bool
}

// NewPersister writes to log, whose last hard state is hard.
func NewPersister(log Log, hard wal.HardState) *Persister {
	return &Persister{log: log, hard: hard}
}

// Write writes appends to the log, in order. If it returns sync, they are durable only after Sync. Otherwise they may
// be answered at once. After an error the log cannot be trusted any more, and the member must stop.
func (p *Persister) Write(appends ...*consensus.Append) (sync bool, err error) {
	for _, a := range appends {
		if a.Snapshot != nil || a.Taken != nil {
			if err := p.mark(a); err != nil {
				return false, err
			}
		}
		if a.Hard != nil {
			p.hard = wal.HardState{Term: a.Hard.GetTerm(), Vote: a.Hard.GetVote(), Commit: a.Hard.GetCommit()}
		}
		p.release, p.clearCut = max(p.release, a.Release), p.clearCut || a.ClearCut
		if !a.Sync {
			p.lags = true // only a commit index: it goes out with the next write, or when the log is idle
			continue
		}
		sync, p.lags = true, false
		if err := p.log.Append(p.hard, a.Entries); err != nil {
			return false, fmt.Errorf("append to the log: %w", err)
		}
	}
	return sync, nil
}

// mark tells the log of the snapshot that an append brings, or that was taken here.
func (p *Persister) mark(a *consensus.Append) error {
	mark := a.Taken
	if a.Snapshot != nil {
		md := a.Snapshot.GetMetadata()
		mark = &consensus.Position{Index: md.GetIndex(), Term: md.GetTerm()}
	}
	if err := p.log.Mark(wal.Mark(*mark)); err != nil {
		return fmt.Errorf("mark snapshot in the log: %w", err)
	}
	return nil
}

// Sync makes everything written durable, and then does what had to wait for that. After an error the log cannot be
// trusted any more. The member must stop, and must not retry.
func (p *Persister) Sync() error {
	if err := p.log.Sync(); err != nil {
		return fmt.Errorf("sync the log: %w", err)
	}
	if p.clearCut {
		if err := p.log.ClearCut(); err != nil {
			return fmt.Errorf("clear the cut of the log: %w", err)
		}
		p.clearCut = false
	}
	return nil
}

// Release drops a part of the log that is not needed any more, if there is one. Call it when all answers to a sync have
// gone, and when the log is idle. If the whole old log were dropped at once, nothing could be written for seconds, and
// a leader would lose its leadership. An error means the same as in Sync.
func (p *Persister) Release() error {
	if p.release == 0 {
		return nil
	}
	deleted, err := p.log.Release(p.release)
	if err != nil {
		return fmt.Errorf("drop old entries of the log: %w", err)
	}
	if !deleted {
		p.release = 0
	}
	return nil
}

// Idle does what waits for a pause. It drops old log. It also writes a commit index that has not been written yet, so
// that a restart finds everything applied that was applied before the pause.
func (p *Persister) Idle() error {
	if err := p.Release(); err != nil || !p.lags {
		return err
	}
	p.lags = false
	if err := p.log.Append(p.hard, nil); err != nil {
		return fmt.Errorf("append to the log: %w", err)
	}
	return p.Sync()
}
