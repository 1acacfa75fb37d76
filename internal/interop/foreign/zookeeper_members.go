package foreign

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// Members implements admin.ForeignServers. The znode /zookeeper/config lists the servers. Each server says whether it
// leads, and how far it is.
func (z *zooKeeper) Members(ctx context.Context) (m api.Members, err error) {
	if m, err = z.listServers(ctx); err != nil {
		return m, err
	}
	servers := z.survey(ctx, m.Members)
	leader := slices.IndexFunc(servers, func(s zkFacts) bool { return s.leads() })
	if leader >= 0 {
		m.Leader = m.Members[leader].ID
		m.AnsweredBy = m.Leader // It has answered too, and nobody knows more.
	}
	for i, s := range servers {
		if m.Members[i].Present = cmp.Or(m.Members[i].Present, s.follows()); leader >= 0 {
			m.Members[i].Missing = servers[leader].aheadOf(s)
		}
	}
	return m, nil
}

// listServers returns the servers that one of them lists. That one is Present if there is a leader.
func (z *zooKeeper) listServers(ctx context.Context) (m api.Members, err error) {
	z.listing.Lock() // Requests for the status of all servers come at the same time, and one session is enough.
	defer z.listing.Unlock()
	x, err := z.staleExchange(ctx)
	if err != nil {
		return m, err
	}
	defer x.end()
	q := zkRequest{op: jute.OpGetData, path: "/zookeeper/config"}
	if err := x.all(ctx, &q); err != nil {
		return m, err
	}
	if q.code == jute.CodeOK { // Otherwise the user may not read it, or the server is older than 3.5.
		var r jute.Reader
		r.Reset(q.body)
		m.Members = z.parseServers(string(r.Bytes()))
		z.locate(ctx, m.Members)
	}
	if len(m.Members) == 0 {
		m.Members = []api.Member{{ID: 1, Name: x.conn.server.Address, Role: "voter", ClientURLs: []string{x.conn.server.Address}}}
	}
	self := indexOfServer(m.Members, x.conn)
	m.AnsweredBy = m.Members[self].ID
	if !x.conn.readOnly {
		m.Members[self].Present = new(true)
	}
	return m, nil
}

// indexOfServer returns the index of the server to which a connection leads. If no member has its address, the id of
// the session tells it: that begins with the number of the server that has opened the session.
func indexOfServer(members []api.Member, c *zkConn) int {
	i := slices.IndexFunc(members, func(m api.Member) bool { return slices.Contains(m.ClientURLs, c.server.Address) })
	if i < 0 {
		i = slices.IndexFunc(members, func(m api.Member) bool { return uint64(m.ID) == uint64(c.session)>>56 })
	}
	return max(i, 0)
}

// parseServers reads lines such as server.1=host:2888:3888:participant;0.0.0.0:2181. There may be several addresses,
// separated by |.
func (z *zooKeeper) parseServers(configuration string) (all []api.Member) {
	for line := range strings.Lines(configuration) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		digits, is := strings.CutPrefix(name, "server.")
		number, err := strconv.ParseUint(digits, 10, 64)
		if !is || err != nil {
			continue
		}
		addresses, clients, _ := strings.Cut(value, ";")
		m, host := api.Member{ID: api.ID(number), Name: name, Role: "voter"}, ""
		for one := range strings.SplitSeq(addresses, "|") {
			one = strings.TrimSuffix(one, ":participant")
			if rest, observes := strings.CutSuffix(one, ":observer"); observes {
				one, m.Role = rest, "observer"
			}
			peer := one[:max(strings.LastIndexByte(one, ':'), 0)] // without the port for elections
			if at, _, err := net.SplitHostPort(peer); err == nil {
				host, m.PeerURLs = cmp.Or(host, at), append(m.PeerURLs, peer)
			}
		}
		if host != "" {
			m.ClientURLs = []string{z.clientAddress(host, clients)}
			all = append(all, m)
		}
	}
	return all
}

// clientAddress returns where clients reach a server. clients is the address or port in its line, or empty: then all
// servers have the same port. The line never has the port for TLS.
func (z *zooKeeper) clientAddress(host, clients string) string {
	_, port, err := net.SplitHostPort(z.Servers[0].Address)
	if err != nil {
		port = "2181"
	}
	if at := strings.LastIndexByte(clients, ':'); clients != "" && z.Servers[0].TLS == nil {
		port = clients[at+1:]
		if own := strings.Trim(clients[:max(at, 0)], "[]"); own != "" && !net.ParseIP(own).IsUnspecified() {
			host = own
		}
	}
	return net.JoinHostPort(host, port)
}

// zkFacts is what a server says to the word srvr, by the names in its lines. It is nil if there is no answer.
type zkFacts map[string]string

// facts asks a server for its facts.
func (z *zooKeeper) facts(ctx context.Context, s Server) (zkFacts, error) {
	text, err := askWord(ctx, s, "srvr")
	facts := zkFacts{}
	for line := range strings.Lines(text) {
		if name, value, found := strings.Cut(strings.TrimSpace(line), ": "); found {
			facts[name] = value
		}
	}
	return facts, err
}

// survey asks servers for their facts.
func (z *zooKeeper) survey(ctx context.Context, members []api.Member) []zkFacts {
	all := make([]zkFacts, len(members))
	for i := range members {
		if len(members[i].ClientURLs) == 0 {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, zkQuickDial)
		if facts, err := z.facts(limited, z.server(members[i].ClientURLs[0])); err == nil {
			all[i] = facts
		}
		cancel()
	}
	return all
}

// leads reports whether a server leads, or is the only one.
func (f zkFacts) leads() bool { return f["Mode"] == "leader" || f["Mode"] == "standalone" }

// follows reports whether a server is connected to the leader, or leads itself; nil if that is not known.
func (f zkFacts) follows() *bool {
	switch f["Mode"] {
	case "leader", "standalone", "follower", "observer":
		return new(true)
	}
	return nil
}

// zxid returns the number of the newest transaction; 0 if it is not known.
func (f zkFacts) zxid() uint64 {
	n, _ := strconv.ParseUint(f["Zxid"], 0, 64) // An answer without it leaves 0.
	return n
}

// aheadOf returns how many transactions a leader has that another server lacks; nil if that is not known. After an
// election they are counted from 0, in the lower half of the zxid.
func (f zkFacts) aheadOf(other zkFacts) *uint64 {
	own, others := f.zxid(), other.zxid()
	if own>>32 != others>>32 || other == nil {
		return nil
	}
	return new(own - min(own, others))
}
