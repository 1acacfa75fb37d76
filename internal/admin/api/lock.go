package api

import (
	"time"
)

// The libraries whose locks are recognised by their layout.
const (
	Curator = "curator"
	Kazoo   = "kazoo"
	Etcd    = "etcd"
)

// The libraries and programs whose locks are only shown. A LockRequest cannot take a place among their contenders.
const (
	// ZooKeeperRecipes are the recipes that come with ZooKeeper.
	ZooKeeperRecipes = "zookeeper"
	Solr             = "solr"
	Kafka            = "kafka"
	HBase            = "hbase"
	Hadoop           = "hadoop"
	Helix            = "helix"
	ElasticJob       = "elasticjob"
	PythonEtcd3      = "python-etcd3"
	Tooz             = "tooz"
	Kubernetes       = "kubernetes"
	Consul           = "consul"
)

// The kinds of locks.
const (
	Mutex     = "lock"
	ReadWrite = "read-write lock"
	Semaphore = "semaphore"
	// Election is an election with a layout of its own, such as that of Curator's LeaderLatch. Other elections have the
	// layout of locks, and are shown as such.
	Election = "election"
	// LeaderKey is an election by one key or znode with a lease or session, such as Patroni's "leader" or Kafka's
	// "controller". The client that has created it leads. The other candidates are not stored.
	LeaderKey = "leader key"
)

// Lock is a lock with its holders and the clients that wait for it.
type Lock struct {
	// Name is the name that clients use: the znode or prefix below which the contenders have their own.
	Name Name   `json:"name"`
	Kind string `json:"kind"`
	// Library is the library with this layout. It is empty for a lock of one key or znode of unknown origin.
	Library string `json:"like,omitempty"`
	// Contenders are in the order in which they get the lock.
	Contenders []Contender `json:"contenders"`
}

// Contender is a client that holds a lock or waits for it.
type Contender struct {
	// Name is the znode or key of the contender.
	Name  Name `json:"name"`
	Holds bool `json:"holds"`
	// Shares says that the client wants a read lock, which it can hold together with others.
	Shares bool `json:"shares,omitempty"`
	// Label is the contender's description of itself. It is empty if there is none, or if it is not text.
	Label string `json:"who,omitempty"`
	// Since is when the contender came. It is zero if it is not known.
	Since time.Time `json:"since,omitzero"`
	// Owner is the session or lease of the contender, in hexadecimal. The contender loses its place when that ends.
	// It is empty for Kubernetes.
	Owner string `json:"owner"`
	// Expires is when a holder without an Owner loses the lock unless it renews it, by the holder's own clock. The
	// holder stays in the list after that, until another one takes over.
	Expires time.Time `json:"expires,omitzero"`
	// Token is higher for each new holder of the lock. It is the zxid or revision at which the contender came. For
	// Kubernetes it is the number of changes of the holder.
	Token int64 `json:"token"`
}

// LockRequest requests a place in the queue of a lock, keeps the place, and waits for changes.
//
// One request does all of this. It may be sent again to any member, any number of times. The place is lost if no
// LockRequest arrives within its TTL.
type LockRequest struct {
	// Name is the lock: a znode, or a key prefix below which the contenders have their own.
	Name Name `json:"name"`
	// Owner and Password are random numbers from the caller, in hexadecimal, with 63 and 128 bits. They create the
	// session or lease of the place. A lease has no password.
	Owner    string `json:"owner"`
	Password string `json:"password,omitempty"`
	TTLMS    int64  `json:"ttl_ms"`
	// Begin takes a place if there is none. Only the first request should have it. Otherwise a place that was lost
	// would be taken again, at the end of the queue.
	Begin bool `json:"begin,omitempty"`
	// Like is the library whose layout a new lock gets. Elects makes it an election there.
	Like   string `json:"like,omitempty"`
	Elects bool   `json:"elects,omitempty"`
	// Label describes the contender to others.
	Label string `json:"who,omitempty"`
	// WaitMS is how long the answer may wait for a change: until Holds or First is not true any more.
	WaitMS int64  `json:"wait_ms,omitempty"`
	Holds  bool   `json:"holds,omitempty"`
	First  string `json:"first,omitempty"`
	// Leave gives up the place.
	Leave bool `json:"leave,omitempty"`
}

// LockPosition is the position of a contender. The contender has its place for the TTL, counted from when it sent the
// LockRequest.
type LockPosition struct {
	// Place is the contender itself.
	Place Contender `json:"place"`
	// First is the holder of the lock, or one of them.
	First Contender `json:"first"`
	// Ahead is the number of contenders before this one.
	Ahead int    `json:"ahead"`
	Like  string `json:"like"`
	// Members are the client URLs of all members, those of the answering one last. Each accepts the next LockRequest.
	Members []string `json:"members,omitempty"`
}

// CodeLost is the code of the Problem for a place that was lost.
const CodeLost = "place-lost"
