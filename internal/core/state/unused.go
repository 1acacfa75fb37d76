package state

// IsUnused reports whether no client has ever written: there is no key, znode, lease, user or role, and there never was
// one. Sessions alone do not count, because they end with a restart of their client.
//
// A member may give up such data for those of others. So each write leaves a trace here, also if its key was deleted
// again.
func (v View) IsUnused() bool { return v.hasNoData() && v.m.auth.Revision == 1 }

// HasOnlyRoot is IsUnused for a cluster that may have added the user root, as --root-password does.
func (v View) HasOnlyRoot() bool {
	a := v.m.auth
	root := a.User(rootName)
	const added, granted = 2, 3 // the revisions after the only two changes
	return v.hasNoData() && root != nil && (a.Revision == added || a.Revision == granted && root.Has(rootName))
}

func (v View) hasNoData() bool {
	n := v.Count()
	return v.revision == 1 && n.Keys == 0 && n.Leases == 0 && v.m.isTreeUnused() && v.m.isUnwritten(configPath, -1)
}

// isTreeUnused reports whether no client has ever written a znode.
func (m *Machine) isTreeUnused() bool {
	return treeOf(m).Sizes().Keys == SystemNodes && m.isUnwritten(rootPath, 0) && m.isUnwritten(systemPath, 0) && m.isUnwritten(quotaPath, 0)
}

// isUnwritten reports whether a system znode still has its first version, and never got a child.
func (m *Machine) isUnwritten(path string, first int32) bool {
	z := m.node(path)
	return z != nil && z.version == first && z.aversion == first && z.creates == 0
}
