package config

import (
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/zk"
)

func knowsWord(word string) bool { return word == zk.AllWords || zk.KnowsWord(word) }

// zooSettings are the settings of ZooKeeper that okapi has under another name.
var zooSettings = map[string]string{
	"tickTime":               "zookeeper-tick-time",
	"minSessionTimeout":      "zookeeper-min-session-timeout",
	"maxSessionTimeout":      "zookeeper-max-session-timeout",
	"maxClientCnxns":         "zookeeper-max-client-cnxns",
	"ssl.clientAuth":         "zookeeper-ssl-client-auth",
	"sasl.serverconfig":      "zookeeper-jaas-section",
	"allowSaslFailedClients": "zookeeper-allow-sasl-failed-clients",
	"readonlymode.enabled":   "zookeeper-readonly-mode",
	"admin.commandURL":       "zookeeper-admin-url",
	"admin.snapshot.enabled": "zookeeper-admin-snapshots",
	"admin.restore.enabled":  "zookeeper-admin-restores",

	"DigestAuthenticationProvider.digestAlg":   "zookeeper-digest-algorithm",
	"DigestAuthenticationProvider.superDigest": "zookeeper-super-digest",
	"X509AuthenticationProvider.superUser":     "zookeeper-x509-super-user",
	"java.security.auth.login.config":          "zookeeper-jaas-file",
	"java.security.krb5.conf":                  "zookeeper-krb5-conf",
	"letAnySaslUserDoX":                        "zookeeper-let-any-sasl-user-do",
	"security.auth_to_local":                   "zookeeper-auth-to-local",
	"kerberos.removeHostFromPrincipal":         "zookeeper-kerberos-remove-host",
	"kerberos.removeRealmFromPrincipal":        "zookeeper-kerberos-remove-realm",
}

// decodedSettings are the settings that the JVM parses as numbers (Integer.getInteger), with okapi's flags and their
// units. For 0 and negative numbers, okapi's default counts, which is practically no limit.
var decodedSettings = map[string]struct{ flag, unit string }{
	"maxCnxns":                        {"zookeeper-max-cnxns", ""},
	"jute.maxbuffer":                  {"zookeeper-jute-maxbuffer", ""},
	"znode.container.checkIntervalMs": {"reap-interval", "ms"},
	"admin.idleTimeout":               {"zookeeper-admin-idle-timeout", "ms"},
	"admin.rateLimiterIntervalInMS":   {"zookeeper-admin-rate-interval", "ms"},
}

// takenSettings are the settings that functions of zooReader translate.
var takenSettings = []string{
	"ssl.keyStore.location", "ssl.keyStore.password", "ssl.keyStore.passwordPath", "ssl.keyStore.type",
	"ssl.trustStore.location", "ssl.trustStore.password", "ssl.trustStore.passwordPath", "ssl.trustStore.type",
	"ssl.protocol", "ssl.enabledProtocols", "ssl.ciphersuites", "ssl.hostnameVerification", "ssl.clientHostnameVerification", "client.portUnification",
	"ssl.quorum.keyStore.location", "ssl.quorum.keyStore.password", "ssl.quorum.keyStore.passwordPath", "ssl.quorum.keyStore.type",
	"ssl.quorum.trustStore.location", "ssl.quorum.trustStore.password", "ssl.quorum.trustStore.passwordPath", "ssl.quorum.trustStore.type",
	"ssl.quorum.hostnameVerification", "ssl.quorum.clientHostnameVerification",
	"admin.enableServer", "admin.serverPort", "admin.serverAddress", "admin.forceHttps", "admin.portUnification", "admin.needClientAuth",
	"enforce.auth.enabled", "enforce.auth.schemes", "sessionRequireClientSASLAuth",
	"superUser", "DigestAuthenticationProvider.enabled", "4lw.commands.whitelist",
	"localSessionsEnabled", "localSessionsUpgradingEnabled", "audit.enable", "auditlog.dir",
	"auditlog.file", "metricsProvider.className", "metricsProvider.httpPort", "metricsProvider.httpHost",
}

