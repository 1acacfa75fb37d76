package config

import (
	"fmt"
	"slices"
	"strings"
)

// Setting describes one field of a Config for operators.
type Setting struct {
	// Flag is the name on the command line, without dashes. It is also the key in the file.
	Flag string
	// Env is the name in the environment.
	Env string
	// Kind is the form of the value, such as "duration".
	Kind string
	// Group is the heading of the setting in the documentation.
	Group string
	// Doc says what the setting does, in one or two sentences.
	Doc string
	// Default is the default, written as a value. If the default is derived, DefaultNote says from what.
	Default, DefaultNote string
	// Value is the current value, and Source is where it came from.
	Value  string
	Source Source
}

// KindToggle is the Kind of settings that are on or off.
const KindToggle = "true or false"

// row connects a field of one Config with its texts.
type row struct {
	flag, group, doc, note string
	value                  value
}

// rows returns the table of settings for the fields of c, in the order of the documentation.
func (c *Config) rows() []row {
	return slices.Concat(
		c.memberRows(), c.zooKeeperRows(), c.clusterRows(), c.discoveryRows(), c.followEtcdRows(), c.backupRows(),
		c.registryRows(), c.serviceRows(), c.dnsRows(), c.limitRows(), c.tlsRows(),
	)
}

const (
	groupMember  = "Member"
	groupClients = "Clients"
	groupCluster = "Cluster"
	groupZK      = "ZooKeeper clients"
	groupTree    = "Tree and limits"
	groupTLS     = "TLS between members"

	groupClientTLS = "TLS for clients"
)

