package zkadmin

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"
)

// Ensemble is the cluster as a member knows it.
type Ensemble struct {
	// Serves says that the member serves clients.
	Serves bool
	// Zxid is that of the newest state at this member.
	Zxid int64
	// Self and Leader are the numbers of this server and of the leader; 0 is none.
	Self, Leader uint64
	// Servers are all members, by their numbers.
	Servers []Peer
}

// Peer is one server of an ensemble.
type Peer struct {
	// Number is that of server.N in zoo.cfg.
	Number uint64
	// Votes says that the server is not an observer.
	Votes bool
	// Addresses are for the other servers, and Client is for clients, as host:port. Client is empty if none is
	// published.
	Addresses []string
	Client    string
	// IsFollower says that this member is the leader and is connected to the server. Since is when that connection
	// began.
	IsFollower bool
	Since      time.Time
	// Sent and Received count the bytes of messages. Queued is the number of bytes that wait to be sent.
	Sent, Received, Queued int64
}

// server returns the server with a number; nil if there is none.
func (e *Ensemble) server(number uint64) *Peer {
	if i := slices.IndexFunc(e.Servers, func(p Peer) bool { return p.Number == number }); i >= 0 {
		return &e.Servers[i]
	}
	return nil
}

// alone reports whether there are no other members. Then a ZooKeeper is not part of an ensemble.
func (e *Ensemble) alone() bool { return len(e.Servers) < 2 }

// leader shows the leader.
func (q *request) leader() {
	e := q.server.Member.Ensemble()
	if e.alone() {
		q.put("is_leader", false)
		q.answer.err = "server is not initialized"
		return
	}
	address := ""
	if p := e.server(e.Leader); p != nil && len(p.Addresses) > 0 {
		address, _, _ = net.SplitHostPort(p.Addresses[0])
	}
	q.add(field{"is_leader", e.Self == e.Leader}, field{"leader_id", e.Leader}, field{"leader_ip", address})
}

// observers lists the members without a vote that follow this one.
func (q *request) observers() {
	e, all := q.server.Member.Ensemble(), []any{}
	for i := range e.Servers {
		p := &e.Servers[i]
		if p.Votes || !p.IsFollower {
			continue
		}
		all = append(all, fields{
			{"remote_socket_address", "/" + first(p.Addresses)}, {"sid", p.Number}, {"established", p.Since.UnixMilli()}, {"queued_packets_size", p.Queued},
			{"bytes_received", p.Received}, {"bytes_sent", p.Sent},
		})
	}
	q.add(field{"synced_observers", len(all)}, field{"observers", list(slices.Values(all))})
}

func first(all []string) string {
	if len(all) == 0 {
		return ""
	}
	return all[0]
}

// votingView lists the members that vote.
func (q *request) votingView() {
	e, all := q.server.Member.Ensemble(), fields{}
	for _, p := range e.Servers {
		if p.Votes && !e.alone() {
			all = append(all, field{strconv.FormatUint(p.Number, 10), fields{
				{"server_addresses", p.Addresses}, {"election_addresses", p.Addresses}, {"client_address", p.Client}, {"learner_type", "participant"},
			}})
		}
	}
	q.put("current_config", all)
}

// zabState shows the role of this member. The address for elections is the one for all other messages between members.
func (q *request) zabState() {
	e := q.server.Member.Ensemble()
	self := e.server(e.Self)
	if e.alone() || self == nil {
		q.add(field{"voting", false}, field{"zabstate", ""})
		return
	}
	phase := "broadcast"
	if e.Leader == 0 {
		phase = "election"
	}
	q.add(
		field{"myid", e.Self}, field{"is_leader", e.Self == e.Leader},
		field{"quorum_address", addresses(self.Addresses)}, field{"election_address", addresses(self.Addresses)},
		field{"client_address", self.Client}, field{"voting", self.Votes}, field{"last_zxid", fmt.Sprintf("0x%x", uint64(e.Zxid))},
		field{"zab_epoch", e.Zxid >> 32}, field{"zab_counter", e.Zxid & (1<<32 - 1)}, field{"zabstate", phase},
	)
}

// addresses describes the addresses of one server (org.apache.zookeeper.server.quorum.MultipleAddresses). It does not
// check whether they can be reached.
func addresses(all []string) fields {
	hosts, ports, any := []string{}, []any{}, []string{}
	for _, a := range all {
		host, port, _ := net.SplitHostPort(a)
		number, _ := strconv.Atoi(port)
		hosts, ports, any = append(hosts, host), append(ports, number), append(any, "0.0.0.0:"+port)
	}
	return fields{
		{"empty", len(all) == 0},
		{"all_addresses", all},
		{"wildcard_addresses", any},
		{"all_ports", list(slices.Values(ports))},
		{"all_host_strings", hosts},
		{"one", first(all)},
	}
}
