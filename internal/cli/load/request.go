package load

// Kind says what a request does. It also decides the protocol.
type Kind uint8

// The kinds of requests.
const (
	// Put writes Key. The kinds from here on are for etcd's API.
	Put Kind = iota
	// Get reads Key. Its value must be Value.
	Get
	// Range reads the keys from Key up to End, at most Limit of them.
	Range
	// DeleteRange removes the keys from Key up to End, or Key alone.
	DeleteRange
	// Txn makes all writes of Batch. The condition If must be true.
	Txn
	// Grant creates the lease ID.
	Grant
	// KeepAlive renews the lease ID.
	KeepAlive
	// Revoke ends the lease ID.
	Revoke
	// Watch watches Key. The answer confirms the watch, and events follow.
	Watch
	// authenticate logs in as the user Key with the password Value.
	authenticate

	// Create creates the znode Key. The kinds from here on are for ZooKeeper's protocol.
	Create
	// CreateAll creates the znodes of Batch in one transaction.
	CreateAll
	// SetData writes the znode Key.
	SetData
	// GetData reads the znode Key. Its data must be Value.
	GetData
	// Children lists the children of the znode Key.
	Children
	// Delete removes the znode Key.
	Delete
	// AddWatch sets a persistent watch on the znode Key.
	AddWatch
	// closeSession ends the session.
	closeSession
)

// ZooKeeper returns whether requests of this kind use ZooKeeper's protocol.
func (k Kind) ZooKeeper() bool { return k >= Create }

// Write is a key or znode with its new value.
type Write struct{ Key, Value []byte }

// Condition is the condition of a transaction, for Key.
type Condition uint8

// The conditions.
const (
	// Always is true.
	Always Condition = iota
	// Exists requires that the key exists.
	Exists
	// Missing requires that the key does not exist. If it does, the transaction reads it, like Kubernetes when it
	// creates an object.
	Missing
)

// Request is one request, with what its answer must have.
type Request struct {
	Kind Kind
	// Part is the index of the request's workload in a mix.
	Part int
	// Key is a key, or the path of a znode.
	Key, End, Value []byte
	Batch           []Write
	If              Condition
	// Limit is the maximum number of keys in the answer. 0 means no limit.
	Limit int
	// Want is the expected number of keys, or the minimum number of children. For removals, 0 means any number.
	Want int
	// ID is the id of a lease.
	ID int64
	// Stale allows the member to answer from its local data.
	Stale bool
	// Lenient accepts these errors: the znode already exists, does not exist, or has children.
	Lenient bool
}