func (c *Config) memberRows() []row {
	return []row{
		{"config-file", groupMember, "YAML file with settings. Its keys are the names of the other flags.", "", text{&c.ConfigFile}},
		{"name", groupMember, "Name of this member, as in --initial-cluster.", "", text{&c.Name}},
		{"data-dir", groupMember, "Directory for this member's data. No other member may use it.", "", text{&c.DataDir}},
		{"wal-dir", groupMember, "Directory for the Raft log (WAL), if it has a disk of its own. " +
			"Takes effect at the first start.", "a directory in --data-dir", text{&c.WALDir}},
		{"history", groupMember, "Retention of the history on disk, which okapi log, diff and restore use. 0 keeps none.", "", duration{&c.History}},
		{"history-bytes", groupMember,
			"Maximum size of the history on disk. At the limit, the oldest changes are dropped. " +
				"0 is a tenth of the free disk space.", "", size{&c.HistoryBytes}},
		{"snapshot-bytes", groupMember, "Growth of the Raft log that makes a snapshot due, or half the live data if that is more. " +
			"Members add up to 50% so that they take turns, and a busy member waits for twice the sum. " +
			"Snapshots can come earlier on a single server, or with little disk space.", "", size{&c.SnapshotBytes}},
		{"snapshot-rate", groupMember, "Limit, in bytes a second, for sending a snapshot to a member that lags; 0 is no limit.", "", size{&c.SnapshotRate}},
		{"disk-reserve", groupMember, "How much disk space to keep free. If too few members have this much left, " +
			"writes that need space are refused until there is room. 0 turns the check off.", "", size{&c.DiskReserveBytes}},
		{"log-level", groupMember, "Lowest level to log: debug, info, warn or error.", "", level{&c.LogLevel}},
		{"log-format", groupMember, "Format of the server log: text (key=value) or json, with etcd's keys.", "", text{&c.LogFormat}},
		{"warning-unary-request-duration", groupMember, "Log requests of clients that take longer than this, those of ZooKeeper clients too. " +
			"The log gets five lines a second at most.", "", duration{&c.SlowRequest}},
		{"warning-apply-duration", groupMember,
			"Log writes that take longer than this to apply, after a majority has them on disk.", "", duration{&c.SlowApply}},
		{"log-outputs", groupMember, "Where the server log goes: stderr, stdout or names of files.", "", list{&c.LogOutputs, "files"}},
		{"enable-log-rotation", groupMember, "Rotate log files and the audit log, as --log-rotation-config-json says.", "", toggle{&c.LogRotates}},
		{"audit-log", groupMember, "Where to write the audit log: a file, stderr or stdout. It has the user, address and result of each change that " +
			"clients request at this member.", "", text{&c.AuditLog}},
		{"audit-format", groupMember, "Form of the lines in --audit-log: zookeeper, as in ZooKeeper's audit log, or json.", "", text{&c.AuditFormat}},
		{"log-rotation-config-json", groupMember, "When to rotate log files (maxsize, in megabytes) and which old ones to keep: " +
			"maxage, in days, and maxbackups; 0 keeps all.", "", text{&c.LogRotation}},

		{"listen-client-urls", groupClients, "URLs to listen on for etcd clients.", "", list{&c.ListenClientURLs, "URLs"}},
		{"advertise-client-urls", groupClients, "URLs that etcd clients are told to connect to.",
			"those of --listen-client-urls", list{&c.AdvertiseClientURLs, "URLs"}},
		{"listen-metrics-urls", groupClients, "More URLs for metrics and health checks, and nothing else.", "", list{&c.ListenMetricsURLs, "URLs"}},
		{"enable-grpc-gateway", groupClients, "Serve etcd's API as JSON too, under /v3/.", "", toggle{&c.EnableGRPCGateway}},
		{"enable-v2", groupClients, "Serve etcd's version 2 API too, under /v2/. Its keys are the znodes.", "", toggle{&c.EnableV2}},
		{"enable-pprof", groupClients, "Serve profiles of this member under /debug/pprof/, for developers.", "", toggle{&c.EnablePprof}},
		{"console", groupClients, "Serve the web console under /console/. Without this setting, it is served if the client URLs listen on loopback alone.",
			"", toggle{&c.Console}},
		{"console-name", groupClients,
			"Name of the cluster that the web console shows, such as prod-eu. Without it, the console shows its own address.", "", text{&c.ConsoleName}},
		{"cors", groupClients, "Web sites whose scripts may use etcd's HTTP API, such as http://console.example:8080; * allows all. " +
			"It does not open /okapi/v1 to them.",
			"", list{&c.CORS, "origins"}},
		{"host-whitelist", groupClients, "Host names and IP addresses that HTTP clients without TLS may use for this server; " +
			"* allows all. A list protects against DNS rebinding by web pages.", "", list{&c.HostWhitelist, "hosts"}},
		{"trusted-proxies", groupClients, "Addresses or networks of proxies in front of the client URLs, such as 10.0.0.5,10.1.0.0/16. Only their " +
			"X-Forwarded-For headers are trusted.", "", list{&c.TrustedProxies, "addresses"}},
		{"listen-zookeeper", groupClients, "Addresses to listen on for ZooKeeper clients; empty for none.", "", list{&c.ListenZooKeeper, "addresses"}},
		{"advertise-zookeeper", groupClients, "Address (host:port) that /zookeeper/config gives to ZooKeeper clients; " +
			"empty for none. Without this setting, the address from the last reconfig stays.", "", text{&c.AdvertiseZooKeeper}},
		{"listen-zookeeper-admin", groupClients,
			"Address for the HTTP commands of ZooKeeper's AdminServer, such as /commands/monitor; empty for none.", "", text{&c.ListenZooKeeperAdmin}},
		{"listen-zookeeper-observers", groupClients,
			"Address and two ports, such as 0.0.0.0:2888:3888, where the servers of a ZooKeeper can follow this cluster as observers. Anyone who " +
				"reaches them can read and change all znodes, so open them only to these servers.", "", text{&c.ListenZooKeeperObservers}},
		{"listen-zookeeper-secure", groupClients, "Addresses to listen on for ZooKeeper clients with TLS. " +
			"An address that is also in --listen-zookeeper accepts TLS and plaintext.", "", list{&c.ListenSecureZooKeeper, "addresses"}},
	}
}

