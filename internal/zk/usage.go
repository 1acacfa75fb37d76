package zk

import "github.com/okapi-kv/okapi/internal/support/telemetry"

// Usage is what the clients of a server use at one moment.
type Usage struct {
	// Connections is bounded by Options.MaxConnections. Watches is the weight of all watches, which is bounded by
	// Options.MaxWatches.
	Connections, Watches int
	// Reads and Writes have the time from the receipt of a request to its answer.
	Reads, Writes *telemetry.Summary
	// Pings is how many pings were answered since the start. Reads has them too.
	Pings int64
}

// Usage returns what clients use now.
func (s *Server) Usage() Usage {
	return Usage{
		Connections: int(s.srv.stats.connections.Load()), Watches: s.srv.notifier.weight(),
		Reads: &s.srv.stats.reads, Writes: &s.srv.stats.updates, Pings: s.srv.stats.pings.Load(),
	}
}
