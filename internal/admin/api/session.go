package api

import "time"

// Session is a session of a ZooKeeper client.
type Session struct {
	// ID has the form of ZooKeeper's tools: 0x and hexadecimal digits.
	ID        string `json:"id"`
	TimeoutMS int64  `json:"timeout_ms"`
	// HeardMS is how long ago the client was last heard of, at most. After an election it counts from there. It is nil
	// if there was no answer from a leader.
	HeardMS *int64 `json:"heard_ms,omitempty"`
	// Ephemerals is the number of znodes that are deleted when the session ends.
	Ephemerals int `json:"ephemerals"`
	// Connection is nil if the client is not connected to the answering member.
	Connection *Connection `json:"connection,omitempty"`
	// Nodes are these znodes, if the request was for this session only. A list has the first ones, if it is asked to.
	Nodes []Name `json:"nodes,omitempty"`
}

// Connection is the connection of a session's client.
type Connection struct {
	// Member is the name of the member that the client is connected to.
	Member  string    `json:"member"`
	Address string    `json:"address"`
	Since   time.Time `json:"since"`
	Watches int       `json:"watches"`
	// Identities are those with which the client has logged in, as scheme:id, without hashes.
	Identities []string `json:"identities,omitempty"`
}

// Lease is a lease of an etcd client.
type Lease struct {
	// ID is hexadecimal, as in etcdctl.
	ID    string `json:"id"`
	TTLMS int64  `json:"ttl_ms"`
	// LeftMS is how long the lease lives, at least, if nobody renews it. It is nil if there was no answer from a
	// leader.
	LeftMS *int64 `json:"left_ms,omitempty"`
	// Keys is the number of keys and znodes that are deleted when the lease ends.
	Keys int `json:"keys"`
	// Names are these keys and znodes, if the request was for this lease only. A list has the first ones, if it is
	// asked to.
	Names []Name `json:"names,omitempty"`
}
