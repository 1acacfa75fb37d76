package learners

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

const (
	// levelMax is how long clients cannot write before GiveBack gives up.
	levelMax = 5 * time.Second
	// levelInterval is the time between two looks at what the observers have.
	levelInterval = 50 * time.Millisecond
)

// GiveBack lets the observers go on alone, as the ZooKeeper that they were. From then on this cluster has a copy of its
// znodes. servers are the addresses where the servers of the ZooKeeper connect with each other; without any, those that
// this cluster has followed before.
//
// More than half of the voters must have everything: then they elect one of these. voters has their numbers, if these
// are known. After an error the phase may be GivenBack, and the caller ends that.
func (s *Server) GiveBack(ctx context.Context, term uint64, servers []string, voters []int64) error {
	if len(servers) == 0 {
		s.o.Member.Read(func(v state.View) { servers = state.FollowingOf(v).Servers })
	}
	connected, total := countVoters(s.Status(), voters), cmp.Or(len(voters), countServers(servers))
	switch needed := total/2 + 1; {
	case len(servers) == 0:
		return errors.New("this cluster has replaced no ZooKeeper: name the servers that shall go on, such as zk1:2888,zk2:2888,zk3:2888")
	case connected < needed:
		return fmt.Errorf("%d of the %d servers follow this cluster, and %d have to: see okapi follow status", connected, total, needed)
	}
	if err := s.o.Propose(ctx, &command.Follow{Phase: command.GivenBack, Servers: servers, Term: term}); err != nil {
		return err
	}
	if err := s.awaitLevel(ctx, voters, total/2+1); err != nil {
		return err
	}
	return s.o.Propose(ctx, &command.Follow{Phase: command.Following, Term: term})
}

// countVoters returns how many voters are connected. A server may still have its last connection too.
func countVoters(connected []Status, voters []int64) int {
	numbers := map[int64]bool{}
	for _, one := range connected {
		if len(voters) == 0 || slices.Contains(voters, one.ID) {
			numbers[one.ID] = true
		}
	}
	return len(numbers)
}

// countServers returns the number of servers of a ZooKeeper. A single server can be named by the folders of its files.
func countServers(servers []string) int {
	if slices.ContainsFunc(servers, func(one string) bool { return strings.Contains(one, "/") }) {
		return 1
	}
	return len(servers)
}

// awaitLevel waits until enough observers have everything. The error names those that do not.
func (s *Server) awaitLevel(ctx context.Context, voters []int64, needed int) error {
	ctx, cancel := context.WithTimeout(ctx, levelMax)
	defer cancel()
	var zxid int64
	s.o.Member.Read(func(v state.View) { zxid = v.Zxid() })
	for {
		now := s.Status()
		late := slices.DeleteFunc(slices.Clone(now), func(o Status) bool { return o.Has >= zxid })
		if len(late) == 0 && countVoters(now, voters) >= needed {
			return nil
		}
		select {
		case <-time.After(levelInterval):
			continue
		case <-ctx.Done():
		}
		if len(late) == 0 {
			return errors.New("servers have lost their connection meanwhile: nothing has changed")
		}
		var names []string
		for _, o := range late {
			names = append(names, fmt.Sprintf("server.%d (%s)", o.ID, o.Address))
		}
		slices.Sort(names)
		return fmt.Errorf("%s did not get everything within %v: nothing has changed", strings.Join(names, " and "), levelMax)
	}
}
