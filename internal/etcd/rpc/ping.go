package rpc

import (
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/credentials"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// drainPing and alivePing are the data of the server's pings. drainPing follows a GOAWAY. alivePing checks whether the
// client is alive.
var (
	drainPing = [8]byte{'o', 'k', 'd', 'r', 'a', 'i', 'n', 0}
	alivePing = [8]byte{'o', 'k', 'a', 'l', 'i', 'v', 'e', 0}
)

// bandwidthPing is the data of the ping with which grpc-go measures its bandwidth. grpc-go sends it on the first bytes
// of each answer, unless its last such ping is still open. If each ping were answered at once, a call on a quiet
// connection would take twice the reads and writes, on both sides.
var bandwidthPing = [8]byte{2, 4, 16, 16, 9, 14, 7, 7}

const (
	// bandwidthBytesMin is how much is sent between two answers to a bandwidthPing. The client has no time limit for
	// the answer, and uses it only to enlarge its windows. A client that receives less than this needs no larger ones.
	bandwidthBytesMin = windowBytes / 4
	// strikesMax is how many early pings are tolerated before the connection is ended.
	strikesMax = 2
	// quietPingMin is the shortest time between pings of a client that has no call under way.
	quietPingMin = 2 * time.Hour
)

// pingGuard counts a client's early pings. A client that measures its bandwidth pings after it has received something;
// such pings are allowed.
type pingGuard struct {
	last    time.Time
	strikes int
	// unlimited says that the client may ping as often as it likes.
	unlimited bool
}

// usesTLS reports whether a client uses TLS. Such a client may ping as often as it likes, as with net/http, through
// which etcd serves it. Many libraries send keep-alives because of firewalls, and would lose their connections again
// and again.
func usesTLS(info credentials.AuthInfo) bool {
	return info != nil && info.AuthType() == credentials.TLSInfo{}.AuthType()
}

// takePing answers a ping, or handles the answer to one.
func (c *conn) takePing(f *http2.PingFrame) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f.IsAck() {
		c.pinged = time.Time{}
		if f.Data == drainPing && c.state == connGoAwaySent {
			c.state = connDraining
			c.out = appendGoAway(c.out, c.lastID, http2.ErrCodeNo, "")
			wait.Signal(c.wake)
			c.drainedLocked()
		}
		return nil
	}
	c.answerPingLocked(f.Data)
	spoken := c.sentSincePing
	c.sentSincePing = false
	if c.pings.tooEarly(c.server.opts.Clock.Now(), spoken, len(c.streams) > 0, c.server.opts.PingMin) {
		return &goAwayError{"too_many_pings"}
	}
	return nil
}

// answerPingLocked answers a ping, or leaves a bandwidthPing for later. Pings are answered in their order.
func (c *conn) answerPingLocked(data [8]byte) {
	if data == bandwidthPing && !c.bandwidth.pinged && c.bandwidth.sent < bandwidthBytesMin {
		c.bandwidth.pinged = true
		return
	}
	if c.bandwidth.pinged {
		c.answerBandwidthPingLocked()
	}
	if data == bandwidthPing {
		c.bandwidth.sent = 0
	}
	c.out = appendPing(c.out, http2.FlagPingAck, data)
	wait.Signal(c.wake)
}

// bandwidthProbe says when a bandwidthPing is answered.
type bandwidthProbe struct {
	pinged bool // a ping waits for its answer
	sent   int  // bytes of messages since the last answer, up to bandwidthBytesMin
}

// noteSentLocked takes n sent bytes of messages from the window of the connection, and counts them for bandwidthProbe.
func (c *conn) noteSentLocked(n int) {
	c.window -= int64(n)
	c.bandwidth.sent = min(c.bandwidth.sent+n, bandwidthBytesMin)
}

// answerBandwidthPingLocked answers the ping that was left for later.
func (c *conn) answerBandwidthPingLocked() {
	c.out, c.bandwidth = appendPing(c.out, http2.FlagPingAck, bandwidthPing), bandwidthProbe{}
}

// tooEarly counts a ping, and reports whether too many came too early.
func (g *pingGuard) tooEarly(now time.Time, spoken, busy bool, intervalMin time.Duration) bool {
	last := g.last
	g.last = now
	if spoken || g.unlimited {
		g.strikes = 0
		return false
	}
	if !busy {
		intervalMin = quietPingMin
	}
	if last.Add(intervalMin).After(now) {
		g.strikes++
	}
	return g.strikes > strikesMax
}

// checkAlive pings a client that has sent nothing for a while. It ends the connection if there is no answer.
func (c *conn) checkAlive() {
	now := c.server.opts.Clock.Now()
	heard := c.server.started.Add(time.Duration(c.lastRead.Load()))
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case now.Sub(heard) < c.server.opts.KeepaliveInterval:
		c.pinged = time.Time{}
	case c.pinged.IsZero():
		c.pinged = now
		c.out = appendPing(c.out, 0, alivePing)
		wait.Signal(c.wake)
	case now.Sub(c.pinged) >= c.server.opts.KeepaliveTimeout:
		c.socket.Close() // the reader notices it
	}
}
