package replica

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// clusterEvents logs the events of the cluster: a new leader, a lost quorum, and changes of members. Each event is one
// line.
type clusterEvents struct {
	log    *slog.Logger
	nameOf func(id uint64) string
	// logDelay is how long there may be no leader before that is logged. An election takes less.
	logDelay time.Duration

	leader   uint64    // the last one in the log
	name     string    // of that leader at that time; it may have left the cluster since
	since    time.Time // since when there has been no leader; zero if there is one
	waits    bool      // the lost quorum is in the log
	members  state.Membership
	followed bool // members is set

	keysNearQuota, treeNearQuota bool // these are in the log
}

// runClusterEvents checks for events at each change of leader, and regularly. It starts when the member serves. Before
// that, runServing logs what it waits for, and what it reads from its log is not new.
func (r *Replica) runClusterEvents(ctx context.Context) error {
	election := time.Duration(r.opts.ElectionTicks) * time.Duration(r.opts.TickMS) * time.Millisecond
	s := clusterEvents{log: r.opts.Logger, nameOf: r.Names.Of, logDelay: 2 * election}
	select {
	case <-ctx.Done():
		return nil
	case <-r.serving:
	}
	looks := time.NewTimer(election / 2)
	defer looks.Stop()
	for {
		now := r.Status()
		s.logLeader(&now, r.opts.Clock.Now())
		s.logMembers(r.store.Members())
		var sizes state.Sizes
		var bounds command.Settings
		r.store.Read(func(v state.View) {
			sizes = v.Sizes()
			bounds, _ = v.Settings()
		})
		s.logSizes(sizes, &bounds)
		select {
		case <-ctx.Done():
			return nil
		case <-looks.C:
			looks.Reset(clock.Aligned(time.Now(), election/2))
		case <-r.leaderChanged:
		}
	}
}

// logLeader logs a new leader, and that there has been none for a while.
func (s *clusterEvents) logLeader(now *consensus.Status, at time.Time) {
	if now.Leader == 0 {
		if s.since.IsZero() {
			s.since = at
		}
		if !s.waits && at.Sub(s.since) >= s.logDelay {
			s.waits = true
			s.log.Warn("quorum is lost: writes wait, and so do reads that must be current", "reason", NotServingReason(*now))
		}
		return
	}
	s.since = time.Time{}
	former, moved := s.name, s.leader != now.Leader
	if moved {
		s.leader, s.name = now.Leader, s.nameOf(now.Leader)
	}
	switch {
	case s.waits:
		s.waits = false
		s.log.Info("quorum is back", "leader", s.name, "term", now.Term)
	case !moved:
	case now.Leads:
		s.log.Info("this member leads the cluster now", withFormer(former, "term", now.Term)...)
	default:
		s.log.Info("another member leads the cluster now", withFormer(former, "leader", s.name, "term", now.Term)...)
	}
}

func withFormer(former string, attrs ...any) []any {
	if former == "" {
		return attrs
	}
	return append(attrs, "former", former)
}

// hasNoAddress tells whether the address of a member is not known yet. Servers of a former ZooKeeper cluster begin like
// that, with their names as hosts.
func hasNoAddress(m *state.Member) bool {
	return strings.HasPrefix(m.Name, "server.") && len(m.PeerURLs) == 1 && strings.HasSuffix(m.PeerURLs[0], "://"+m.Name+":2888")
}

// logMembers logs the changes of members since its last call. Members that have left come first. A new one may have
// the address of one of them, and has the same name in the log as long as it has none of its own.
func (s *clusterEvents) logMembers(now state.Membership) {
	was, followed := s.members, s.followed
	s.members, s.followed = now, len(now.Members) > 0
	if !followed {
		return
	}
	for i := range was.Members {
		if m := &was.Members[i]; now.WasRemoved(m.ID) {
			s.log.Info("a member left the cluster", "member", nameOf(m))
		}
	}
	for i := range now.Members {
		m := &now.Members[i]
		before, known := was.ByID(m.ID)
		switch {
		case !known:
			s.log.Info("a member joined the cluster", "member", nameOf(m), "role", m.Role.String(), "addresses", m.PeerURLs)
		case before.Role != m.Role && m.Role == command.Voter:
			s.log.Info("a member votes now", "member", nameOf(m))
		case before.Role != m.Role:
			s.log.Info("a member no longer votes", "member", nameOf(m), "role", m.Role.String())
		}
		if known && !slices.Equal(before.PeerURLs, m.PeerURLs) && !hasNoAddress(&before) {
			s.log.Info("a member has moved", "member", nameOf(m), "addresses", m.PeerURLs, "former", before.PeerURLs)
		}
	}
}
