package config

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// initialCluster checks that members do not share an address, and that this member is listed with the addresses that it
// advertises.
func (v *validator) initialCluster() {
	const flag = "initial-cluster"
	c := v.config
	if c.isDefault(flag) {
		return // It was derived from --name and --initial-advertise-peer-urls.
	}
	owner := map[string]string{}
	for _, m := range c.InitialCluster {
		v.problem(m.Name != "" || c.InitialClusterState == StateExisting, flag, "has %s without a name: write name=%s", m.PeerURLs[0], m.PeerURLs[0])
		for _, raw := range m.PeerURLs {
			v.peerScheme(flag, v.advertise(flag, raw))
			other, taken := owner[raw]
			v.problem(!taken, flag, "%s is listed for both %s and %s: give each member its own", raw, other, m.Name)
			owner[raw] = m.Name
		}
	}
	i := slices.IndexFunc(c.InitialCluster, func(m Member) bool { return m.Name == c.Name })
	if v.unparsed["initial-advertise-peer-urls"] {
		return
	}
	if i < 0 {
		v.problem(c.AutoJoin, flag, "does not name this member, %q: add %s=%s or correct --name", c.Name, c.Name, strings.Join(c.InitialAdvertisePeerURLs, ","))
		return
	}
	if hasHostName(c.InitialCluster[i].PeerURLs) || hasHostName(c.InitialAdvertisePeerURLs) {
		return // A host name and an address may be the same host. Package cluster looks them up.
	}
	v.problem(netaddr.SameURLs(c.InitialCluster[i].PeerURLs, c.InitialAdvertisePeerURLs), flag,
		"has %s for this member, but --initial-advertise-peer-urls has %s: make them equal",
		strings.Join(c.InitialCluster[i].PeerURLs, ","), strings.Join(c.InitialAdvertisePeerURLs, ","))
}
