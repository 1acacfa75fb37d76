package server

import (
	"context"
	"fmt"
	"time"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// reloads are the times at which this process took over the state of another member.
type reloads []time.Time

const (
	// reloadsMax is how often that may happen within reloadsTime. If a member has a wrong state again and again,
	// another copy does not remove the cause, and each copy costs another member a snapshot.
	reloadsMax  = 3
	reloadsTime = time.Hour
)

// tooMany returns why this member must not take over another state now, as text for operators. It is empty if it may.
func (r reloads) tooMany(now time.Time) string {
	if len(r) < reloadsMax || now.Sub(r[len(r)-reloadsMax]) > reloadsTime {
		return ""
	}
	return fmt.Sprintf("its data were wrong again after it had copied those of other members %d times within %v", reloadsMax, reloadsTime)
}

// runStateGuard calls stop when the state of this member turns out to be wrong.
func (m *member) runStateGuard(core context.Context, stop func()) error {
	select {
	case <-m.replica.Outvoted:
		stop()
	case <-core.Done():
	}
	return nil
}

// outvoted reports whether the state of this member has turned out to be wrong.
func (m *member) outvoted() bool { return wait.IsClosed(m.replica.Outvoted) }

// serveProbes answers health checks until ctx or core ends. Clients may not connect.
func (m *member) serveProbes(ctx, core context.Context) error {
	cfg := m.Config
	cfg.ListenPeerURLs = nil
	ports, err := m.Network.OpenPorts(cfg, m.TLS.Etcd)
	if err != nil {
		m.Log.Warn("health checks and metrics cannot be served", "error", err)
	}
	m.Ports = ports
	return m.serveClients(ctx, core)
}
