package zk

import (
	"cmp"
	"errors"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// A reconfig changes the members, as "okapi member" does:
//
//  1. It waits until all requests before it in its connection are answered, because the leader orders membership
//     changes apart from other commands. All writes behind it wait for it.
//  2. It is translated into changes of the current members. These are proposed on the condition that the members are
//     still the same; otherwise the reconfig begins again.
//  3. It publishes where clients will find each new member. The member itself does the same once it has started.
//  4. It is answered like a read of /zookeeper/config.

// configPath is where clients find the members.
const configPath = "/zookeeper/config"

// reconfigs carries out the reconfigs of a connection.
type reconfigs struct {
	conn *conn
	// unpublished are the client addresses that the current reconfig still has to publish. publishing says that one of
	// them has been submitted.
	unpublished []command.PublishMember
	publishing  bool
}

// enter fills the item of a new request.
func (r *reconfigs) enter(it *item) {
	it.kind, it.path, it.reconfig = itemReconfig, configPath, r.conn.req.reconfig
}

// reconfigDisabled reports whether no client can have the right to change the members: there is no super user, and
// access lists count. ZooKeeper then says that reconfiguration is disabled.
func (s *services) reconfigDisabled(v state.View) bool {
	settings, _ := v.Settings()
	return s.digests.Super == "" && s.superSubject == "" && len(s.sasl.SuperUsers) == 0 && !settings.SkipACL
}

// begin begins the reconfig that is item n, the first of the queue.
func (r *reconfigs) begin(n uint64) {
	c := r.conn
	c.updatePosition()
	if c.phase == phaseFinished {
		return
	}
	it := c.queue.at(n)
	caller := command.Caller{Protocol: command.ZooKeeper, Identities: it.identities}
	var change command.ChangeMembers
	if !c.srv.replica.ReadTree(c.at.seq, c.at.zxid, func(v state.View) {
		var members state.Membership
		var code state.Code
		members, change.Since, code = v.MembersForChange(&caller)
		switch {
		case c.srv.reconfigDisabled(v):
			it.code = jute.CodeReconfigDisabled
		case it.reconfig.From != -1 && it.reconfig.From != int64(change.Since)-1:
			it.code = jute.CodeBadVersion
		default:
			// As in ZooKeeper, an invalid request gets its error even if the caller has no right to change the members.
			if change.Changes, it.code = translateReconfig(it.reconfig, members); it.code == jute.CodeOK {
				it.code = reconfigCode(code)
			}
			if it.code == jute.CodeOK && c.srv.isStandalone && slices.ContainsFunc(change.Changes, addsMember) {
				it.code = jute.CodeUnimplemented // as PrepRequestProcessor answers at a standalone server
			}
		}
	}) {
		c.finish(errPositionGone)
		return
	}
	if it.code != jute.CodeOK {
		it.kind = itemRead
		if it.code == jute.CodeNoAuth || it.code == jute.CodeReconfigDisabled {
			r.noteRefused(it.reconfig, errMayNotReconfig)
		}
		return
	}
	if len(change.Changes) == 0 { // It may still correct the client addresses.
		r.unpublished = r.clientAddresses(it)
		r.publish(n)
		return
	}
	it.kind, it.done = itemWrite, false
	if err := c.submit(n, caller, &change); err != nil {
		c.refuse(n, err)
		return
	}
	c.pending++
}

func addsMember(c command.MemberChange) bool { return c.Action == command.AddMember }

// noteRefused writes the changes that a refused reconfig would have made to the audit log.
func (r *reconfigs) noteRefused(request *jute.ReconfigRequest, why error) {
	srv := r.conn.srv
	if srv.audit == nil {
		return
	}
	var change command.ChangeMembers
	srv.notifier.read(func(v state.View) { change.Changes, _ = translateReconfig(request, v.Members()) })
	srv.audit(r.conn.caller, &change, why)
}

// end processes the outcome of a reconfig. It returns false if the outcome is unknown.
func (r *reconfigs) end(a *arrival) bool {
	c := r.conn
	it := c.queue.at(a.n)
	if r.publishing { // Whatever the outcome, the members have changed.
		c.pending--
		if a.err == nil {
			c.setPosition(position{a.result.Seq, a.result.Zxid})
		}
		r.publish(a.n)
		return true
	}
	again := errors.Is(a.err, command.NotDone) || a.result.Code == state.BadVersion && it.reconfig.From == -1
	if a.err != nil && !again {
		return false
	}
	c.pending--
	if again {
		it.kind = itemReconfig
		return true
	}
	c.setPosition(position{a.result.Seq, a.result.Zxid})
	switch it.code = reconfigCode(a.result.Code); {
	case it.code != jute.CodeOK:
	case c.srv.settings.memberNumber() == 0:
		// The end comes with the answer, so that the client sends its next request to another member.
		c.drain(errMemberRemoved)
	default:
		r.unpublished = r.clientAddresses(it)
	}
	r.publish(a.n)
	return true
}

// publish submits the next address that has to be published. If there is none left, item n is answered.
func (r *reconfigs) publish(n uint64) {
	c, it := r.conn, r.conn.queue.at(n)
	r.publishing = false
	if len(r.unpublished) > 0 {
		next := r.unpublished[0]
		r.unpublished = r.unpublished[1:]
		r.publishing = c.submit(n, command.Caller{Protocol: command.ZooKeeper, Identities: it.identities}, &next) == nil
	}
	if !r.publishing {
		it.kind, r.unpublished = itemRead, nil
		return
	}
	it.kind, it.done = itemWrite, false
	c.pending++
}

// clientAddresses returns the addresses for clients that a reconfig names and that are not published yet, for members
// that have not started. Curator's clients ignore members without such an address. So none is published if no other
// member has one: these clients would all go to the new member.
func (r *reconfigs) clientAddresses(it *item) (say []command.PublishMember) {
	c := r.conn
	joining, _ := parseServers(it.reconfig)
	c.srv.replica.ReadTree(c.at.seq, c.at.zxid, func(v state.View) {
		members := v.Members().Members
		published := slices.ContainsFunc(members, func(m state.Member) bool { return m.ZooKeeper != "" })
		for _, s := range joining {
			if !published {
				s.clientAddress = ""
			}
			if v.Level() < command.LevelClickHouse {
				s.elections = 0
			}
			i := slices.IndexFunc(members, func(m state.Member) bool { return m.Number == s.number && m.Name == "" })
			if i < 0 {
				continue
			}
			was := &members[i]
			next := command.PublishMember{ID: was.ID, ZooKeeper: cmp.Or(s.clientAddress, was.ZooKeeper), Elections: cmp.Or(s.elections, was.Elections)}
			if next.ZooKeeper != was.ZooKeeper || next.Elections != was.Elections {
				say = append(say, next)
			}
		}
	})
	return say
}

// reconfigCode returns the number that a client sees for the result of a change.
func reconfigCode(c state.Code) jute.ErrorCode {
	switch c {
	case state.QuorumAtRisk, state.NotCaughtUp:
		return jute.CodeNewConfigNoQuorum
	case state.BadMemberChange, state.PeerURLTaken, state.MemberExists, state.MemberNotFound:
		return jute.CodeBadArguments
	}
	return replyCode(c)
}

// server is a line of ZooKeeper's configuration.
type server struct {
	number uint64
	role   command.Role
	// address is host:port for connections from other members.
	address string
	// elections is the port for elections. It is only shown.
	elections uint16
	// hasClientPort says that there is a port for clients. clientAddress is where clients on other machines reach it,
	// if they can.
	hasClientPort bool
	clientAddress string
}

// translateReconfig returns the changes that lead to the members that a request wants, as ZooKeeper understands it
// (org.apache.zookeeper.server.PrepRequestProcessor.pRequest2Txn, reconfig).
func translateReconfig(r *jute.ReconfigRequest, members state.Membership) ([]command.MemberChange, jute.ErrorCode) {
	joining, code := parseServers(r)
	if code != jute.CodeOK || len(members.Members) == 0 {
		return nil, code
	}
	var changes []command.MemberChange
	stay := slices.Clone(members.Members)
	leave := func(leaves func(m state.Member) bool) {
		for _, m := range stay {
			if leaves(m) {
				changes = append(changes, command.MemberChange{Action: command.RemoveMember, ID: m.ID})
			}
		}
		stay = slices.DeleteFunc(stay, leaves)
	}
	if r.Whole {
		leave(func(m state.Member) bool {
			return !slices.ContainsFunc(joining, func(s server) bool { return s.number == m.Number })
		})
	} else {
		for _, text := range fields(r.Leaving) {
			number, err := strconv.ParseInt(text, 10, 64)
			if err != nil {
				return nil, jute.CodeMarshallingError
			}
			leave(func(m state.Member) bool { return m.Number == uint64(number) })
		}
	}
	for _, s := range joining {
		more, ok := s.join(stay, members.Members[0].PeerURLs[0])
		if !ok {
			return nil, jute.CodeBadArguments
		}
		changes = append(changes, more...)
	}
	return changes, jute.CodeOK
}

// join returns the changes that make a server one of the members. If a member has its number, they give this member the
// address and role. like is a peer URL of another member; it shows whether members use TLS with each other.
func (s *server) join(members []state.Member, like string) (changes []command.MemberChange, ok bool) {
	scheme, _, _ := strings.Cut(like, "://")
	urls, err := netaddr.ParseURLs(scheme + "://" + s.address)
	if err != nil {
		return nil, false
	}
	i := slices.IndexFunc(members, func(m state.Member) bool { return m.Number == s.number })
	if i < 0 {
		return []command.MemberChange{{Action: command.AddMember, Number: s.number, Role: s.role, PeerURLs: urls}}, true
	}
	m := &members[i]
	if urls[0] != m.PeerURLs[0] {
		changes = append(changes, command.MemberChange{Action: command.SetPeerURLs, ID: m.ID, PeerURLs: urls})
	}
	if (s.role == command.Voter) != (m.Role == command.Voter) {
		changes = append(changes, command.MemberChange{Action: command.SetRole, ID: m.ID, Role: s.role})
	}
	return changes, true
}

// fields cuts a list at its commas, as org.apache.zookeeper.common.StringUtils.split does.
func fields(list string) (parts []string) {
	for part := range strings.SplitSeq(list, ",") {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// parseServers reads the servers that should be members. In a whole configuration, a server may have no port for
// clients, and there may be other lines.
func parseServers(r *jute.ReconfigRequest) (servers []server, code jute.ErrorCode) {
	list := r.Joining
	if r.Whole {
		list = strings.ReplaceAll(r.Members, "\n", ",")
	}
	for _, text := range fields(list) {
		key, value, found := strings.Cut(text, "=")
		if r.Whole && (strings.TrimSpace(key) == "version" || text[0] == '#') {
			continue
		}
		if !found || r.Whole && !strings.HasPrefix(key, "server.") {
			return nil, jute.CodeBadArguments
		}
		number, err := strconv.ParseInt(strings.TrimSpace(key[strings.LastIndexByte(key, '.')+1:]), 10, 64)
		if err != nil {
			return nil, jute.CodeMarshallingError
		}
		s, code := parseServer(strings.TrimSpace(value))
		if code == jute.CodeOK && (number <= 0 || !s.hasClientPort && !r.Whole) {
			code = jute.CodeBadArguments
		}
		if code != jute.CodeOK {
			return nil, code
		}
		s.number = uint64(number)
		servers = append(servers, s)
	}
	return servers, jute.CodeOK
}

// parseServer reads host:port:port, host:port:port:role, and either with the address for clients behind a semicolon
// (org.apache.zookeeper.server.quorum.QuorumPeer.QuorumServer).
func parseServer(text string) (s server, code jute.ErrorCode) {
	text, clients, has := strings.Cut(text, ";")
	if _, port := cutHost(clients); has {
		if code = checkPort(port); code != jute.CodeOK {
			return s, code
		}
	}
	host, rest := cutHost(text)
	parts := strings.Split(rest, ":")
	if host == "" || len(parts) < 2 || len(parts) > 3 {
		return s, jute.CodeBadArguments
	}
	for _, port := range parts[:2] {
		if code = checkPort(port); code != jute.CodeOK {
			return s, code
		}
	}
	if len(parts) == 3 {
		switch strings.ToLower(strings.TrimSpace(parts[2])) {
		case "participant":
		case "observer":
			s.role = command.Observer
		default:
			return s, jute.CodeBadArguments
		}
	}
	if parts[0] == parts[1] {
		return s, jute.CodeBadArguments
	}
	if port, err := strconv.ParseUint(parts[1], 10, 16); err == nil {
		s.elections = uint16(port)
	}
	if s.address, s.hasClientPort = host+":"+parts[0], has; has {
		s.clientAddress = netaddr.ClientAddress(host, clients)
		if ip := net.ParseIP(strings.Trim(host, "[]")); s.clientAddress == "" && ip != nil && ip.IsUnspecified() {
			_, port := cutHost(clients)
			s.clientAddress = host + ":" + port // No better address is known, and ZooKeeper shows it like this.
		}
	}
	return s, jute.CodeOK
}

// cutHost splits text behind the host, which may be an IPv6 address in brackets. Text without a colon is a port.
func cutHost(text string) (host, rest string) {
	end := 0
	if strings.HasPrefix(text, "[") {
		end = max(0, strings.IndexByte(text, ']'))
	}
	i := strings.IndexByte(text[end:], ':')
	if i < 0 {
		return "", text
	}
	return text[:end+i], text[end+i+1:]
}

// checkPort returns the error code for a port. ZooKeeper has a different code for a number that is out of range.
func checkPort(text string) jute.ErrorCode {
	switch n, err := strconv.ParseInt(text, 10, 32); {
	case err != nil:
		return jute.CodeBadArguments
	case n < 0 || n > math.MaxUint16:
		return jute.CodeMarshallingError
	}
	return jute.CodeOK
}
