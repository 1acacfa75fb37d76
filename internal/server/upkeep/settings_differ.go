package upkeep

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Disputes returns the cluster settings for which a voter has declared another value than the current one.
func (m *Member) Disputes() (all []api.Dispute) {
	m.replica.Store().Read(func(v state.View) {
		now, _ := v.Settings()
		for _, s := range sharedSettings() {
			is := s.setting.Value(&now)
			one, differs := api.Dispute{Flag: s.flag, Value: s.show(is), Named: map[string]string{}}, false
			for _, id := range v.Members().Voters() {
				d, _ := v.DeclarationOf(id)
				if value, names := d.Value(s.setting); names {
					one.Named[m.replica.Names.Of(id)] = s.show(value)
					differs = differs || value != is
				}
			}
			if differs {
				all = append(all, one)
			}
		}
	})
	return all
}

// commonFlags are settings that each member has for itself, but that should be equal on all members. If they differ,
// clients or other members see a difference between the members.
var commonFlags = []string{
	"heartbeat-interval", "election-timeout", "auto-compaction-mode", "auto-compaction-retention",
	"max-request-bytes", "max-txn-ops", "max-leases", "enable-grpc-gateway", "client-cert-auth",
	"zookeeper-tick-time", "zookeeper-min-session-timeout", "zookeeper-max-session-timeout",
	"zookeeper-jute-maxbuffer", "zookeeper-max-sessions", "zookeeper-enforce-auth-schemes",
	"zookeeper-allow-sasl-failed-clients", "zookeeper-let-any-sasl-user-do", "zookeeper-auth-to-local",
	"zookeeper-kerberos-remove-host", "zookeeper-kerberos-remove-realm", "auto-join", "consul-datacenter", "consul-check-networks",
}

// CommonSettings returns those settings of a member.
func CommonSettings(cfg *config.Config) map[string]string {
	all := make(map[string]string, len(commonFlags))
	for _, s := range cfg.Settings() {
		if slices.Contains(commonFlags, s.Flag) {
			all[s.Flag] = s.Value
		}
	}
	return all
}
