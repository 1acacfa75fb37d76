package follow

import (
	"context"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// The state has the addresses or directories of a source at its last whole copy. If an operator corrects them later,
// the Record has the new ones.

// Move says that a source which the state has at From was last followed at To.
type Move struct {
	From []string `json:"from"`
	To   []string `json:"to"`
}

// Apply returns where a source is that the state has at these servers.
func (m Move) Apply(servers []string) []string {
	if slices.Equal(servers, m.From) {
		return m.To
	}
	return servers
}

// Following is View.Following, with the servers where the ZooKeeper was last followed.
func (s *Records) Following(v state.View) state.Following {
	now := v.Following()
	r, _ := s.In(v)
	now.Servers = r.Moved.Apply(now.Servers)
	return now
}

// FollowedEtcd is View.FollowedEtcd, with the servers where the etcd was last followed.
func (s *Records) FollowedEtcd(v state.View) state.FollowedEtcd {
	now := v.FollowedEtcd()
	r, _ := s.In(v)
	now.Servers = r.Moved.Apply(now.Servers)
	return now
}

// SetServers stores where the source is. Call it after a connection there has passed the checks of its history.
func (s *Records) SetServers(ctx context.Context, servers []string) error {
	return s.Update(ctx, func(v state.View, r *Record) error {
		copied := v.Following().Servers
		if s.source == command.SourceEtcd {
			copied = v.FollowedEtcd().Servers
		}
		if r.Moved = (Move{}); len(copied) > 0 && !slices.Equal(copied, servers) {
			r.Moved = Move{From: copied, To: servers}
		}
		return nil
	})
}

// Servers returns where the source is: as this member's flag says, where it was last followed, or as the flag of
// another member says.
func (s *Records) Servers(followed []string) []string {
	if len(s.Own.Servers) == 0 && len(followed) > 0 {
		return followed
	}
	return s.Flags().Servers
}
