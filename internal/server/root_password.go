package server

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// rootName is the name of the etcd user with all rights, and of its role.
const rootName = "root"

// authLogDelay is how long turning authentication on may take before the log says what it waits for.
const authLogDelay = 10 * time.Second

// enableAuth turns authentication on for etcd clients if --root-password is set. It runs before clients can connect, so
// each client needs a login from the start. If somebody has turned authentication off since, it stays off, and the log
// warns at each start.
//
// Several members may run it at once: each proposes only what the state still lacks, and a command that comes twice
// changes nothing. It tries until it succeeds, and returns true. It returns false if the member must stop.
func (m *member) enableAuth(ctx, core context.Context) bool {
	if m.Config.RootPassword == "" {
		return true
	}
	if lacksAuth(m.users()) && !m.setUpAuth(ctx, core) {
		return false
	}
	if !m.users().Enabled {
		m.Log.Warn("etcd clients need no login although --root-password is set, because a user has turned authentication off: to turn it on again, run etcdctl auth enable")
	}
	return true
}

// lacksAuth reports whether authentication was never on in this cluster. Turning it off keeps the last key for tokens.
func lacksAuth(users *state.Auth) bool {
	return !users.Enabled && users.TokenKey == [command.TokenKeySize]byte{}
}

// setUpAuth turns authentication on for the first time. It returns false if the member must stop.
func (m *member) setUpAuth(ctx, core context.Context) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(core, cancel)()
	hash, err := auth.NewAuthenticator(m.authenticatorOptions(m.clusterAdmin())).Hash(ctx, m.Config.RootPassword)
	if err != nil { // ctx has ended: bcrypt takes every password that validation allows.
		return false
	}
	if m.etcdRecords.Load().UsersRevision > follow.UsersRevisionFirst {
		m.Log.Warn("the users that were copied from the etcd keep their passwords, root too: check them with etcdctl user list")
	}
	poll, slow := time.NewTicker(wait.PollInterval), time.NewTimer(authLogDelay)
	defer poll.Stop()
	defer slow.Stop()
	for lacksAuth(m.users()) {
		if m.upkeep.Level() >= command.LevelUsers {
			m.upkeep.Propose(ctx, nextAuthCommand(m.users(), hash))
		}
		select {
		case <-poll.C:
		case <-slow.C:
			m.Log.Warn("clients are not served yet, because authentication cannot be turned on: start the members that are down, and upgrade old ones")
		case <-ctx.Done():
			return false
		}
	}
	m.Log.Info("authentication is on: etcd clients need a login, such as that of root with --root-password")
	if len(m.Ports.ZooKeeper)+len(m.Ports.SecureZooKeeper) > 0 && len(m.Config.ZooKeeperRequiredSchemes) == 0 {
		m.Log.Warn("ZooKeeper clients still need no login: to require one, set --zookeeper-enforce-auth-schemes")
	}
	return true
}

// users returns the present users and roles of etcd clients.
func (m *member) users() (users *state.Auth) {
	m.replica.Store().Read(func(v state.View) { users = v.Auth() })
	return users
}

// nextAuthCommand returns the next command that is needed to turn authentication on. An existing user root keeps its
// password.
func nextAuthCommand(users *state.Auth, hash string) command.Command {
	switch root := users.User(rootName); {
	case root == nil:
		return &command.ChangeUser{Action: command.AddUser, Name: rootName, PasswordHash: hash}
	case !root.Has(rootName):
		return &command.ChangeUser{Action: command.GrantRole, Name: rootName, Role: rootName}
	}
	on := &command.SetAuth{Enabled: true}
	_, _ = rand.Read(on.TokenKey[:]) // never fails
	return on
}