// zooKeeperRows use ZooKeeper's names of the settings, so that its users find them.
func (c *Config) zooKeeperRows() []row {
	return []row{
		{"zookeeper-4lw-whitelist", groupZK, "Four-letter words to answer; * is all. srvr is always answered.", "", list{&c.ZooKeeperWords, "words"}},
		{"zookeeper-admin-everywhere", groupZK, "Let other machines use all commands of --listen-zookeeper-admin. " +
			"Without it, they get only those that show no clients and no data, and change nothing.", "", toggle{&c.AdminServer.Everywhere}},
		{"zookeeper-admin-url", groupZK, "Path of the commands of --listen-zookeeper-admin.", "", text{&c.AdminServer.Path}},
		{"zookeeper-admin-idle-timeout", groupZK, "Close a connection to --listen-zookeeper-admin that has been silent for this long.",
			"", duration{&c.AdminServer.IdleTimeout}},
		{"zookeeper-admin-rate-interval", groupZK, "Minimum time between two calls of /commands/restore. For /commands/snapshot, it is a thousandth " +
			"of this.", "", duration{&c.AdminServer.RateInterval}},
		{"zookeeper-admin-snapshots", groupZK, "Answer /commands/snapshot.", "", toggle{&c.AdminServer.Snapshots}},
		{"zookeeper-admin-restores", groupZK, "Answer /commands/restore.", "", toggle{&c.AdminServer.Restores}},
		{"zookeeper-admin-tls", groupZK, "TLS at --listen-zookeeper-admin: off, only, or either, which takes plaintext too.", "", text{&c.AdminServer.TLS}},
		{"zookeeper-admin-keystore-location", groupZK, "File (PEM, JKS or PKCS12) with the certificate and key for --listen-zookeeper-admin.",
			"those of --cert-file and --key-file", text{&c.AdminServer.KeyStore}},
		{"zookeeper-admin-keystore-password", groupZK,
			"Password of a JKS or PKCS12 file in --zookeeper-admin-keystore-location.", "", secret{&c.AdminServer.KeyPassword}},
		{"zookeeper-admin-truststore-location", groupZK,
			"File (PEM, JKS or PKCS12) with the CAs that may sign certificates of clients at --listen-zookeeper-admin.",
			"those of --trusted-ca-file", text{&c.AdminServer.TrustStore}},
		{"zookeeper-admin-truststore-password", groupZK,
			"Password of a JKS or PKCS12 file in --zookeeper-admin-truststore-location.", "", secret{&c.AdminServer.TrustPassword}},
		{"zookeeper-admin-client-auth", groupZK, "Require a certificate of each client that uses TLS at --listen-zookeeper-admin.",
			"", toggle{&c.AdminServer.ClientAuth}},
		{"zookeeper-digest-algorithm", groupZK, "Hash in ACLs for clients that log in by digest: SHA1, SHA-256 and so on, the same on all members. " +
			"The value none turns these logins off.", "", text{&c.ZooKeeperDigestAlgorithm}},
		{"zookeeper-super-digest", groupZK, "The superuser, which passes every check, as user:HASH, where HASH is the output of: " +
			"printf user:password | openssl dgst -sha1 -binary | base64. Empty for none.", "", secret{&c.ZooKeeperSuperDigest}},
		{"zookeeper-ssl-keystore-location", groupZK, "File (PEM, JKS or PKCS12) with the server's certificate and key for ZooKeeper clients.",
			"those of --cert-file and --key-file", text{&c.ZooKeeperKeyStore}},
		{"zookeeper-ssl-keystore-password", groupZK,
			"Password of a JKS or PKCS12 file in --zookeeper-ssl-keystore-location.", "", secret{&c.ZooKeeperKeyPassword}},
		{"zookeeper-ssl-truststore-location", groupZK, "File (PEM, JKS or PKCS12) with the CAs that may sign certificates of ZooKeeper clients.",
			"those of --trusted-ca-file", text{&c.ZooKeeperTrustStore}},
		{"zookeeper-ssl-truststore-password", groupZK,
			"Password of a JKS or PKCS12 file in --zookeeper-ssl-truststore-location.", "", secret{&c.ZooKeeperTrustPassword}},
		{"zookeeper-ssl-client-auth", groupZK,
			"Whether ZooKeeper clients with TLS need a certificate: need, want (checked if there is one) or none.", "", text{&c.ZooKeeperClientAuth}},
		{"zookeeper-ssl-client-hostname-verification", groupZK,
			"Refuse ZooKeeper clients whose certificate does not name the host that they connect from.", "", toggle{&c.ZooKeeperClientHostnames}},
		{"zookeeper-x509-super-user", groupZK, "Subject of the superuser's certificate, as whoami shows it; empty for none.",
			"", text{&c.ZooKeeperSuperSubject}},
		{"zookeeper-jaas-file", groupZK, "JAAS file of a ZooKeeper server, with the users for SASL logins (DIGEST-MD5), or with a keytab for Kerberos.",
			"", text{&c.ZooKeeperJAASFile}},
		{"zookeeper-jaas-section", groupZK, "Section of --zookeeper-jaas-file with the users.", "", text{&c.ZooKeeperJAASSection}},
		{"zookeeper-auth-to-local", groupZK, "Rules that shorten the names of Kerberos users in ACLs, as ZooKeeper's security.auth_to_local.",
			"DEFAULT", text{&c.ZooKeeperKerberosRules}},
		{"zookeeper-kerberos-remove-host", groupZK, "Leave the host out of the names of Kerberos users.", "", toggle{&c.ZooKeeperKerberosWithoutHost}},
		{"zookeeper-kerberos-remove-realm", groupZK, "Leave the realm out of the names of Kerberos users.", "", toggle{&c.ZooKeeperKerberosWithoutRealm}},
		{"zookeeper-krb5-conf", groupZK, "Kerberos configuration, of which okapi reads default_realm: the rule DEFAULT applies to users of this realm.",
			"/etc/krb5.conf", text{&c.ZooKeeperKrb5Conf}},
		{"zookeeper-super-user", groupZK, "Users who log in by SASL and are superusers.", "", list{&c.ZooKeeperSuperUsers, "users"}},
		{"zookeeper-let-any-sasl-user-do", groupZK,
			"A SASL user. All clients that log in by SASL also get the access of this user. Empty for none.", "", text{&c.ZooKeeperAnySASLUser}},
		{"zookeeper-allow-sasl-failed-clients", groupZK,
			"Let a client continue without an identity if its SASL login fails, unless --zookeeper-enforce-auth-schemes has sasl.",
			"", toggle{&c.ZooKeeperKeepFailed}},
		{"zookeeper-enforce-auth-schemes", groupZK, "Refuse clients that have not logged in by one of these: digest, sasl or x509. Empty allows everybody.",
			"", list{&c.ZooKeeperRequiredSchemes, "schemes"}},
		{"zookeeper-ensemble-names", groupZK, "Names by which clients may ask for this ensemble (addauth ensemble NAME); " +
			"* is any. Clients that ask for another one are disconnected.", "", list{&c.ZooKeeperEnsembleNames, "names"}},
		{"zookeeper-skip-acl", groupZK, "Do not check ACLs for ZooKeeper clients. They still apply to etcd clients. The same for all members.",
			"", toggle{&c.ZooKeeperSkipACL}},
		{"zookeeper-enforce-quota", groupZK, "Refuse writes that exceed a hard quota under /zookeeper/quota. The same for all members.",
			"", toggle{&c.ZooKeeperEnforceQuota}},
		{"zookeeper-readonly-mode", groupZK, "Without a quorum, serve reads to clients that allow it (canBeReadOnly).",
			"", toggle{&c.ZooKeeperReadOnlyMode}},
		{"zookeeper-local-sessions", groupZK, "Keep a ZooKeeper session in this member alone until it writes. " +
			"Sessions that only read then cost no writes, but end with this member.", "", toggle{&c.ZooKeeperLocalSessions}},
		{"zookeeper-local-sessions-upgrading", groupZK,
			"Allow ephemeral nodes where --zookeeper-local-sessions is on.", "", toggle{&c.ZooKeeperLocalEphemerals}},
		{"zookeeper-tick-time", groupZK, "Length of a tick in milliseconds. Default session timeouts are given in ticks.",
			"", number{&c.ZooKeeperTickTimeMS, "milliseconds"}},
		{"zookeeper-min-session-timeout", groupZK, "Shortest session timeout in milliseconds; 0 is two ticks.",
			"", number{&c.ZooKeeperSessionTimeoutMinMS, "milliseconds"}},
		{"zookeeper-max-session-timeout", groupZK, "Longest session timeout in milliseconds; 0 is twenty ticks.",
			"", number{&c.ZooKeeperSessionTimeoutMaxMS, "milliseconds"}},
		{"zookeeper-max-client-cnxns", groupZK, "Maximum ZooKeeper connections from one address; 0 is no limit.",
			"", number{&c.ZooKeeperAddressConnections, "connections"}},
		{"zookeeper-max-cnxns", groupZK, "Maximum ZooKeeper connections to this member.", "", number{&c.ZooKeeperConnections, "connections"}},
		{"zookeeper-max-watches-per-connection", groupZK, "Maximum watches on one connection. A watch with a long path counts as several.",
			"", number{&c.ZooKeeperConnectionWatches, "watches"}},
		{"zookeeper-max-watches", groupZK, "Maximum ZooKeeper watches on this member. Each takes about 200 bytes.", "", number{&c.ZooKeeperWatches, "watches"}},
		{"zookeeper-max-sessions", groupZK, "Maximum ZooKeeper sessions in the cluster.", "", number{&c.ZooKeeperSessions, "sessions"}},
		{"zookeeper-jute-maxbuffer", groupZK, "Largest request of a ZooKeeper client. A larger one ends the connection.", "", size{&c.ZooKeeperFrameBytes}},
	}
}

