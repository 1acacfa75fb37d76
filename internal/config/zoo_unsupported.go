package config

const (
	saslProvider = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"

	noOCSP    = "okapi does not look up revoked certificates online: name a file with a revocation list in OKAPI_CLIENT_CRL_FILE, and remove this setting"
	noPeerCRL = "okapi does not check whether certificates of servers are revoked: " +
		"remove this setting. If a key is stolen, remove its server or change the trust store"
	peerTLS  = "members speak TLS 1.3 with each other, and each proves who it is"
	ownWork  = "okapi works differently inside"
	asClient = "it is for clients"
)

// zooOnly are the settings of ZooKeeper 3.4 to 3.9 that okapi does not have. A name that ends with a dot stands for all
// names that begin with it.
var zooOnly = []unsupported{
	// Settings of the file only.
	{"initLimit", false, ignored, nil, ownWork},
	{"syncLimit", false, ignored, nil, ownWork},
	{"connectToLearnerMasterLimit", false, ignored, nil, ownWork},
	{"electionAlg", false, ignored, nil, ownWork},
	{"observerMasterPort", false, ignored, nil, ownWork},
	{"clientPortListenBacklog", false, ignored, nil, "it is the system's"},
	{"peerType", false, ignored, nil, "the line of the server says it, as for ZooKeeper"},
	{"syncEnabled", false, ignored, nil, "observers always write to their disks"},
	{"version", false, ignored, nil, "it is that of a dynamic file"},
	{"autopurge.", false, ignored, nil, "what is not needed any more is always removed"},
	{"quorumListenOnAllIPs", false, ignored, nil, "there are no other members"},
	{"reconfigEnabled", false, ignored, nil, "who may write /zookeeper/config may change the members"},
	{"sslQuorumReloadCertFiles", false, ignored, nil, "certificates that are replaced are always used"},
	{"multiAddress.", false, ignored, nil, "all addresses of a server are always used"},
	{"jvm.pause.monitor", false, ignored, nil, "there is no JVM"},
	{"jvm.pause.", false, ignored, nil, "there is no JVM"},
	{"group.", false, warned, []string{""}, "okapi has no groups: a majority of all voting servers decides"},
	{"weight.", false, warned, []string{"", "0", "1"}, "in okapi, every voting server has one vote"},
	{"oraclePath", false, warned, []string{""}, "okapi has no oracle: of two servers, both must run"},
	{"quorum.auth.enableSasl", true, refused, nil,
		"okapi's servers cannot use SASL with each other, only certificates: set sslQuorum and ssl.quorum.…, and remove this setting"},
	{"quorum.", false, ignored, nil, "it goes with quorum.auth.enableSasl"},
	{"metricsProvider.httpsPort", false, warned, []string{""}, "okapi serves metrics only without TLS: set metricsProvider.httpPort"},
	{"metricsProvider.", false, ignored, nil, "the metrics are always the same"},

	// Logins and permissions.
	{"skipACL", false, warned, []string{"", "no", "false"}, "ACLs are still checked: only the word yes turns that off, as in ZooKeeper"},
	{"enforceQuota", false, ignored, nil, "it is off"},
	{"authProvider.", false, warned, []string{
		saslProvider, "org.apache.zookeeper.server.auth.X509AuthenticationProvider",
		"org.apache.zookeeper.server.auth.DigestAuthenticationProvider", "org.apache.zookeeper.server.auth.IPAuthenticationProvider",
	}, "okapi does not support this login: clients can log in by digest, by certificate, or by SASL with a password or Kerberos"},
	{"requireClientAuthScheme", false, warned, []string{""},
		"no ZooKeeper reads it, so clients need no login: to require one, set sessionRequireClientSASLAuth=true"},
	{"jaasLoginRenew", false, ignored, nil, "no ZooKeeper reads it"},
	{"ensembleAuthName", false, warned, []string{""},
		"it needs authProvider.1=org.apache.zookeeper.server.auth.EnsembleAuthenticationProvider, as in ZooKeeper"},
	{"SASLAuthenticationProvider.superPassword", false, warned, []string{""}, "name a user of the JAAS file in superUser instead"},
	{"DigestAuthenticationProvider.", false, ignored, nil, "digests are always taken"},
	{"IPAuthenticationProvider.", false, ignored, nil, "it is for the AdminServer of a ZooKeeper"},
	{"enableEagerACLCheck", false, ignored, nil, ownWork},
	{"audit.", false, ignored, nil, "okapi has one audit log, of all changes"},
	{"server.principal", false, ignored, nil, asClient},
	{"server.realm", false, ignored, nil, asClient},
	{"requireKerberosConfig", false, ignored, nil, "a keytab that cannot be used always ends the start"},
	{"kinit", false, ignored, nil, "okapi needs no ticket of its own"},

	// TLS.
	{"ssl.crl", true, refused, nil, noOCSP},
	{"ssl.ocsp", true, refused, nil, noOCSP},
	{"ssl.quorum.crl", true, refused, nil, noPeerCRL},
	{"ssl.quorum.ocsp", true, refused, nil, noPeerCRL},
	{"ssl.authProvider", false, refused, []string{"", "x509"}, "okapi checks certificates only against the trust store: remove this setting"},
	{"ssl.context.supplier.class", false, refused, []string{""},
		"okapi does not run Java classes: name the stores in ssl.keyStore.location and ssl.trustStore.location, and remove this setting"},
	{"ssl.quorum.context.supplier.class", false, refused, []string{""},
		"okapi does not run Java classes: name the stores in ssl.quorum.…, and remove this setting"},
	{"ssl.quorum.protocol", false, ignored, nil, peerTLS},
	{"ssl.quorum.enabledProtocols", false, ignored, nil, peerTLS},
	{"ssl.quorum.ciphersuites", false, ignored, nil, peerTLS},
	{"ssl.quorum.clientAuth", false, ignored, nil, peerTLS},
	{"ssl.quorum.allowReverseDnsLookup", false, ignored, nil, "okapi looks up the names in certificates, never those of addresses"},
	{"ssl.quorum.handshakeDetectionTimeoutMillis", false, ignored, nil, ownWork},
	{"ssl.allowReverseDnsLookup", false, ignored, nil, "okapi looks up the names in certificates, never those of addresses"},
	{"ssl.handshakeDetectionTimeoutMillis", false, ignored, nil, ownWork},
	{"ssl.sslProvider", false, ignored, nil, ownWork},
	{"fips-mode", false, ignored, nil, ownWork},
	{"client.certReload", false, ignored, nil, "certificates that are replaced are always used"},
	{"client.", false, ignored, nil, asClient},
	{"clientCnxnSocket", false, ignored, nil, asClient},
	{"sasl.", false, ignored, nil, asClient},

	// Requests of clients.
	{"leaderServes", false, warned, []string{"", "yes"}, "in okapi, the leader always serves clients"},
	{"extendedTypesEnabled", false, ignored, nil, "TTL nodes need no setting"},
	{"emulate353TTLNodes", false, ignored, nil, "TTL nodes need no setting"},
	{"znode.container.maxNeverUsedIntervalMs", false, warned, []string{"", "0"}, "okapi keeps containers that never had a child"},
	{"znode.container.", false, ignored, nil, ownWork},
	{"request_throttle_max_requests", false, warned, []string{"", "0"}, "okapi limits the bytes of waiting requests, not their number"},
	{"connection_throttle_tokens", false, warned, []string{"", "0"}, "okapi does not throttle connections: limit them by maxClientCnxns and maxCnxns"},

	// Files, logs and internals.
	{"snapCount", false, ignored, nil, "snapshots follow the size of the log"},
	{"datadir.autocreate", false, ignored, nil, "it is on"},
	{"log.", false, ignored, nil, "the log goes to standard error"},
	{"root.logger", false, ignored, nil, "the log goes to standard error"},
	{"console.threshold", false, ignored, nil, "the log goes to standard error"},
	{"jmx.", false, ignored, nil, "there is no JVM"},
	{"admin.httpVersion", false, ignored, nil, "it makes no difference to okapi's AdminServer"},
}

