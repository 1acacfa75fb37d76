package foreign

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Leases implements admin.ForeignServers. Only an etcd has leases.
func (z *zooKeeper) Leases(context.Context, int64) ([]api.Lease, error) {
	return nil, admin.Refuse(http.StatusNotFound, "no-leases", "a ZooKeeper has sessions and no leases: see okapi sessions")
}

// Sessions implements admin.ForeignServers. The word dump lists the sessions, and cons those whose clients are
// connected to a server. Where neither is permitted, only sessions with ephemeral znodes are known.
func (z *zooKeeper) Sessions(ctx context.Context, server string) ([]api.Session, error) {
	members, err := z.Members(ctx)
	if err != nil {
		return nil, err
	}
	all := map[int64]*api.Session{}
	if server != "" {
		err := z.addClients(ctx, all, memberAt(members.Members, server))
		return z.sorted(all), err
	}
	c, err := z.take(ctx) // to a server that answers: the first one may hang
	if err != nil {
		return nil, err
	}
	z.release(c)
	listed, err := z.dump(ctx, c.server)
	if err != nil {
		owned, err := z.Owned(ctx, nil)
		if err != nil {
			return nil, err
		}
		for i := range owned {
			listed.ephemerals[owned[i].Owner] = append(listed.ephemerals[owned[i].Owner], owned[i].Name)
		}
	}
	for id, paths := range listed.ephemerals {
		all[id] = &api.Session{Ephemerals: len(paths)}
		for _, path := range paths {
			all[id].Nodes = append(all[id].Nodes, api.Name{Path: path})
		}
	}
	for id, timeout := range listed.timeouts {
		all[id] = cmp.Or(all[id], &api.Session{})
		all[id].TimeoutMS = timeout
	}
	for i := range members.Members {
		own := map[int64]*api.Session{}
		_ = z.addClients(ctx, own, &members.Members[i]) // The request for the clients of this server returns the error.
		for id, one := range own {
			all[id] = cmp.Or(all[id], &api.Session{})
			all[id].TimeoutMS, all[id].Connection = one.TimeoutMS, one.Connection
		}
	}
	return z.sorted(all), nil
}

// memberAt returns the server with an address.
func memberAt(members []api.Member, address string) *api.Member {
	i := slices.IndexFunc(members, func(m api.Member) bool { return slices.Contains(m.ClientURLs, address) })
	if i < 0 {
		return &api.Member{Name: address, ClientURLs: []string{address}, Present: new(true)}
	}
	return &members[i]
}

// sorted returns sessions in the order of their ids, without those of this process.
func (z *zooKeeper) sorted(all map[int64]*api.Session) []api.Session {
	z.mu.Lock()
	defer z.mu.Unlock()
	out := make([]api.Session, 0, len(all))
	for id, one := range all {
		if !z.own[id] {
			one.ID = "0x" + strconv.FormatUint(uint64(id), 16)
			out = append(out, *one)
		}
	}
	slices.SortFunc(out, func(a, b api.Session) int { return cmp.Or(len(a.ID)-len(b.ID), strings.Compare(a.ID, b.ID)) })
	return out
}

// zkDump is what a server knows of all sessions.
type zkDump struct {
	timeouts   map[int64]int64 // in ms; 0 if the server does not say it
	ephemerals map[int64][]string
}

