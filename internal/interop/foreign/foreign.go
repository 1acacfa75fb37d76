// Package foreign reads and changes the data of a ZooKeeper or an etcd that is none of okapi, as one of its clients.
// So okapi's commands work there: package admin serves okapi's API from what this package answers.
//
// # Idea
//
// Each protocol implements admin.Foreign: a few reads, a watch, and one edit. Searches, copies and all other
// requests of the API are built from these, once for both.
//
// # Invariants
//
//   - The server may be in production. So few requests are under way at a time, and long lists are read in pages.
//   - An edit that was sent and has no answer is reported as unknown, never as not done.
//   - The server checks the permissions, with the login of the user.
//
// # Why not simpler
//
// With a case for each kind of server in each command, the commands would soon differ between the three.
package foreign

import (
	"crypto/tls"
	"net/http"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Server is the address of a server where clients connect.
type Server struct {
	Network, Address string
	TLS              *tls.Config // nil for clear text
}

// Options say where a cluster is, and who the user is.
type Options struct {
	// Servers are tried in turn.
	Servers []Server
	// User is a user of etcd as name:password, and ZooKeeperUser one for the access lists of znodes. Either may be
	// empty.
	User, ZooKeeperUser string
	// Progress is called from time to time during long reads, with the number of items so far. It may be nil.
	Progress func(items int64)
}

// server returns how to reach a server by its host and port, which may be known from a list of members alone. An empty
// address stands for the first server.
func (o *Options) server(address string) Server {
	for _, one := range o.Servers {
		if one.Address == address || address == "" {
			return one
		}
	}
	return Server{Network: "tcp", Address: address, TLS: o.Servers[0].TLS}
}

// notDone returns the error for a change that was certainly not made.
func notDone(why string) error {
	return admin.Refuse(http.StatusServiceUnavailable, api.CodeNotDone, "nothing was changed: "+why+"; try again")
}

// unknownOutcome returns the error for a change without an answer.
func unknownOutcome(why string) error {
	return admin.Refuse(http.StatusServiceUnavailable, api.CodeUnknownOutcome,
		"the server has not answered ("+why+"): the change may or may not have been made; look before you try again")
}

// tooLarge returns the error for a change that is larger than the settings of a server allow.
func tooLarge(settings string) error {
	return admin.Refuse(http.StatusRequestEntityTooLarge, api.CodeTooLarge, "the change is larger than this server allows ("+settings+"): do it in several")
}

// Cluster is a connection to a ZooKeeper or an etcd.
type Cluster struct {
	admin.Foreign

	// Close ends the connection, and the session if there is one.
	Close func()
}
