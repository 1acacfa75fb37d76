package sim

import (
	"crypto/sha1"
	"encoding/base64"
	"net/netip"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// users are the users that ZooKeeper clients may log in as, with their passwords.
var users = []string{"alice:a", "bob:b"}

// digestOf returns the identity of a user with a password
// (org.apache.zookeeper.server.auth.DigestAuthenticationProvider).
func digestOf(user string) command.Identity {
	name, _, _ := strings.Cut(user, ":")
	sum := sha1.Sum([]byte(user))
	return command.Identity{Scheme: "digest", ID: name + ":" + base64.StdEncoding.EncodeToString(sum[:])}
}

// address returns the address of the client's machine.
func (c *zkClient) address() netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(c.name)}) }

// caller returns a ZooKeeper caller with some identities.
func caller(as []command.Identity) *command.Caller {
	return &command.Caller{Protocol: command.ZooKeeper, Identities: as}
}

// accessList draws an access list for a protected node.
func (c *zkClient) accessList() []jute.ACL {
	entry := func(scheme, id string, perms command.Permission) jute.ACL {
		return jute.ACL{Perms: int32(perms), Scheme: scheme, ID: id}
	}
	return [][]jute.ACL{
		openList,
		{entry("world", "anyone", command.PermRead|command.PermCreate|command.PermDelete), entry("auth", "", command.PermAll)},
		{entry("digest", digestOf(users[0]).ID, command.PermAll), entry("digest", digestOf(users[1]).ID, command.PermRead)},
		{entry("ip", "10.0.0.0/31", command.PermAll), entry("world", "anyone", command.PermWrite|command.PermDelete)},
		{entry("ip", c.address().String(), command.PermAll&^command.PermRead), entry("world", "anyone", command.PermAdmin)},
	}[c.rng.IntN(5)]
}

// openList permits everything to all clients.
var openList = []jute.ACL{{Perms: int32(command.PermAll), Scheme: "world", ID: "anyone"}}

// kept returns the access list that a node gets when a client asks for one. The scheme auth stands for the users that
// the client has logged in as.
func kept(as []command.Identity, asked []jute.ACL) (list []command.ACL) {
	for _, a := range asked {
		if a.Scheme != "auth" {
			list = append(list, command.ACL{Perms: command.Permission(a.Perms), Scheme: a.Scheme, ID: a.ID})
			continue
		}
		for _, id := range as {
			if id.Scheme == "digest" {
				list = append(list, command.ACL{Perms: command.Permission(a.Perms), Scheme: id.Scheme, ID: id.ID})
			}
		}
	}
	return list
}

// addAuth adds a user to the client's identities, on this connection and all later ones.
func (c *zkClient) addAuth(user string) *zkRequest {
	if !slices.Contains(c.users, user) {
		c.users = append(c.users, user)
	}
	return &zkRequest{op: jute.OpAuth, data: user}
}
