package state

// IsUnused reports whether no client has ever written: there is no key, znode, lease, user or role, and there never was
// one. Sessions alone do not count, because they end with a restart of their client.
//
// A member may give up such data for those of others. So each write leaves a trace here, also if its key was deleted
// again.
func (v View) IsUnused() bool {
	fresh := New(0)
	for _, path := range []string{rootPath, systemPath, quotaPath, configPath} {
		now, first := v.m.node(path), fresh.node(path)
		if now == nil || now.version != first.version || now.aversion != first.aversion || now.creates != first.creates {
			return false
		}
	}
	n := v.Count()
	return v.revision == fresh.revision && n.Keys == 0 && n.Leases == 0 && n.Nodes == fresh.View().Count().Nodes && v.m.auth.Revision == fresh.auth.Revision
}
