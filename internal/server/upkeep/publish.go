package upkeep

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Publish publishes the name of this member, its addresses for clients and what its files say, unless the cluster knows
// all of it. That happens before clients may connect. So a client that asks for the members finds at least the one that
// answers.
//
// It tries until it succeeds, as etcd does (server/etcdserver/server.go, publishV3). It returns false if the member
// must stop.
func (m *Member) Publish(ctx, core context.Context) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(core, cancel)()
	if m.isEmbedded { // A test uses all features at once, and cannot wait for runLevel.
		m.maybeRaiseLevel(ctx)
	}
	if wait.Until(ctx, func() bool { return m.renumber(ctx) }) != nil {
		return false
	}
	m.files.open(m)
	poll := time.NewTicker(wait.PollInterval)
	defer poll.Stop()
	var last command.Kind
	for {
		cmd := m.undeclared()
		if cmd == nil {
			return true
		}
		if m.Propose(ctx, cmd) && cmd.Kind() != last { // Only a command that is repeated has to wait.
			last = cmd.Kind()
			continue
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return false
		}
	}
}

// Propose proposes a command of this member. It returns false if the command may not have been applied. The state shows
// the result.
func (m *Member) Propose(ctx context.Context, what command.Command) bool {
	limited, stop := context.WithTimeout(ctx, m.Config.RequestTimeout())
	defer stop()
	_, err := m.replica.Propose(limited, command.Caller{}, what)
	if err != nil {
		m.Log.Debug("the cluster has not been told yet", "what", what.Kind(), "error", err)
	}
	return err == nil
}

// Self returns the record of this member in the state. In the status of the replica, a member may have only an id, a
// role and peer URLs.
func (m *Member) Self() (self state.Member) {
	m.replica.Store().Read(func(v state.View) { self, _ = v.Members().ByID(m.Identity.MemberID) })
	return self
}

// addressFor returns the address that this member publishes for ZooKeeper clients. It is empty as long as some members
// do not understand it: see state.Member.Number. If the operator sets none, the member keeps the address that the
// others have published for it, from their files or from a reconfig.
func addressFor(self *state.Member, cfg *config.Config) string {
	switch {
	case self.Number == 0:
		return ""
	case !config.IsSet(cfg, "advertise-zookeeper"):
		return self.ZooKeeper
	}
	return cfg.AdvertiseZooKeeper
}

// publishedMax is how often a member publishes an address for another member. If that one removes it each time, its
// operator wants it to have no address. Once is not enough: the other member may publish itself at the same moment, and
// undo it.
const publishedMax = 3

// missingAddress returns a command that publishes the address of another member for ZooKeeper clients, from the files
// of this member. It is for members that have not published one themselves, because a ZooKeeper tells its clients all
// addresses from the beginning. It returns nil if there is nothing to publish.
//
// Below feature level 7, a running member may undo this. So there only the leader does it, and only for members that
// have not started.
func (m *Member) missingAddress() *command.PublishMember {
	addresses := config.ZooKeeperClientAddresses(&m.Config)
	if len(addresses) == 0 || m.files.foreign {
		return nil
	}
	var members state.Membership
	anyMemberMay := false
	m.replica.Store().Read(func(v state.View) {
		members, anyMemberMay = v.Members(), v.Level() >= command.LevelClickHouse
	})
	silent, leads := map[uint64]bool{}, m.replica.Status().Leads
	for _, p := range m.transport.Status() {
		silent[p.ID] = m.files.published[p.ID] < publishedMax && (anyMemberMay || leads && p.Feature == 0)
	}
	if cmd := addressOfSilent(members, addresses, silent); cmd != nil {
		if anyMemberMay {
			other, _ := members.ByID(cmd.ID)
			cmd.Elections = config.ElectionPort(&m.Config, other.Number)
		}
		return cmd
	}
	return nil
}

// addressOfSilent returns a command for the first silent member that has no address for clients, but has one in
// addresses. It changes nothing else about the member. It returns nil if there is no such member.
func addressOfSilent(members state.Membership, addresses map[uint64]string, silent map[uint64]bool) *command.PublishMember {
	for _, o := range members.Members {
		if address := addresses[o.Number]; silent[o.ID] && o.ZooKeeper == "" && address != "" {
			return &command.PublishMember{ID: o.ID, Name: o.Name, ClientURLs: o.ClientURLs, ZooKeeper: address}
		}
	}
	return nil
}

// renumber gives a server that was alone its number in its new list. It reports whether nothing is left to do.
func (m *Member) renumber(ctx context.Context) bool {
	number, _ := join.ServerNumber(m.Config.Name)
	members := m.replica.Members()
	if !m.HasServerList() || number == 0 || !m.StartedAlone(members) || members.Members[0].Number == number {
		return true
	}
	m.maybeRaiseLevel(ctx)
	alone := declaration(m.Config, m.Identity.MemberID) // The cluster follows only a list that differs from the last one.
	alone.Servers = serversOf([]state.Member{m.Self()})
	if m.Level() < command.LevelClusterID || !m.Propose(ctx, &alone) {
		return false
	}
	if err := m.Directory.SetName(m.Identity, m.Config.Name); err != nil { // for completeList
		m.Log.Warn("this member cannot store its new name", "error", err)
	}
	if m.Propose(ctx, &command.Renumber{ID: m.Identity.MemberID, Number: number}) {
		m.Log.Info("this server has its data under its new number now", "server", m.Config.Name)
	}
	return false
}