// dump returns the sessions that a server knows, and their ephemeral znodes.
func (z *zooKeeper) dump(ctx context.Context, s Server) (zkDump, error) {
	d := zkDump{map[int64]int64{}, map[int64][]string{}}
	var answer struct {
		Sessions   map[string][]int64  `json:"expiry_time_to_session_ids"`
		Ephemerals map[string][]string `json:"session_id_to_ephemeral_paths"`
	}
	text, err := z.report(ctx, s, "dump", "dump", &answer)
	for _, ids := range answer.Sessions {
		for _, id := range ids {
			d.timeouts[id] = 0
		}
	}
	for text, paths := range answer.Ephemerals {
		if id, err := strconv.ParseInt(text, 10, 64); err == nil {
			d.ephemerals[id] = paths
		}
	}
	sessions, ephemerals, _ := strings.Cut(text, "ephemeral nodes dump:")
	for line := range strings.Lines(sessions) {
		// The leader lists ids alone, and the other servers ids and timeouts.
		digits, timeout, _ := strings.Cut(strings.TrimSpace(line), "\t")
		if id, is := parseSession(digits); is {
			d.timeouts[id], _ = strconv.ParseInt(strings.TrimSuffix(timeout, "ms"), 10, 64)
		}
	}
	owner := int64(0)
	for line := range strings.Lines(ephemerals) {
		line = strings.TrimRight(line, "\r\n")
		if path, is := strings.CutPrefix(line, "\t/"); is {
			d.ephemerals[owner] = append(d.ephemerals[owner], "/"+path)
		} else if id, is := parseSession(strings.TrimSuffix(line, ":")); is {
			owner = id
		}
	}
	return d, err
}

// parseSession parses the id of a session, such as 0x1a2b.
func parseSession(text string) (id int64, is bool) {
	digits, is := strings.CutPrefix(text, "0x")
	n, err := strconv.ParseUint(digits, 16, 64)
	return int64(n), is && err == nil
}

// zkClient is a client that is connected to a server.
type zkClient struct {
	Address   string `json:"remote_socket_address"`
	Session   int64  `json:"session_id"`
	TimeoutMS int64  `json:"session_timeout"`
	Since     int64  `json:"established"`
	Received  int64  `json:"packets_received"`
}

// clients returns the clients that are connected to a server.
func (z *zooKeeper) clients(ctx context.Context, s Server) (all []zkClient, err error) {
	var answer struct {
		Clear  []zkClient `json:"connections"`
		Secure []zkClient `json:"secure_connections"`
	}
	text, err := z.report(ctx, s, "cons", "connections", &answer)
	all = slices.Concat(answer.Clear, answer.Secure)
	for line := range strings.Lines(text) { // such as /10.0.0.1:45678[1](queued=0,recved=11,sid=0x1a2b)
		address, fields, is := strings.Cut(strings.TrimSpace(line), "](")
		if !is {
			continue
		}
		address = address[:max(strings.LastIndexByte(address, '['), 0)]
		one := zkClient{Address: address[strings.LastIndexByte(address, '/')+1:]}
		for field := range strings.SplitSeq(strings.TrimSuffix(fields, ")"), ",") {
			name, value, _ := strings.Cut(field, "=")
			into := map[string]*int64{"sid": &one.Session, "to": &one.TimeoutMS, "est": &one.Since, "recved": &one.Received}[name]
			if n, err := strconv.ParseUint(value, 0, 64); into != nil && err == nil {
				*into = int64(n)
			}
		}
		all = append(all, one)
	}
	return all, err
}

// addClients adds the sessions of the clients that are connected to a server.
func (z *zooKeeper) addClients(ctx context.Context, all map[int64]*api.Session, m *api.Member) error {
	if m.Present == nil || len(m.ClientURLs) == 0 {
		return errors.New("it does not answer")
	}
	s := z.server(m.ClientURLs[0])
	clients, err := z.clients(ctx, s)
	for _, one := range clients {
		if one.Session != 0 { // Otherwise it has only sent a word.
			all[one.Session] = &api.Session{
				TimeoutMS:  one.TimeoutMS,
				Connection: &api.Connection{Member: m.Name, Address: one.Address, Since: time.UnixMilli(one.Since)},
			}
		}
	}
	if errors.Is(err, errNotPermitted) {
		if _, err := z.dump(ctx, s); err != nil {
			return fmt.Errorf("%w. Until then, only sessions with ephemeral znodes are listed", err)
		}
	}
	return err
}
