package learners

import (
	"context"
	"errors"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// Admission keeps okapi from overwriting a server that has writes of its own. For that, it returns quorum.ErrNewer.
type Admission interface {
	// Offer is called before a server learns the epoch, with the last one that it has accepted.
	Offer(ctx context.Context, id, accepted, offered int64) error
	// Admit is called when it has told its last zxid, and end after the connection.
	Admit(ctx context.Context, id, last, epoch int64) (end func(sent int64), err error)
	// Open returns the servers that some leader has admitted without calling end.
	Open() []int64
	// CloseBefore takes those out of Open that were admitted in an earlier epoch.
	CloseBefore(ctx context.Context, epoch int64) error
	// RejectNewer stores the verdict for Options.Diverged.
	RejectNewer(ctx context.Context)
}

var errRestored = errors.New("it has followed okapi before a restore, and may have the only copy of later writes: " +
	"stop it, move version-2 out of its dataDir and dataLogDir, and keep that")

// refusal returns why a server may not follow, or nil. If the members have the addresses of the ZooKeeper that they
// have replaced, okapi must not take itself for that.
func (s *Server) refusal(ctx context.Context, id, accepted, offered int64) error {
	var hasReplaced, isRestored bool
	s.o.Member.Read(func(v state.View) {
		hasReplaced, isRestored = len(v.Following().Servers) > 0, v.IsFromBeforeRestore(accepted)
	})
	switch {
	case id == quorum.OkapiID && hasReplaced:
		return errNotLeading
	case s.o.Diverged() != nil:
		return errDiverged
	case id != quorum.OkapiID && isRestored:
		return errRestored
	}
	return s.o.Admission.Offer(ctx, id, accepted, offered)
}

// admissionLevel returns the feature level, within those that differ in what an Admission stores.
func (s *Server) admissionLevel() (level uint64) {
	s.o.Member.Read(func(v state.View) { level = v.Level() })
	return min(max(level, command.LevelLedEpochs-1), command.LevelEpochEnds)
}
