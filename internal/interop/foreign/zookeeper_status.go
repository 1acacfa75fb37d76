package foreign

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Status implements admin.ForeignServers. Any server says a little to the word srvr. The word mntr says more, and has
// to be permitted.
func (z *zooKeeper) Status(ctx context.Context, server string) (api.Status, error) {
	at := z.server(server)
	members, err := z.listServers(ctx)
	if err != nil {
		return api.Status{}, err
	}
	self, err := z.indexOfAddress(ctx, members.Members, at)
	if err != nil {
		return api.Status{}, err
	}
	facts, err := z.facts(ctx, at)
	if err != nil {
		return api.Status{}, err
	}
	counters, hidden := z.counters(ctx, at)
	facts["Mode"] = cmp.Or(facts["Mode"], counters["server_state"])
	own := &members.Members[self]
	own.Present = cmp.Or(facts.follows(), own.Present)
	sessions, connections := z.ownConnections(at)
	out := api.Status{Time: time.Now(), Member: api.MemberStatus{
		ID: own.ID, Name: own.Name, Committed: facts.zxid(), Applied: facts.zxid(), Disk: api.DiskStatus{Free: -1},
		ZooKeeperClients: max(0, int(zkCounters(facts).number("Connections"))-connections),
	}, Cluster: api.ClusterStatus{Members: members.Members, Nodes: int(zkCounters(facts).number("Node count")), Compacted: -1}}
	out.Member.Version, _, _ = strings.Cut(cmp.Or(facts["Zookeeper version"], counters["version"]), "-")
	if facts["Mode"] == "read-only" {
		out.Member.WaitsFor = "it has no connection to a majority of the servers, and serves reads only"
	}
	if hidden != nil {
		out.Member.Incomplete, out.Cluster.Sessions = hidden.Error(), -1
	} else {
		out.Member.Started = out.Time.Add(-time.Duration(counters.number("uptime")) * time.Millisecond)
		out.Member.Limits = []api.Limit{{
			Flag: api.OpenFiles,
			Used: counters.number("open_file_descriptor_count"),
			Max:  counters.number("max_file_descriptor_count"),
		}}
		out.Cluster.Quotas = []api.Quota{{For: "znodes", Used: counters.number("approximate_data_size"), Max: -1}}
		out.Cluster.Sessions = max(0, int(counters.number("global_sessions"))-sessions)
	}
	if facts.leads() {
		out.Cluster.Leader = own.ID
		z.findAbsent(ctx, &out, counters)
	}
	return out, nil
}

// indexOfAddress returns the index of the server at an address.
func (z *zooKeeper) indexOfAddress(ctx context.Context, members []api.Member, s Server) (int, error) {
	if len(members) == 1 || slices.ContainsFunc(members, func(m api.Member) bool { return slices.Contains(m.ClientURLs, s.Address) }) {
		return indexOfServer(members, &zkConn{server: s}), nil
	}
	c, err := z.dialServer(ctx, s, zkSession{timeout: zkSessionTimeout})
	if errors.Is(err, errNoSession) {
		err = whyNoSession(ctx, s)
	}
	if err != nil {
		return 0, err
	}
	c.close()
	return indexOfServer(members, c), nil
}

// ownConnections returns how many sessions and connections to a server are those of this command.
func (z *zooKeeper) ownConnections(s Server) (sessions, connections int) {
	z.mu.Lock()
	defer z.mu.Unlock()
	connections = 1 // the one that asks
	for _, c := range z.idle {
		if c.server.Address == s.Address {
			connections++
		}
	}
	return len(z.idle), connections
}

// findAbsent finds out which voters have no connection to the leader. The leader says how many have one. So if some
// servers are missing there, and as many do not answer here, it is these.
func (z *zooKeeper) findAbsent(ctx context.Context, s *api.Status, leader zkCounters) {
	voters, absent := 0, []int{}
	for _, m := range s.Cluster.Members {
		if m.Role == "voter" {
			voters++
		}
	}
	missing := voters - 1 - int(leader.number("synced_followers"))
	if leader["synced_followers"] == "" || missing <= 0 {
		return
	}
	for i, facts := range z.survey(ctx, s.Cluster.Members) {
		m := &s.Cluster.Members[i]
		if m.Present = cmp.Or(m.Present, facts.follows()); m.Role == "voter" && m.Present == nil {
			absent = append(absent, i)
		}
	}
	if len(absent) == missing {
		for _, i := range absent {
			s.Cluster.Members[i].Present = new(false)
		}
	}
}

// zkCounters are the values of the word mntr, by their names without the prefix zk_.
type zkCounters map[string]string

// counters returns the counters of a server.
func (z *zooKeeper) counters(ctx context.Context, s Server) (zkCounters, error) {
	var values map[string]any
	text, err := z.report(ctx, s, "mntr", "monitor", &values)
	if err != nil {
		return nil, err
	}
	all := zkCounters{}
	for name, value := range values {
		all[name] = fmt.Sprint(value)
	}
	for line := range strings.Lines(text) {
		if name, value, found := strings.Cut(strings.TrimSpace(line), "\t"); found {
			all[strings.TrimPrefix(name, "zk_")] = value
		}
	}
	return all, nil
}

// number returns the value of a counter; 0 if it is none.
func (c zkCounters) number(name string) int64 {
	value, _ := strconv.ParseFloat(c[name], 64)
	return int64(value)
}
