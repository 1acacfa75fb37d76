package server

import (
	"cmp"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// etcdAccessWarnings says if this member lets clients in that the followed etcd may refuse.
func etcdAccessWarnings(cfg *config.Config, needsLogins bool) []string {
	isOpen := cfg.TrustedCAFile == "" && !cfg.ClientCertAuth || slices.ContainsFunc(cfg.ListenClientURLs, func(u string) bool { return !config.IsSecure(u) })
	hasRegistries := len(cfg.ListenNacos)+len(cfg.ListenConsul)+len(cfg.ListenEureka) > 0
	if cfg.FollowEtcdCertFile == "" || needsLogins || !isOpen && !hasRegistries {
		return nil
	}
	return []string{
		"okapi shows the etcd a client certificate, and serves its keys to clients without one, unless the etcd has users: " +
			"use only https, with --trusted-ca-file, and no port for Nacos, Consul or Eureka.",
	}
}

// zooKeeperAccessWarnings compares who may do what here with the zoo.cfg of the followed ZooKeeper, if that is named.
func zooKeeperAccessWarnings(cfg *config.Config) []string {
	set, found := config.FollowedZooFile(cfg), follow.Rehearsal{}
	isOn := func(key string) bool { return strings.EqualFold(set[key], "true") }
	needsLogin := isOn("sessionRequireClientSASLAuth") || isOn("enforce.auth.enabled")
	found.Warn(needsLogin && len(cfg.ZooKeeperRequiredSchemes) == 0,
		"The ZooKeeper requires a login, and okapi serves its znodes without one: set --zookeeper-enforce-auth-schemes.")
	needsCertificate := set["secureClientPort"] != "" && set["clientPort"] == "" && strings.EqualFold(cmp.Or(set["ssl.clientAuth"], "need"), "need")
	takesAnybody := len(cfg.ListenZooKeeper) > 0 || cfg.ZooKeeperClientAuth != "need" || !cfg.ClientCertAuth
	found.Warn(needsCertificate && takesAnybody,
		"The ZooKeeper requires client certificates, and okapi serves its znodes without one: require them at both client ports.")
	found.Warn(set["skipACL"] == "yes" && !cfg.ZooKeeperSkipACL, "The ZooKeeper ignores ACLs, and okapi checks them: set --zookeeper-skip-acl.")
	found.Warn(isOn("enforceQuota") && !cfg.ZooKeeperEnforceQuota, "The ZooKeeper enforces quotas: set --zookeeper-enforce-quota.")
	hash := cmp.Or(set["DigestAuthenticationProvider.digestAlg"], cfg.ZooKeeperDigestAlgorithm)
	found.Warn(hash != cfg.ZooKeeperDigestAlgorithm, "The ZooKeeper hashes passwords with %s: set --zookeeper-digest-algorithm.", hash)
	return found.Warnings
}

// lacksSASL reports whether ACLs name SASL users, and this member has none.
func (m *member) lacksSASL() (isNeeded bool) {
	m.replica.Store().Read(func(v state.View) { isNeeded = v.HasSASLACLs() })
	users := m.Config.ZooKeeperJAAS()
	return isNeeded && users.File == "" && len(users.Passwords) == 0
}
