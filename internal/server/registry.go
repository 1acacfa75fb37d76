package server

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/catalog"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

func (m *member) newCatalog() *catalog.Catalog {
	o := catalog.Options{Store: m.clusterAdmin()}
	for _, text := range m.Config.ServiceRoots {
		root, _ := api.ParseName(text) // The configuration is valid.
		o.Roots = append(o.Roots, root)
	}
	return catalog.New(o)
}

// runCatalog follows the changes of services until ctx ends. It calls startListing if the member finds no quorum.
func (m *member) runCatalog(ctx context.Context, startListing func()) error {
	for !wait.IsClosed(m.listing) && wait.Sleep(ctx, 100*time.Millisecond) {
		if m.mayListAlone() {
			startListing()
		}
	}
	return m.catalog.Run(ctx, func() bool { return m.sinceConfirmed() > m.staleAfter() })
}

// mayListAlone reports whether a member that has started without a quorum may list the services that it has.
func (m *member) mayListAlone() (may bool) {
	s := m.replica.Status()
	if s.Leader != 0 || s.Applied < s.Commit || m.outvoted() || m.replica.SinceConfirmed() <= m.staleAfter() {
		return false
	}
	m.clusterAdmin().Read(func(v state.View) { may = !v.IsUnused() && (m.Config.RootPassword == "" || !lacksAuth(v.Auth())) })
	return may
}

// sinceConfirmed returns the time since the last contact with a quorum. If that was before the start, the time of the
// last command stands for it.
func (m *member) sinceConfirmed() time.Duration {
	since := m.replica.SinceConfirmed()
	if m.replica.Status().ConfirmedMS < 0 {
		m.clusterAdmin().Read(func(v state.View) { since = max(since, m.Clock.Now().Sub(time.UnixMilli(v.Time()))) })
	}
	return since
}

func (m *member) staleAfter() time.Duration {
	return admin.StaleAfter(time.Duration(m.Config.ElectionTimeoutMS) * time.Millisecond)
}