func (c *Config) clusterRows() []row {
	return []row{
		{"listen-peer-urls", groupCluster,
			"URLs to listen on for other members. Without this setting, a member whose --initial-cluster lists others " +
				"listens at --initial-advertise-peer-urls, unless one of those is on loopback. " +
				"To change a cluster to TLS, give one port both an http and an https URL.", "", list{&c.ListenPeerURLs, "URLs"}},
		{"initial-advertise-peer-urls", groupCluster, "URLs that other members are told to connect to.",
			"those of --listen-peer-urls", list{&c.InitialAdvertisePeerURLs, "URLs"}},
		{"initial-cluster", groupCluster, "All members at the first start, as name=URL. Repeat the name for several URLs.",
			"this member alone", members{&c.InitialCluster}},
		{"initial-observers", groupCluster, "Names in --initial-cluster of members that serve clients but do not vote. The same on all members.",
			"", list{&c.InitialObservers, "names"}},
		{"initial-cluster-state", groupCluster, "new bootstraps a cluster, existing joins one.", "", text{&c.InitialClusterState}},
		{"initial-cluster-wait", groupCluster,
			"How long the members of a new cluster wait for missing members of --initial-cluster, one of which may have the data. " +
				"The time starts when a majority is there. With --auto-join there is no limit.", "", duration{&c.InitialClusterWait}},
		{"initial-cluster-token", groupCluster, "Keeps clusters with the same addresses apart. The same on all members.", "", text{&c.InitialClusterToken}},
		{"force-new-cluster", groupCluster, "Continue without the other members, after a permanent loss of quorum. Takes effect once: " +
			"to use it again, first start the member without it.", "", toggle{&c.ForceNewCluster}},
		{"auto-join", groupCluster, "Let members join without okapi member add, and replace one that has lost its data. Set it on all members.",
			"", toggle{&c.AutoJoin}},
		{"statefulset", groupCluster, "Kubernetes StatefulSet that runs the members. Its pods are --initial-cluster. " +
			"A pod that is scaled away leaves the cluster.", "", text{&c.StatefulSet}},
		{"follow-read-only", groupCluster, "Send no write to the ZooKeeper or etcd that this cluster follows, and refuse a cutover. The flag on one " +
			"member applies to all.", "", toggle{&c.FollowReadOnly}},
		{"follow-zookeeper", groupCluster,
			"Servers of a running ZooKeeper whose znodes this cluster copies and follows, such as zk1:2888,zk2:2888: the first port of each server line. " +
				"For a ZooKeeper of one server, its dataDir, such as /var/lib/zookeeper. Or the zoo.cfg of a server. " +
				"Only an unused cluster begins to follow.", "", list{&c.FollowZooKeeper, "addresses"}},
		{"follow-zookeeper-ssl-keystore-location", groupCluster, "File (PEM, JKS or PKCS12) with the certificate and key for --follow-zookeeper, " +
			"if the servers use TLS among themselves (sslQuorum).", "", text{&c.Follow.KeyStore}},
		{"follow-zookeeper-ssl-keystore-password", groupCluster,
			"Password of a JKS or PKCS12 file in --follow-zookeeper-ssl-keystore-location.", "", secret{&c.Follow.KeyPassword}},
		{"follow-zookeeper-ssl-truststore-location", groupCluster,
			"File (PEM, JKS or PKCS12) with the CAs that sign the certificates of these servers.", "", text{&c.Follow.TrustStore}},
		{"follow-zookeeper-ssl-truststore-password", groupCluster,
			"Password of a JKS or PKCS12 file in --follow-zookeeper-ssl-truststore-location.", "", secret{&c.Follow.TrustPassword}},
		{"follow-zookeeper-ssl-skip-hostname-verification", groupCluster, "Accept any certificate of these CAs from these servers, " +
			"as ssl.quorum.hostnameVerification=false does.", "", toggle{&c.Follow.SkipHostnames}},
		{"follow-zookeeper-jaas-file", groupCluster, "JAAS file of these servers, if they log in to each other by SASL (DIGEST-MD5). " +
			"okapi uses the section QuorumLearner.", "", text{&c.Follow.JAASFile}},
		{"heartbeat-interval", groupCluster, "Milliseconds between heartbeats of the leader.", "", number{&c.HeartbeatIntervalMS, "milliseconds"}},
		{"election-timeout", groupCluster, "A member starts an election after one to two times this long without a heartbeat, " +
			"or earlier if the leader's process has exited. At least five heartbeats.",
			"", number{&c.ElectionTimeoutMS, "milliseconds"}},
		{"corrupt-check-time", groupCluster, "How often members compare their data. 0, or longer than 30s, counts as 30s.",
			"", duration{&c.CorruptCheckTime}},
		{"max-learners", groupCluster, "Maximum learners that etcd clients may add. okapi member has no limit.", "", number{&c.MaxLearners, "members"}},
		{"strict-reconfig-check", groupCluster, "Refuse to add or remove members for etcd clients unless enough voters have been connected for 5 seconds. " +
			"okapi member does not wait for that.", "off; on with okapi etcd", toggle{&c.StrictReconfigCheck}},
	}
}