// zooInternals are the beginnings of names of settings that nobody needs here. They tune parts that work differently in
// okapi, or turn on what okapi always does.
var zooInternals = []string{
	"snap", "forceSnap", "txn", "preAllocSize", "forceSync", "fsync", "digest.enabled", "db.autocreate",
	"serializeLastProcessedZxid", "serverCnxnFactory", "nio.", "netty.", "commitProcessor.", "commitLogCount",
	"flushDelay", "maxWriteQueuePollTime", "maxBatchSize", "intBufferStartingSizeBytes",
	"globalOutstandingLimit", "largeRequest", "request_", "connection_throttle_", "throttled_op_wait_time",
	"maxResponseCacheSize", "maxGetChildrenResponseCacheSize", "bitHashCacheSize", "watchManagerName",
	"watcherClean", "maxInProcessingDeadWatchers", "pathStats.", "messageTracker.", "response_",
	"leader", "learner", "follower", "forward_learner_requests", "skip_learner_request", "fastleader.",
	"observer", "cnxTimeout", "quorumCnxnTimeoutMs", "electionPortBindRetry", "maxTimeToWaitForEpoch",
	"tcpKeepAlive", "clientTcpKeepAlive", "closeSessionTxn.", "superUserDigest", "disableAutoWatchReset",
	"request.timeout", "jute.maxbuffer.extrasize", "earlyDropSecureConnectionHandshakes",
	"ipReachableTimeout", "DatadirCleanup", "outstandingHandshake", "maxConcurrent", "ackLoggingFrequency", "testingonly.",
}
