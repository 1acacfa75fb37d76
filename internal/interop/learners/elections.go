package learners

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// electionInterval is the time between two looks at who leads, while a server waits for the answer.
const electionInterval = 100 * time.Millisecond

var errNoCallBack = errors.New("okapi cannot reach its port for elections at the address from which it connects: " +
	"open that port, or set quorumListenOnAllIPs=true")

var errUnlistedLeader = errors.New("its zoo.cfg lacks the leader of okapi: apply what okapi follow back prints, and restart it")

// serveElections tells a server that looks for its leader which member leads.
func (s *Server) serveElections(ctx context.Context, conn net.Conn) {
	if err := conn.SetReadDeadline(time.Now().Add(quorum.ElectionTimeout)); err != nil {
		return
	}
	id, port, err := quorum.ReadElectionHello(conn)
	if err != nil {
		s.o.Log.Debug("a connection for elections ends", "address", conn.RemoteAddr().String(), "reason", err)
		return
	}
	if id < s.o.Number() {
		from := conn.RemoteAddr().String()
		_ = conn.Close() // ZooKeeper keeps the connection that the server with the higher number opens.
		if conn, err = s.callBack(ctx, conn, port); err != nil {
			s.o.Log.Info("this member cannot answer a server that looks for its leader", "server", id, "reason", err)
			s.refuse(Refused{ID: id, Address: from, at: time.Now(), Reason: fmt.Errorf("%w (%w)", errNoCallBack, err)})
			return
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // answerVotes returns.
	} else if err := conn.SetReadDeadline(time.Time{}); err != nil {
		return
	}
	s.answerVotes(ctx, conn, id)
}

// callBack connects to the port for elections of a server, on the machine from which it has connected.
func (s *Server) callBack(ctx context.Context, from net.Conn, port string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(from.RemoteAddr().String())
	if err != nil {
		return nil, err
	}
	if port == "" {
		port = "3888" // A server older than 3.5 does not say it.
	}
	if own := from.LocalAddr().String(); net.JoinHostPort(host, port) == own {
		return nil, fmt.Errorf("%s is okapi's own, so choose another port for --listen-zookeeper-observers", own)
	}
	conn, err := s.o.Dial(ctx, net.JoinHostPort(host, port))
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write(quorum.AppendElectionHello(nil, s.o.Number(), s.o.Elections.Addr().String())); err != nil {
		_ = conn.Close() // It has failed already.
		return nil, err
	}
	return conn, nil
}

// answerVotes answers each vote with that of this member, until the connection ends. The server keeps the connection
// for its next election.
func (s *Server) answerVotes(ctx context.Context, conn net.Conn, id int64) {
	in := bufio.NewReader(conn)
	for vote, err := quorum.ReadVote(in); err == nil; vote, err = quorum.ReadVote(in) {
		leader, isHere := s.o.Member.Leader()
		for ; leader == 0; leader, isHere = s.o.Member.Leader() {
			if !wait.Sleep(ctx, electionInterval) {
				return
			}
		}
		if vote.LacksServer(leader) {
			s.refuse(Refused{ID: id, Address: conn.RemoteAddr().String(), at: time.Now(), Reason: errUnlistedLeader})
		}
		if err := conn.SetWriteDeadline(time.Now().Add(quorum.ElectionTimeout)); err != nil {
			return
		}
		if _, err := conn.Write(quorum.AppendVote(nil, leader, isHere)); err != nil {
			return
		}
	}
}