func (c *Config) limitRows() []row {
	return []row{
		{"tree-prefix", groupTree, "Key prefix under which etcd clients see the znodes; empty keeps znodes and keys apart. Fixed when the cluster is " +
			"bootstrapped.", "", text{&c.TreePrefix}},
		{"tree-history", groupTree, "Retention of the znodes' history in memory. Changes can be dropped earlier once the history exceeds " +
			"both 64 MiB and a quarter of the size of the znodes. The same for all members.", "", duration{&c.TreeHistory}},
		{"reap-interval", groupTree, "How often to look for empty containers and expired TTL nodes.", "", duration{&c.ReapInterval}},
		{"auto-compaction-mode", groupTree, "What --auto-compaction-retention counts: periodic for time, revision for revisions.",
			"", text{&c.AutoCompactionMode}},
		{"auto-compaction-retention", groupTree,
			"How much history of keys to keep, except that of znodes; 0 keeps all. In the mode periodic this is a time such as 30m, " +
				"and a plain number is hours; in the mode revision it is a number of revisions.", "", text{&c.AutoCompactionRetention}},
		{"quota-backend-bytes", groupTree, "Maximum data in plain keys; -1 is no limit. " +
			"With 0, the limit of a new cluster is a quarter of the memory. The same for all members.", "", size{&c.QuotaBackendBytes}},
		{"tree-quota-bytes", groupTree, "Maximum data in znodes; -1 is no limit. " +
			"With 0, the limit of a new cluster is a quarter of the memory. The same for all members.", "", size{&c.TreeQuotaBytes}},
		{"max-request-bytes", groupTree, "Largest request of an etcd client, and largest edit at /okapi/v1.", "", size{&c.MaxRequestBytes}},
		{"max-txn-ops", groupTree, "Maximum length of each list in an etcd transaction: compare, success and failure.", "", number{&c.MaxTxnOps, "operations"}},
		{"max-client-connections", groupTree, "Maximum connections of etcd clients to this member. Further ones are closed. " +
			"Nacos, Consul and Eureka clients each have a limit of the same size.",
			"", number{&c.MaxClientConnections, "connections"}},
		{"grpc-keepalive-min-time", groupTree, "Shortest time between two pings of an etcd client without TLS. " +
			"Without an open call, it is 2h. A client that keeps pinging more often is disconnected.", "", duration{&c.KeepaliveMinTime}},
		{"grpc-keepalive-interval", groupTree, "How long an etcd client may be silent before it is pinged; 0 never pings.", "", duration{&c.KeepaliveInterval}},
		{"grpc-keepalive-timeout", groupTree, "How long an etcd client may take to answer a ping before it is disconnected.",
			"", duration{&c.KeepaliveTimeout}},
		{"max-concurrent-streams", groupTree, "Maximum calls at once on one connection of an etcd client, watches included. " +
			"Further ones wait at the client.", "", number{&c.MaxConcurrentStreams, "calls"}},
		{"max-leases", groupTree, "Maximum leases in the cluster.", "", number{&c.MaxLeases, "leases"}},
		{"max-watches-per-stream", groupTree, "Maximum watches on one watch stream. A watch with long keys counts as several.",
			"", number{&c.MaxWatchesPerStream, "watches"}},
		{"auth-token", groupTree, "Which tokens of etcd users are accepted: " +
			"simple for those of this cluster, or jwt,sign-method=RS256,pub-key=FILE to accept also those that another program signs.", "", text{&c.AuthToken}},
		{"root-password", groupTree, "If authentication was never on, create the etcd user root with this password, " +
			"and turn authentication on before clients are served. An existing user root keeps its password.", "", secret{&c.RootPassword}},
		{"auth-token-ttl", groupTree, "Seconds after which an unused token of an etcd user expires.", "", number{&c.AuthTokenTTL, "seconds"}},
		{"bcrypt-cost", groupTree, "bcrypt cost of etcd users' passwords: one more doubles the CPU time. Applies to new passwords.",
			"", number{&c.BcryptCost, "power of two"}},
		{"watch-progress-notify-interval", groupTree,
			"How often an idle etcd watch gets the current revision, if it asked for that; at least 100ms.", "", duration{&c.WatchProgressInterval}},
	}
}

