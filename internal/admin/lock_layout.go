package admin

import (
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// The layout of locks. Libraries recognise a lock by the names below it. Each contender has a znode that ends with its
// session, or a key that ends with its lease. The oldest one holds the lock:
//
//	curator  /lock/_c_UUID-lock-0000000007
//	             InterProcessMutex and LeaderSelector. With latch-, it is LeaderLatch. __READ__ and __WRIT__
//	             are the two sides of a read-write lock.
//	         /semaphore/leases/_c_UUID-lease-…
//	             A holder of a semaphore. A client that waits for it has a lock at /semaphore/locks.
//	kazoo    /lock/UUID__lock__0000000007
//	             Lock, Election and WriteLock. __rlock__ is ReadLock.
//	         /semaphore/UUID
//	             A holder of a semaphore. A client that waits for it has a lock at /semaphore-__lock__.
//	etcd     lock/LEASE
//	             Mutex and Election, in the order of their create revisions.
//	         lock/read/NUMBER, lock/write/NUMBER
//	             RWMutex.
//
// The sources are StandardLockInternalsDriver, InterProcessReadWriteLock, InterProcessSemaphoreV2 and LeaderLatch of
// Curator, kazoo/recipe/lock.py, and etcd's client/v3/concurrency and
// client/v3/experimental/recipes. lock_layout_others.go has the layouts that okapi shows but does not take part in.

// lockPrefix describes the text before the number in the name of a contender's znode.
type lockPrefix struct {
	text, like, kind string
	shares           bool
}

var marks = []lockPrefix{
	{"__lock__", api.Kazoo, api.Mutex, false},
	{"__rlock__", api.Kazoo, api.ReadWrite, true},
	{"lock-", api.Curator, api.Mutex, false},
	{"latch-", api.Curator, api.Election, false},
	{"__READ__", api.Curator, api.ReadWrite, true},
	{"__WRIT__", api.Curator, api.ReadWrite, false},
	{"lease-", api.Curator, api.Semaphore, true},
}

// sequenceDigits is the number of digits in the name of a sequential znode.
const sequenceDigits = 10

// markOf finds the mark and the number in the name of a znode. ok is false if there is none.
func markOf(child string) (m lockPrefix, number int64, ok bool) {
	cut := len(child) - sequenceDigits
	if cut <= 0 {
		return m, 0, false
	}
	number, err := strconv.ParseInt(child[cut:], 10, 64)
	if err != nil {
		return m, 0, false
	}
	if strings.HasSuffix(child[:cut], "--") { // The 32 bits of the number have overflowed.
		// Libraries compare the names, and there a minus sign comes before all digits.
		number, cut = number-beforeAll, cut-1
	}
	for _, m := range marks {
		if strings.HasSuffix(child[:cut], m.text) {
			return m, number, true
		}
	}
	return m, 0, false
}

// beforeAll is above all numbers of sequential znodes.
const beforeAll = 1 << 40

// lockPlace is the place of a contender, as far as its name describes it.
type lockPlace struct {
	lock api.Name
	lockPrefix
	name   string
	node   bool
	owner  int64
	number int64 // The order of znodes. Keys have the order of their revisions.
	// queues says that the contender waits for a semaphore. The holders have places of another kind.
	queues bool
	// other is the layout, if it is one of otherLayouts.
	other *otherLayout
}

// Where clients that wait for a semaphore have their locks, and where Curator's holders have their places.
const (
	kazooQueue    = "-__lock__"
	curatorQueue  = "/locks"
	curatorLeases = "/leases"
)

// etcdReadWrite matches the keys of etcd's RWMutex, which end with the time in nanoseconds.
var etcdReadWrite = regexp.MustCompile(`./(read|write)/[0-9]{19}$`)

var kazooHolder = regexp.MustCompile(`^[0-9a-f]{32}$`)

// placeOf returns the lock that a znode or key with an owner belongs to. ok is false if there is none.
func placeOf(o state.Owned) (p lockPlace, ok bool) {
	if p, ok = commonPlaceOf(o); ok {
		return p, true
	}
	return otherPlaceOf(o)
}

// commonPlaceOf is placeOf for the layouts at the top of this file, and for a leader key.
func commonPlaceOf(o state.Owned) (p lockPlace, ok bool) {
	p = lockPlace{name: o.Name, node: o.Node, owner: o.Owner}
	parent, child := path.Split(o.Name)
	parent = strings.TrimSuffix(parent, "/")
	switch {
	case !o.Node && parent != "" && child == strconv.FormatUint(uint64(o.Owner), 16):
		p.lockPrefix = lockPrefix{like: api.Etcd, kind: api.Mutex}
	case !o.Node && etcdReadWrite.MatchString(o.Name):
		parent, side := path.Split(parent)
		p.lock, p.lockPrefix = api.NameOf(strings.TrimSuffix(parent, "/"), false), lockPrefix{
			text:   side + "/",
			like:   api.Etcd,
			kind:   api.ReadWrite,
			shares: side == "read",
		}
		return p, true
	case child == "leader":
		p.lock, p.lockPrefix = api.NameOf(o.Name, o.Node), lockPrefix{kind: api.LeaderKey}
		return p, true
	case !o.Node || parent == "":
		return p, false
	case kazooHolder.MatchString(child):
		p.lockPrefix = lockPrefix{like: api.Kazoo, kind: api.Semaphore, shares: true}
	default:
		if p.lockPrefix, p.number, ok = markOf(child); !ok {
			return p, false
		}
	}
	switch {
	case p.like == api.Kazoo && strings.HasSuffix(parent, kazooQueue):
		parent, p.queues = strings.TrimSuffix(parent, kazooQueue), true
		p.kind = api.Semaphore
	case p.kind == api.Semaphore:
		parent = strings.TrimSuffix(parent, curatorLeases)
	}
	p.lock = api.NameOf(parent, o.Node)
	return p, true
}
