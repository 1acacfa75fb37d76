package nacos

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/etcd/rpc"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// session is the stream of a gRPC client, with what ends together with it. Nacos calls it a connection.
type session struct {
	server  *Server
	id      string
	stream  grpc.ServerStream
	held    *holdings
	watches *watches
	// negotiates gets a token if the client waits for the server's abilities.
	negotiates chan struct{}
	// silentTicks counts ticks instead of time, so a member that was paused does not take its clients for dead.
	silentTicks atomic.Int32
	// isSentAway says that the client has been told to reconnect. It then closes this session before it registers
	// again, so its instances must stay.
	isSentAway atomic.Bool
	// firstLogin is the HTTP status of the first login that a call has needed; 0 before that.
	firstLogin atomic.Int32
	// ignoresReset is set for all clients but Java's. Python's cannot parse the request to move, and Go's stays if a
	// health check succeeds. Both move when their stream breaks.
	ignoresReset atomic.Bool
	pushes       int
}

const (
	// sessionTTL is how long a client may be silent, and the lease of its instances.
	sessionTTL = 20 * time.Second
	// pythonTTL is the lease for Python's client. After a reconnect it registers again only on a timer of 30 s, and
	// skips a turn that finds it disconnected.
	pythonTTL = 90 * time.Second
	// tickTime is how often leases are renewed. It is also how often idle clients call.
	tickTime = 5 * time.Second
	// pushDelay collects changes. It also gives each list a later lastRefTime than the one before: clients drop others.
	pushDelay = 50 * time.Millisecond
)

var (
	errNoSession  = errors.New("the connection is not set up: connect again")
	errLoginEnded = errors.New("the login is not valid any more")
)

// serveSession serves a stream until it ends.
func (s *Server) serveSession(_ any, stream grpc.ServerStream) error {
	l, id := linkOf(stream.Context()), rand.Text()
	if !l.Admit() {
		return status.Error(codes.ResourceExhausted, registry.ErrTooManyClients.Error())
	}
	c := &session{
		server: s, id: id, stream: stream, watches: s.newWatches(), negotiates: make(chan struct{}, 1),
		held: &holdings{
			server: s, session: id, began: time.Now(), ttl: sessionTTL,
			byService: map[string]map[string]*holding{}, memory: s.Budget.Memory.CallAccount(),
		},
	}
	defer c.held.close()
	defer c.watches.close()
	ctx, cancel := context.WithCancel(stream.Context())
	var parts sync.WaitGroup
	parts.Go(func() { c.runPushes(ctx) })
	parts.Go(func() { c.runRenewals(ctx) })
	l.session.Store(c)
	l.hadSession.Store(true)
	c.receive()
	l.session.CompareAndSwap(c, nil)
	cancel()
	c.end()
	parts.Wait()
	if !c.isSentAway.Load() && !wait.IsClosed(s.Member.Draining) {
		c.held.removeAll(context.WithoutCancel(ctx))
	}
	return nil
}

// end ends the stream, also if a push waits for the client.
func (c *session) end() { rpc.ResetUnread(c.stream.Context()) }

// receive reads the stream to its end. Responses to pushes only show that the client is alive.
func (c *session) receive() {
	for p := new(payload); c.stream.RecvMsg(p) == nil; {
		c.silentTicks.Store(0)
		var setup struct {
			ClientVersion string
			AbilityTable  *struct{}
		}
		if p.kind != "ConnectionSetupRequest" || json.Unmarshal(p.body, &setup) != nil {
			continue
		}
		if strings.HasPrefix(setup.ClientVersion, "Nacos-Python-Client") {
			c.held.setTTL(pythonTTL)
		}
		c.ignoresReset.Store(!strings.HasPrefix(setup.ClientVersion, "Nacos-Java-Client"))
		if setup.AbilityTable != nil {
			wait.Signal(c.negotiates)
		}
	}
}

func (c *session) runRenewals(ctx context.Context) {
	for hasFailed := false; wait.Sleep(ctx, tickTime); {
		if time.Duration(c.silentTicks.Add(1))*tickTime >= sessionTTL {
			c.end()
			return
		}
		if c.server.Registry.IsCutOff() {
			continue
		}
		err := c.held.renew(ctx)
		if err != nil && !hasFailed && ctx.Err() == nil {
			c.server.Log.Warn("cannot renew the instances of a Nacos client", "remote", linkOf(ctx).RemoteAddr().String(), "error", err)
		}
		if hasFailed = err != nil; errors.Is(err, errLoginEnded) {
			c.end() // The client registers again, with its newest token.
		}
	}
}

// runPushes sends all requests of the server.
func (c *session) runPushes(ctx context.Context) {
	ticks, draining := time.Tick(tickTime), c.server.Member.Draining
	// The client drops lists if the clock of its last member was ahead, and misses changes if this member was cut off.
	settled := time.After(tickTime)
	for {
		select {
		case <-c.negotiates:
			c.push(message{"SetupAckRequest", object{"abilityTable": object{"supportPersistentInstanceByGrpc": true}}})
		case <-c.watches.changed:
			c.pushChanges(ctx)
		case <-settled:
			c.watches.wakeAll()
		case <-ticks:
			wait.Signal(c.watches.changed) // for notices that have failed
			if c.needsReconnect() {
				c.sendAway()
			} else if c.silentTicks.Load() > 1 {
				c.push(message{"ClientDetectionRequest", object{}})
			}
		case <-draining:
			draining = nil
			c.sendAway()
		case <-ctx.Done():
			return
		}
	}
}

// needsReconnect reports whether the instances of the client could expire if it stayed. The other members may have a
// quorum. Or it has no valid token after an outage: Go's client soon has one, but registers only when it connects.
func (c *session) needsReconnect() bool {
	return c.server.Registry.IsCutOff() || c.firstLogin.Load() > http.StatusOK
}

func (c *session) pushChanges(ctx context.Context) {
	due := c.watches.takeDue()
	wait.Sleep(ctx, pushDelay)
	for t, caller := range due {
		if m, err := t.notice(c.server, &caller); err == nil {
			c.push(m)
		} else if !isFinal(err) {
			c.watches.putBack(t)
		} else if !c.server.IsLoggedIn(&caller) {
			c.sendAway() // The client subscribes again, with its newest token.
			return
		}
	}
}

func (c *session) sendAway() {
	c.isSentAway.Store(true)
	if c.ignoresReset.Load() {
		c.end()
		return
	}
	c.push(message{"ConnectResetRequest", object{}})
}

func (c *session) push(m message) {
	c.pushes++
	m.body["requestId"], m.body["headers"] = strconv.Itoa(c.pushes), object{}
	if c.stream.SendMsg(m.encode()) != nil {
		c.end()
	}
}
