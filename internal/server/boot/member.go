package boot

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/certs"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// Member is a member whose start is complete. Its data directory is locked, and its ports are open.
type Member struct {
	// Config is complete: the list of members may be from discovery, a StatefulSet or the data.
	Config  config.Config
	Log     *slog.Logger
	Clock   clock.Clock
	Network listen.Network
	// InMemory says that the data directory is not on a disk.
	InMemory bool
	Earlier  Earlier

	Identity cluster.Identity
	Agreed   cluster.Acceptor // how the cluster was founded
	Founding cluster.Founding // of a new cluster; empty if this member joins one
	Origin   cluster.Origin   // as it was at the start
	Servers  []config.Member  // of the zoo.cfg, also those that this member has left

	Directory       cluster.Directory // see config.DataFolder
	Disk            *replica.Disk
	Loading         time.Duration // how long it took to read the disk
	Former          []string      // the folders with former data that the start has found
	Starts          uint64        // the count of this start from its data directory
	LatestStarts    cluster.Starts
	Committed       cluster.CommittedLog     // as it was at the start
	PeerDirectories *cluster.PeerDirectories // the data directories of the other members

	Ports    listen.Ports
	TLS      certs.Set
	Accounts *auth.Accounts // of ZooKeeper clients that log in by SASL; nil if there are none

	lock  io.Closer
	guard *directoryGuard // nil if the data are in memory
}

// AskWithoutJoining asks other members about their clusters.
func (m *Member) AskWithoutJoining(ctx context.Context, others []config.Member, p cluster.Proposal) []join.Answer {
	p.Derived = m.Agreed.Derived
	return join.Ask(ctx, m.joinOptions(), others, p)
}

func (m *Member) joinOptions() join.Options {
	return join.Options{Config: m.Config, Log: m.Log, Network: m.Network, TLS: m.TLS.Peers, Directory: m.Directory}
}

// End closes a member that has ended with reason. If that says that the data are unused, it discards them first.
// It returns the error of that, or else reason.
func (m *Member) End(reason error) error {
	defer m.close()
	if errors.Is(reason, ErrIsUnused) || errors.Is(reason, ErrCannotServe) { // Nothing uses the files any more.
		m.noteStart(0)
		return cmp.Or(m.Directory.Discard(nil), reason)
	}
	return reason
}

// noteStart calls config.NoteStart. It only logs an error, because dataDir may be read-only or full.
func (m *Member) noteStart(start uint64) {
	if err := config.NoteStart(&m.Config, start); err != nil {
		m.Log.Warn("okapi.location is out of date, so okapi may not notice an unmounted dataLogDir: make dataDir writable", "error", err)
	}
}

// close releases the ports, files and locks.
func (m *Member) close() {
	m.Ports.Close()
	if m.Disk != nil {
		_ = m.Disk.Log.Close() // Everything is synced, and a replica that has run has closed it.
	}
	if m.guard != nil {
		m.guard.close()
	}
	if m.lock != nil {
		_ = m.lock.Close() // The end of the process releases it anyway.
	}
}
