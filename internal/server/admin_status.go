package server

import (
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/server/host"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/server/upkeep"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/version"
)

// describeMember returns the status of this member, and that of the cluster as far as this member knows it.
func (m *member) describeMember() api.Status {
	r, s := m.reading(), m.replica.Status()
	out := api.Status{Time: m.Clock.Now().UTC(), Member: m.describeSelf(&r), Cluster: m.describeCluster(&r), Forwards: true}
	out.Member.Disk.Hangs = s.DiskIsSilent
	if s.Compared.Number > 0 {
		out.Member.Compared = s.Compared.Verdict.String()
	}
	if !r.Serves {
		out.Member.WaitsFor = replica.NotServingReason(s)
	}
	return out
}

// describeToClient is describeMember for a client at a port for etcd clients. It does not count that client.
func (m *member) describeToClient() api.Status {
	out := m.describeMember()
	out.Member.EtcdClients = max(out.Member.EtcdClients-1, 0)
	return out
}

// describeSelf returns what the member knows about itself.
func (m *member) describeSelf(r *telemetry.Reading) api.MemberStatus {
	out := api.MemberStatus{
		ID:          api.ID(r.MemberID),
		Name:        m.Config.Name,
		Version:     version.Build().Version,
		Started:     m.started.UTC(),
		Understands: command.LevelNewest,
		Committed:   r.Committed,
		Applied:     r.Applied,
		Reloads:     len(m.reloads),
		Rivals:      m.upkeep.Rivals(),
		Disk: api.DiskStatus{
			Free:      r.DiskFree,
			Reserve:   r.DiskReserve,
			Low:       r.DiskLow,
			Syncs:     m.metrics.LogSyncs.Count(),
			SlowestMS: m.metrics.LogSyncs.Quantile(0.99).Milliseconds(),
			LatestMS:  m.metrics.LatestSyncs.Median().Milliseconds(),
			SlowAt:    m.metrics.LatestSyncs.LastSlow().UTC(),
		},
		Memory:     host.MemoryStatus(),
		ServerLine: m.serverLine(),
		Listeners:  listen.ServedPorts(&m.Config),
		Settings:   upkeep.CommonSettings(&m.Config),
		Backup:     m.describeBackups(),
	}
	out.Disk.Forgets, out.Disk.Former = m.replica.IsErasing(), m.formerData()
	out.Disk.DamagedLog, out.Disk.LastCopy = m.replica.HasDamagedLog(), m.replica.HasLastCopy()
	out.Corrupt = m.replica.Store().IsCorrupt()
	if err := m.replica.SnapshotFailure(); err != nil {
		out.Disk.SnapshotError = err.Error()
	}
	since, bytes := m.replica.PastSince()
	if out.Disk.HistoryBytes = bytes; since > 0 {
		out.Disk.HistorySince = time.UnixMilli(since).UTC()
	}
	for _, l := range r.Limits {
		out.Limits = append(out.Limits, api.Limit{Flag: l.Flag, Used: int64(l.Used), Max: l.Max})
		switch l.Flag {
		case "max-client-connections":
			out.EtcdClients = l.Used
		case "zookeeper-max-cnxns":
			out.ZooKeeperClients = l.Used
		}
	}
	if most := host.MaxFiles(); most > 0 {
		out.Limits = append(out.Limits, api.Limit{Flag: api.OpenFiles, Used: max(host.OpenFiles(), 0), Max: most})
	}
	for _, c := range r.Certificates {
		out.Certificates = append(out.Certificates, api.Certificate{Port: c.Port, Ends: c.Ends.UTC()})
	}
	if r.LastBackup > 0 {
		out.LastBackup = time.Unix(r.LastBackup, 0).UTC()
	}
	now := followerAdmin{m}.Describe()
	hasOldServers := len(now.Observers)+len(now.Refused) > 0
	if hasOldServers || now.Phase != "" || now.Problem != "" || now.Etcd != nil || now.Cutover != nil || now.Unstopped || now.NotEmpty {
		out.Following = &now
	}
	for _, p := range m.transport.Status() {
		out.Links = append(out.Links, api.Link{To: api.ID(p.ID), Up: p.Linked, RoundTripMS: float64(p.RoundTrip.Microseconds()) / 1000})
	}
	return out
}

// describeCluster returns what the member knows about the cluster.
func (m *member) describeCluster(r *telemetry.Reading) api.ClusterStatus {
	known := m.clusterAdmin().Describe()
	out := api.ClusterStatus{
		ID:             known.Cluster,
		Leader:         known.Leader,
		Members:        known.Members,
		Level:          known.Level,
		DiskFull:       r.DiskFull,
		Keys:           r.Keys,
		Nodes:          r.Nodes,
		Sessions:       r.Sessions,
		Leases:         r.Leases,
		Revision:       r.Revision,
		Compacted:      r.CompactRevision,
		Authentication: m.replica.Store().Users().Enabled,
		Disputes:       m.upkeep.Disputes(),
	}
	for _, a := range r.Alarms {
		out.Alarms = append(out.Alarms, api.Alarm{Member: api.ID(a.Member), Type: a.Type})
	}
	m.replica.Store().Read(func(v state.View) {
		settings, _ := v.Settings()
		out.TreeHistoryMS = settings.TreeHistory
	})
	before := m.growth.oldest()
	out.Quotas = []api.Quota{
		{For: "keys", Flag: "quota-backend-bytes", Used: r.KeyBytes, Max: r.KeyQuota, Before: before.sizes.Plain, Since: before.time.UTC()},
		{For: "znodes", Flag: "tree-quota-bytes", Used: r.TreeBytes, Max: r.TreeQuota, Before: before.sizes.Tree, Since: before.time.UTC()},
	}
	return out
}

// formerData returns the folders with data that this member has replaced. A hung disk must not block the status, so it
// reads the directory only if the start has found some.
func (m *member) formerData() []string {
	if len(m.Former) == 0 || m.replica.Status().DiskHangs {
		return m.Former
	}
	return m.Directory.FormerData()
}
