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

// GiveBack returns the steps that let the observers go on alone, as a ZooKeeper. Then this cluster has a copy of its
// znodes. servers are the addresses where the servers of the ZooKeeper connect with each other; without any, those that
// this cluster has followed before.
//
// All servers must have everything. Their logs have a gap where they got okapi's snapshot, and a later leader would
// send such a log to a stale server (LearnerHandler.syncFollower). If the operator names servers, more than half
// are enough. voters has the numbers of those that count, if these are known. After a failed step the phase may be
// GivenBack, and the caller ends that.
func (s *Server) GiveBack(ctx context.Context, term uint64, named, followed []string, voters []int64) (steps []func() error, err error) {
	servers, isNamed := named, len(named) > 0
	if !isNamed {
		servers = followed
	}
	connected, total := countVoters(s.Status(), voters), cmp.Or(len(voters), countServers(servers))
	needed := total
	if isNamed {
		needed = total/2 + 1
	}
	switch {
	case len(servers) == 0:
		return nil, errors.New("this cluster has replaced no ZooKeeper: name the servers that shall go on, such as zk1:2888,zk2:2888,zk3:2888")
	case connected < needed && connected > total/2:
		return nil, fmt.Errorf("%d of the %d servers follow this cluster, and another one would later serve wrong data: let it follow. "+
			"okapi follow status lists those that do. Or move version-2 out of the dataDir and dataLogDir of each other one before it starts again, "+
			"and name all servers: --servers %s", connected, total, strings.Join(servers, ","))
	case connected < needed:
		return nil, fmt.Errorf("%d of the %d servers follow this cluster, and %d have to: see okapi follow status, and the logs of all members. "+
			"After a change of members, repeat okapi follow back", connected, total, needed)
	}
	if err := s.refuseOrphans(); err != nil {
		return nil, err
	}
	return []func() error{
		func() error {
			return s.o.Propose(ctx, &command.Follow{Phase: command.GivenBack, Servers: servers, Term: term})
		},
		func() error { return cmp.Or(s.awaitLevel(ctx, voters, needed), s.refuseOrphans()) },
		func() error { return s.o.Propose(ctx, &command.Follow{Phase: command.Following, Term: term}) },
	}, nil
}

// refuseOrphans returns an error if the ZooKeeper would take the owner of a znode for a dead session. Only its leader
// would delete it, without a transaction (ZooKeeperServer.loadData). Its servers would differ from then on.
func (s *Server) refuseOrphans() (err error) {
	hasOld := slices.ContainsFunc(s.Status(), func(o Status) bool { return o.IsOld })
	s.o.Member.Read(func(v state.View) {
		if path := v.AnyContainerOrTTL(); hasOld && path != "" {
			err = fmt.Errorf("%s is a container or TTL node, which ZooKeeper 3.4 would delete with its children: "+
				"make all such znodes persistent, or upgrade the old servers", path)
		}
		for _, one := range v.AllOwned() {
			_, isSession := v.Session(one.Owner)
			if _, exists := v.ZnodeAt(one.Name); one.Node && exists && !isSession {
				err = fmt.Errorf("%s ends with a lease of etcd, which a ZooKeeper cannot keep: stop its client, or remove it. okapi leases lists all", one.Name)
			}
		}
	})
	return err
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
