package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/learners"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/zk"
)

// memberNumberOffset is added to the number of a member. The sum is its number in the zoo.cfg of the observers. Servers
// of a ZooKeeper have numbers up to 255.
const memberNumberOffset = 1000

// makeLearners makes the learners.Server, if the operator has given its ports.
func (m *member) makeLearners() {
	if m.Ports.Observers == nil {
		return
	}
	const dialTimeout = 2 * time.Second
	m.learners = learners.New(learners.Options{
		Quorum: m.Ports.Observers, Elections: m.Ports.Elections, Number: func() int64 { return memberNumberOffset + int64(m.upkeep.Self().Number) },
		Member: observedMember{m.replica}, Publisher: observedStore{m.replica.Store()}, Propose: m.follower.Propose, Log: m.Log,
		Diverged: m.zooKeeperRecords.Rejection, Admission: m.follower, AnySASLUser: m.Config.ZooKeeperAnySASLUser,
		Translate: zk.TranslateForwarded, ErrorCode: zk.ErrorCode, Password: zkfile.SessionPassword, Dial: dialWithin(dialTimeout),
	})
}

// runLearners leads the observers until ctx ends.
func (m *member) runLearners(ctx context.Context) error {
	if m.learners == nil {
		return nil
	}
	return m.learners.Run(ctx)
}

// sessionPassword returns what makes the passwords of new sessions. If a ZooKeeper can follow this cluster, it must
// know them. Then they can be computed from the session's id, as in every ZooKeeper.
func (m *member) sessionPassword() func(int64) [command.PasswordSize]byte {
	if m.learners == nil {
		return nil
	}
	return zkfile.SessionPassword
}

// giveBack is follow.Options.GiveBack.
func (m *member) giveBack(ctx context.Context, term uint64, named, followed []string, voters []int64) ([]func() error, error) {
	if m.learners == nil {
		return nil, errors.New("no ZooKeeper can follow this cluster: start each member with --listen-zookeeper-observers first")
	}
	return m.learners.GiveBack(ctx, term, named, followed, voters)
}

// forget makes the cluster forget the ZooKeeper that it has replaced.
func (a followerAdmin) forget(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, a.m.Config.RequestTimeout())
	defer cancel()
	if observers := a.m.observers(); len(observers) > 0 {
		return fmt.Errorf("server.%d still follows this cluster: stop the old servers first", observers[0].Number)
	}
	var term uint64
	isCopy := false
	a.m.replica.Store().Read(func(v state.View) {
		following := v.Following()
		_, term = v.Index()
		isCopy = following.IsCopy()
	})
	if isCopy {
		return errors.New("the znodes belong to the ZooKeeper: take over first, by okapi follow finish")
	}
	if err := a.m.zooKeeperRecords.Rejection(); err != nil { // The ZooKeeper may have the only copy of some writes.
		return err
	}
	r, err := a.m.replica.Propose(ctx, command.Caller{}, &command.Follow{Phase: command.Forgotten, Term: term})
	if err != nil {
		return err
	}
	if r.Code != state.OK {
		return errors.New(r.Code.String())
	}
	err = a.m.zooKeeperRecords.Update(ctx, func(v state.View, r *follow.Record) error {
		if len(v.Following().Servers) == 0 { // A later rollback must not look for a leader at these servers.
			r.GiveUpPeers()
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("forget the server lines: %w. Run okapi follow forget again", err)
	}
	return nil
}

// observers describes the servers of a ZooKeeper that follow this member.
func (m *member) observers() (all []api.FollowingServer) {
	if m.learners == nil {
		return nil
	}
	var zxid int64
	m.replica.Store().Read(func(v state.View) { zxid = v.Zxid() })
	for _, o := range m.learners.Status() {
		missing := max(0, zxid-o.Has)
		if zxid>>32 > o.Has>>32 {
			missing = int64(uint32(zxid)) // Zxids begin again with each leader.
		}
		all = append(all, api.FollowingServer{Number: o.ID, Address: o.Address, Missing: missing})
	}
	slices.SortFunc(all, func(a, b api.FollowingServer) int { return cmp.Compare(a.Number, b.Number) })
	return all
}

// refusedObservers describes the servers of a ZooKeeper that want to follow this member and cannot.
func (m *member) refusedObservers() (all []api.RefusedServer) {
	if m.learners == nil {
		return nil
	}
	for _, one := range m.learners.Refused() {
		all = append(all, api.RefusedServer{Number: one.ID, Address: one.Address, Problem: one.Reason.Error()})
	}
	slices.SortFunc(all, func(a, b api.RefusedServer) int { return cmp.Compare(a.Number, b.Number) })
	return all
}

// serverLine returns the line for this member in the zoo.cfg of observers. If the member listens at all addresses, the
// host is that at which the other members reach it.
func (m *member) serverLine() string {
	data, elections, ok := config.ObserverAddresses(&m.Config)
	if !ok {
		return ""
	}
	host, port, _ := net.SplitHostPort(data)
	_, second, _ := net.SplitHostPort(elections)
	self := m.upkeep.Self()
	if ip := net.ParseIP(host); (host == "" || ip != nil && ip.IsUnspecified()) && len(self.PeerURLs) > 0 {
		host, _, _ = net.SplitHostPort(config.HostPort(self.PeerURLs[0]))
	}
	return fmt.Sprintf("server.%d=%s:%s", memberNumberOffset+self.Number, net.JoinHostPort(host, port), second)
}

// observedMember implements learners.Member.
type observedMember struct{ *replica.Replica }

// Leader implements learners.Member.
func (m observedMember) Leader() (number int64, isHere bool) {
	s := m.Status()
	if leader, is := s.Members.ByID(s.Leader); is {
		number = memberNumberOffset + int64(leader.Number)
	}
	return number, s.Leads
}

// Read implements learners.Member.
func (m observedMember) Read(fn func(v state.View)) { m.Store().Read(fn) }

// Touch implements learners.Member.
func (m observedMember) Touch(session int64, timeoutMS int32) {
	m.Replica.Touch(session, int64(timeoutMS), &consensus.RecentTouches{})
}

// observedStore implements learners.Publisher.
type observedStore struct{ *apply.Store }

// PinNow implements learners.Publisher.
func (s observedStore) PinNow() learners.Pin { return s.Pin() }