func (c *Config) tlsRows() []row {
	return []row{
		{"cert-file", groupClientTLS, "Certificate (PEM) of this server for etcd clients. https in --listen-client-urls needs it, or --auto-tls.",
			"", text{&c.CertFile}},
		{"key-file", groupClientTLS, "Key (PEM) of --cert-file.", "", text{&c.KeyFile}},
		{"trusted-ca-file", groupClientTLS,
			"CAs (PEM) that may sign certificates of etcd clients. With this file, clients at https URLs need a certificate.", "", text{&c.TrustedCAFile}},
		{"client-cert-auth", groupClientTLS, "Require certificates of etcd clients at https URLs. " +
			"Without --trusted-ca-file, any CA of the system may sign them. With authentication on, the common name is the user.", "", toggle{&c.ClientCertAuth}},
		{"client-crl-file", groupClientTLS, "CRL with the revoked certificates of etcd clients (PEM or DER).", "", text{&c.ClientCRLFile}},
		{"client-cert-allowed-hostname", groupClientTLS,
			"Accept only etcd clients whose certificate has one of these host names or addresses.", "", list{&c.ClientCertHostnames, "hosts"}},
		{"client-cert-allowed-cn", groupClientTLS,
			"Accept only etcd clients whose certificate has one of these common names.", "", list{&c.ClientCertNames, "names"}},
		{"auto-tls", groupClientTLS,
			"Generate a self-signed certificate at each start if there is no --cert-file. " +
				"This encrypts, but clients cannot verify the server.", "", toggle{&c.AutoTLS}},
		{"tls-min-version", groupClientTLS, "Oldest TLS version for clients: TLS1.2 or TLS1.3.", "", text{&c.TLSMinVersion}},
		{"tls-max-version", groupClientTLS, "Newest TLS version for clients: TLS1.2 or TLS1.3; empty is no limit.", "", text{&c.TLSMaxVersion}},
		{"cipher-suites", groupClientTLS, "Cipher suites allowed with TLS 1.2, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256; " +
			"empty allows all that are safe.", "", list{&c.CipherSuites, "names"}},

		{"peer-cert-file", groupTLS, "Certificate (PEM) of this member for other members. It is used only with https in --listen-peer-urls.",
			"", text{&c.PeerCertFile}},
		{"peer-key-file", groupTLS, "Key (PEM) of --peer-cert-file.", "", text{&c.PeerKeyFile}},
		{"peer-key-password", groupTLS, "Password of --peer-cert-file and --peer-key-file, if they are one JKS or PKCS12 file.",
			"", secret{&c.PeerKeyPassword}},
		{"peer-trusted-ca-file", groupTLS, "CAs (PEM) that may sign certificates of members.", "", text{&c.PeerTrustedCAFile}},
		{"peer-client-cert-file", groupTLS, "Certificate (PEM) of this member when it connects to others.",
			"that of --peer-cert-file", text{&c.PeerClientCertFile}},
		{"peer-client-key-file", groupTLS, "Key (PEM) of --peer-client-cert-file.", "", text{&c.PeerClientKeyFile}},
		{"peer-crl-file", groupTLS, "CRL with the revoked certificates of members (PEM or DER).", "", text{&c.PeerCRLFile}},
		{"peer-cert-allowed-cn", groupTLS, "Accept only members whose certificate has one of these common names.", "", list{&c.PeerCertNames, "names"}},
		{"peer-cert-allowed-hostname", groupTLS, "Accept only members whose certificate has one of these host names or addresses.",
			"", list{&c.PeerCertHostnames, "hosts"}},
		{"peer-skip-client-san-verification", groupTLS,
			"Accept incoming connections of members whose certificate does not name the host of their peer URL.", "", toggle{&c.PeerSkipClientSAN}},
		{"peer-skip-hostname-verification", groupTLS,
			"Accept any certificate of --peer-trusted-ca-file from any member, in both directions.", "", toggle{&c.PeerSkipHostnames}},
		{"peer-auto-tls", groupTLS, "Generate a self-signed certificate at each start if there is no --peer-cert-file. This encrypts, but members " +
			"cannot verify each other.",
			"", toggle{&c.PeerAutoTLS}},
		{"peer-trusted-ca-password", groupTLS, "Password of a JKS or PKCS12 file in --peer-trusted-ca-file.", "", secret{&c.PeerTrustedCAPassword}},
	}
}

// envName returns the name of a flag in the environment: OKAPI_ and upper snake case.
func envName(flag string) string {
	return "OKAPI_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Settings returns every setting with its value in c, in the order of the documentation.
func (c *Config) Settings() []Setting {
	standard := Default()
	defaults := standard.rows()
	out := make([]Setting, 0, len(defaults))
	for i, r := range c.rows() {
		source, set := c.sources[r.flag]
		if !set {
			source = FromDefault
		}
		out = append(out, Setting{
			Flag: r.flag, Env: envName(r.flag), Kind: r.value.kind(), Group: r.group, Doc: r.doc,
			Default: defaults[i].value.String(), DefaultNote: r.note,
			Value: r.value.String(), Source: source,
		})
	}
	return out
}

// String writes every setting with its value and source, one a line. It is for the log at the start and for support.
func (c *Config) String() string {
	var out strings.Builder
	for _, s := range c.Settings() {
		fmt.Fprintf(&out, "%s=%s (%s)\n", s.Flag, s.Value, s.Source)
	}
	return out.String()
}