// zooKeys returns the names of all settings that okapi has or handles. A name that ends with a dot stands for all names
// that begin with it.
func zooKeys() []string {
	keys := slices.Concat(fileSettings, takenSettings, slices.Sorted(maps.Keys(zooSettings)), slices.Sorted(maps.Keys(decodedSettings)))
	for _, f := range zooOnly {
		keys = append(keys, f.name)
	}
	return keys
}

// addressSettings are the settings with an address to listen on. Java takes an empty one as loopback
// (java.net.InetAddress.getByName).
var addressSettings = []string{"clientPortAddress", "secureClientPortAddress", "admin.serverAddress", "metricsProvider.httpHost"}

const loopback = "127.0.0.1"

// zooFlagNames are the names of okapi's flags in messages, unless the operator has written another one. They are
// ZooKeeper's names, or okapi's variables for settings that ZooKeeper does not have. "okapi zookeeper" does not accept
// the flags.
var zooFlagNames = func() map[string]string {
	words, own := map[string]string{}, Default()
	for _, r := range own.rows() {
		words[r.flag] = envName(r.flag)
	}
	maps.Copy(words, map[string]string{
		"listen-client-urls":                 "OKAPI_LISTEN_CLIENT_URLS",
		"listen-zookeeper":                   "clientPort",
		"listen-zookeeper-secure":            "secureClientPort",
		"listen-zookeeper-admin":             "admin.serverPort",
		"zookeeper-4lw-whitelist":            "4lw.commands.whitelist",
		"zookeeper-ssl-keystore-location":    "ssl.keyStore.location",
		"zookeeper-ssl-keystore-password":    "ssl.keyStore.password",
		"zookeeper-ssl-truststore-location":  "ssl.trustStore.location",
		"zookeeper-ssl-truststore-password":  "ssl.trustStore.password",
		"peer-cert-file":                     "ssl.quorum.keyStore.location",
		"peer-key-file":                      "ssl.quorum.keyStore.location",
		"peer-trusted-ca-file":               "ssl.quorum.trustStore.location",
		"peer-key-password":                  "ssl.quorum.keyStore.password",
		"peer-trusted-ca-password":           "ssl.quorum.trustStore.password",
		"peer-skip-hostname-verification":    "ssl.quorum.hostnameVerification=false",
		"zookeeper-super-user":               "superUser",
		"zookeeper-enforce-auth-schemes":     "enforce.auth.schemes",
		"zookeeper-skip-acl":                 "skipACL",
		"zookeeper-enforce-quota":            "enforceQuota",
		"zookeeper-local-sessions":           "localSessionsEnabled",
		"zookeeper-local-sessions-upgrading": "localSessionsUpgradingEnabled",
	})
	for key, flag := range zooSettings {
		words[flag] = key
	}
	for key, s := range decodedSettings {
		words[s.flag] = key
	}
	return words
}()

// javaSettings are the JVM properties whose names do not begin with "zookeeper.".
var javaSettings = []string{
	"java.security.auth.login.config", "java.security.krb5.conf", "jute.maxbuffer", "readonlymode.enabled",
	"znode.container.checkIntervalMs", "znode.container.maxPerMinute", "znode.container.maxNeverUsedIntervalMs",
}

// fileSettings are the settings that ZooKeeper reads only from its file
// (org.apache.zookeeper.server.quorum.QuorumPeerConfig).
var fileSettings = []string{
	"dataDir", "dataLogDir", "clientPort", "clientPortAddress", "secureClientPort",
	"secureClientPortAddress", "tickTime", "maxClientCnxns", "minSessionTimeout", "maxSessionTimeout",
	"initLimit", "syncLimit", "quorumListenOnAllIPs", "peerType", "dynamicConfigFile", "standaloneEnabled", "reconfigEnabled", "sslQuorum", "portUnification",
}
