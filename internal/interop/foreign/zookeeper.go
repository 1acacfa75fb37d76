package foreign

import (
	"context"
	"errors"
	"sync"

	"github.com/okapi-kv/okapi/internal/admin"
)

// zooKeeper is a ZooKeeper, as one of its clients sees it.
type zooKeeper struct {
	Options
	adminPort string // of the AdminServers

	listing sync.Mutex // held while listServers asks, and guards located
	located zkLocated

	mu sync.Mutex // guards the fields below
	// idle are connections that nobody uses at the moment. Most commands need one.
	idle []*zkConn
	// next is the position of the server to try first, in Servers.
	next int
	// lastZxid is the newest state that an answer has shown. No later answer is older.
	lastZxid int64
	// own has the sessions that were opened here.
	own map[int64]bool
}

// OpenZooKeeper connects to a ZooKeeper. It returns nil if no server speaks its protocol.
func OpenZooKeeper(ctx context.Context, o Options) (*Cluster, error) {
	z := &zooKeeper{Options: o, adminPort: zkAdminPort, own: map[int64]bool{}}
	c, err := z.take(ctx)
	if errors.Is(err, errNotZooKeeper) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	z.release(c)
	return &Cluster{Foreign: admin.Foreign{ForeignData: z, ForeignServers: z}, Close: z.close}, nil
}

// errNotZooKeeper says that no server speaks ZooKeeper's protocol.
var errNotZooKeeper = errors.New("no server speaks ZooKeeper's protocol")

// take returns an idle connection or a new one. The caller gives it back by release, or closes its socket.
func (z *zooKeeper) take(ctx context.Context) (*zkConn, error) {
	z.mu.Lock()
	if n := len(z.idle); n > 0 {
		c := z.idle[n-1]
		z.idle = z.idle[:n-1]
		z.mu.Unlock()
		return c, nil
	}
	z.mu.Unlock()
	return z.dial(ctx, zkSessionTimeout)
}

// release keeps a connection for the next request.
func (z *zooKeeper) release(c *zkConn) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.idle, z.lastZxid = append(z.idle, c), max(z.lastZxid, c.lastZxid)
}

// drop closes a connection that has failed. The next one goes to another server.
func (z *zooKeeper) drop(c *zkConn) {
	c.socket.Close()
	z.mu.Lock()
	defer z.mu.Unlock()
	z.lastZxid = max(z.lastZxid, c.lastZxid)
	z.next = (z.next + 1) % len(z.Servers)
}

// close ends all sessions.
func (z *zooKeeper) close() {
	z.mu.Lock()
	defer z.mu.Unlock()
	for _, c := range z.idle {
		c.close()
	}
	z.idle = nil
}
