package apply

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// Point is a place in the log between two entries, with the counters and the digest of the state there.
type Point struct {
	consensus.Position
	state.Moment

	Zxid   int64
	Digest uint64
}

// PointOf returns where a machine is. It must be between two entries.
func PointOf(m *state.Machine) Point {
	v := m.View()
	p := Point{Moment: v.Moment(), Zxid: v.Zxid(), Digest: m.Digest()}
	p.Index, p.Term = v.Index()
	return p
}

// Point returns where the state is after the last applied entry.
func (s *Store) Point() Point {
	s.whole.Lock()
	defer s.whole.Unlock()
	s.mu.RLock()
	defer s.mu.RUnlock()
	return PointOf(s.machine)
}

// Saved returns where the newest snapshot on disk ends.
func (s *Store) Saved() Point { return *s.saved.Load() }

// TimeOf returns the time with which the leader has stamped an entry, in milliseconds since the epoch; 0 if it has
// none.
func TimeOf(e *raftpb.Entry) (ms int64, err error) {
	var batch command.Batch
	switch {
	case e.GetType() != raftpb.EntryNormal:
		_, err = decodeChange(e, &batch)
	case len(e.GetData()) > 0:
		err = command.DecodeBatch(e.GetData(), &batch)
	}
	return batch.Time, err
}
