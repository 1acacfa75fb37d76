package state

// Counts has the numbers of keys, znodes, sessions and leases.
type Counts struct {
	// Keys are plain keys; Nodes are znodes, the root and those below /zookeeper included.
	Keys, Nodes int
	// Sessions are those of ZooKeeper clients, Leases those of etcd clients.
	Sessions, Leases int
}

// Count returns how many keys, znodes, sessions and leases there are at present.
func (v View) Count() Counts {
	sessions := v.m.leases.sessions
	return Counts{
		Keys: plainOf(v.m).Sizes().Keys, Nodes: treeOf(v.m).Sizes().Keys, Sessions: sessions, Leases: len(v.m.leases.byID) - sessions,
	}
}
