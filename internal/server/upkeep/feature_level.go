package upkeep

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// levelInterval is the time between two checks of what all members understand.
const levelInterval = time.Second

// runLevel raises the feature level of the cluster when all members understand more. The leader does it. Two members
// that try at once do no harm, since a level is never lowered.
//
// All members have to confirm it in the same round of questions. A member that is down may come back with the old
// program, and a raised level would stop that program. See levelAtFounding for new clusters.
func (m *Member) runLevel(ctx context.Context) error {
	ticker := time.NewTicker(levelInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		m.maybeRaiseLevel(ctx)
	}
}

// maybeRaiseLevel raises the feature level if this member leads, and all members understand more.
func (m *Member) maybeRaiseLevel(ctx context.Context) {
	status := m.replica.Status()
	if !status.Leads {
		return
	}
	limited, stop := context.WithTimeout(ctx, m.Config.RequestTimeout())
	defer stop()
	common := m.levelOfAll(limited, status.Members)
	if common > m.Level() {
		_, err := m.replica.Propose(limited, command.Caller{}, &command.SetLevel{Level: common})
		if err == nil {
			m.Log.Info("feature level raised: all members understand it", "feature_level", common)
		}
	}
}

// Level is the feature level of the cluster, as far as it is applied here.
func (m *Member) Level() (level uint64) {
	m.replica.Store().Read(func(v state.View) { level = v.Level() })
	return level
}

// levelAtFounding returns the level to assume for members that do not answer. The founders of a cluster agree about its
// id, and all releases that do so understand level 7. So a cluster that begins without some of its members still
// reaches this level. It is 0 for clusters that began without an agreement.
func (m *Member) levelAtFounding() uint64 {
	if len(m.Agreed.Value.Founders) == 0 {
		return 0
	}
	return command.LevelClickHouse
}

// levelOfAll is the highest level that all members understand. It asks them only if the levels in their last handshakes
// are high enough.
func (m *Member) levelOfAll(ctx context.Context, members state.Membership) uint64 {
	peers, linked := m.transport.Status(), make(map[uint64]uint64)
	for _, p := range peers {
		if p.Linked {
			linked[p.ID] = p.Feature
		}
	}
	ask := func() map[uint64]uint64 {
		features, asked := make([]uint64, len(peers)), new(errgroup.Group)
		for i := range peers {
			asked.Go(func() error {
				features[i] = m.transport.FeatureOf(ctx, peers[i].ID)
				return nil
			})
		}
		_ = asked.Wait() // A member that does not answer understands nothing.
		now := make(map[uint64]uint64)
		for i := range peers {
			now[peers[i].ID] = features[i]
		}
		return now
	}
	reported := reportedLevels{unanswered: m.levelAtFounding(), linked: linked, ask: ask}
	return reported.common(m.Identity.MemberID, members, m.Level())
}

// reportedLevels are the highest levels that members understand, as they report them.
type reportedLevels struct {
	unanswered uint64                   // the level of a member that does not answer
	linked     map[uint64]uint64        // of the last handshakes
	ask        func() map[uint64]uint64 // asks all members now
}

// common is the logic of levelOfAll. level is that of the cluster.
func (s *reportedLevels) common(self uint64, members state.Membership, level uint64) uint64 {
	understood := func(by map[uint64]uint64) uint64 {
		reported := make(map[uint64]uint64)
		for _, one := range members.Members {
			reported[one.ID] = s.unanswered
			if by[one.ID] != 0 {
				reported[one.ID] = by[one.ID]
			}
		}
		return cluster.CommonLevel(self, command.LevelNewest, members, reported)
	}
	if common := understood(s.linked); common <= level {
		return common
	}
	return understood(s.ask())
}
