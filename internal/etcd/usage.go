package etcd

import (
	"sync"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Usage is what clients use of a server at one moment.
type Usage struct {
	// Connections is the number of client connections, limited by Options.MaxConnections.
	Connections int
	// Watches counts the watches of all streams. WatchesBehind counts those that catch up with history.
	Watches, WatchesBehind, WatchStreams int
	// WatchEvents is the number of sent events. WatchSends measures how long sending takes.
	WatchEvents int64
	WatchSends  *telemetry.WatchSends
}

// Usage returns what clients use of the server now.
func (s *Server) Usage() Usage {
	u := Usage{Connections: s.front.clients.Clients(), Watches: s.watch.hub.watches(), WatchEvents: s.watch.sent.Load(), WatchSends: &s.watch.sends}
	u.WatchStreams, u.WatchesBehind = s.watch.streams.count()
	return u
}

// streamSet has all open watch streams.
type streamSet struct {
	mu  sync.Mutex
	all map[*watchStream]struct{}
}

func (x *streamSet) add(s *watchStream) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.all == nil {
		x.all = make(map[*watchStream]struct{})
	}
	x.all[s] = struct{}{}
}

func (x *streamSet) remove(s *watchStream) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.all, s)
}

// count returns the number of streams, and how many of their watches catch up with history.
func (x *streamSet) count() (streams, behind int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for s := range x.all { // the order does not matter
		s.mu.Lock()
		behind += s.watches.behind
		s.mu.Unlock()
	}
	return len(x.all), behind
}

// watches returns the number of watches.
func (h *hub) watches() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.interest[logPlain].Len() + h.interest[logTree].Len()
}
