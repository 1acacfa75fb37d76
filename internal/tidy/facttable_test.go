package tidy

// facts are the sentences of the documentation that users rely on.
var facts = []fact{
	// The HTTP API, and the commands that use it.
	{"api.md", "A comment comes after each 15 s without a change.", "internal/admin.heartbeatInterval == 15 * time.Second"},
	{"api.md", "in the last hour, or since its start: a sample for each 10 s", "internal/server.ratesInterval == 10 * time.Second; internal/server/metrics_rates.go has int(time.Hour / ratesInterval)"},
	{"api.md", "An object of more than 2 MiB, or with tens of thousands of fields, is not decoded", "internal/admin.objectBytesMax == 2 << 20; internal/admin.objectFieldsMax == 20_000"},
	{"api.md", "owns and that you may read, up to 10", "internal/admin.ownedNamesMax == 10"},
	{"api.md", "The body of `findings` has up to 64 answers", "internal/health.answersMax == 64"},
	{"tool.md", "One request reads at most 2000.", "internal/admin.kubernetesLeasesMax == 2000"},
	{"tool.md", "up to 10000 in each.", "internal/admin.persistentEntriesMax == 10_000"},
	{"console.md", "Only a page at the client URL of a member may use `/okapi/` and `/console/`, whatever `--cors` says.", "internal/etcd.TestConsoleOrigins"},
	{"console.md", "passes on only requests with the random key", "internal/console.TestRelayNeedsKey"},

	// Large deletions.
	{"performance.md", "a deletion of 10,000 plain keys or more", "internal/core/state.largeKeys == 10_000"},

	// Services over HTTP and DNS.
	{"services.md", "2s to 24h", "internal/admin.instanceTTLMin == 2 * time.Second; internal/admin.instanceTTLMax == 24 * time.Hour"},
	{"services.md", "| `weight` | 1 to 10000 | 100 |", "internal/services.weightMax == 10_000; internal/services.WeightNormal == 100"},
	{"services.md", "a text of up to 256 bytes", "internal/services.textBytesMax == 256"},
	{"services.md", "for up to 32 keys", "internal/services.tagsMax == 32"},
	{"services.md", "Names and ids have 1 to 200", "internal/services.nameBytesMax == 200"},
	{"services.md", "It writes nothing if nothing has changed.", "internal/admin.TestHeartbeat"},
	{"services.md", "A stream sends at most one list a second", "internal/admin.streamPauseMin == time.Second"},
	{"services.md", "After three election timeouts", "internal/admin.staleElections == 3"},
	{"services.md", "A stream repeats a stale list every 30 s.", "internal/admin.staleRepeat == 30 * time.Second"},
	{"services.md", "Records have a TTL of 5 s, and missing ones of 1 s.", "internal/dns.ttlSeconds == 5; internal/dns.negativeTTLSeconds == 1"},
	{"services.md", "A change shows within 250 ms", "internal/dns.pauseMin == 250 * time.Millisecond"},
	{"services.md", "at most 512 bytes, or 1232 with EDNS", "internal/dns.plainBytesMax == 512; internal/dns.ednsBytesMax == 1232"},
	{"services.md", "keeps its last list for up to 5 minutes", "internal/dns.staleTime == 5 * time.Minute"},
	{"services.md", "It shows what a caller without credentials may read", "internal/admin.TestServiceReaderRights"},
	{"services.md", "at most 256 TCP connections", "internal/dns.connectionsMax == 256"},

	// Users and TLS.
	{"operating/requests.md", "256 MiB of unread answers", "internal/budget/budget.go has o.MemoryBytes = 256 << 20"},
	{"operating/requests.md", "4 backups at a time", "internal/budget.filesMax == 4; internal/budget.filesWait == time.Minute"},
	{"operating/requests.md", "The bodies of HTTP requests may take 64 MiB together", "internal/budget.bodiesPart == 4; internal/budget/budget.go has o.MemoryBytes = 256 << 20"},
	{"operating/requests.md", "256 MiB of commands under way", "internal/replica.DefaultBudgetBytes == 256 << 20"},
	{"operating/monitoring.md", "In each minute, the first ten of a client have a line each, for each `operation`.", "internal/audit.refusalLines == 10; internal/audit.refusalInterval == time.Minute; internal/audit.TestRefusalsAreBounded"},
	{"operating/users.md", "Clocks may differ by five minutes.", "internal/kerberos.skewMax == 5 * time.Minute; internal/kerberos.TestSkew"},
	{"operating/users.md", "**A token ends** when it was not used at a member for `--auth-token-ttl` seconds (300)", "--auth-token-ttl == 300"},

	{"operating/users.md", "With `--client-cert-auth`, a client that sends neither password nor token is the user in the common name of its certificate", "internal/auth.TestCertified"},
	{"operating/tls.md", "A member with an expired certificate still starts and runs, and its log says so.", "internal/server.TestExpiredCertificateIsTold"},
	{"operating/monitoring.md", "when the certificate expires that is shown at a `port`: `etcd`, `zookeeper` or `peers`", "internal/server.TestCertificateEndsByPort"},
	{"operating/discovery.md", "The token takes the place of `--initial-cluster-token`.", "internal/server.TestDiscoveryTokenIsClusterToken"},
	{"../README.md", "The default quota is a quarter of the memory for each kind of data.", "internal/server.TestQuotaByDefault"},
	{"compat/etcd.md", "| `--quota-backend-bytes 0` | 2 GiB | a quarter of the memory |", "internal/server.TestQuotaByDefault"},

	// Automatic backups.
	{"operating/automatic-backups.md", "the new log every three seconds", "internal/replica/backup.logInterval == 3 * time.Second; internal/replica/backup.TestRunner"},
	{"operating/automatic-backups.md", "go in pieces of 8 MiB", "internal/bucket.pieceBytes == 8 << 20"},
	{"operating/automatic-backups.md", "The newest two always stay.", "internal/replica/backup.newestKept == 2; internal/replica/backup.TestKeep"},
	{"operating/automatic-backups.md", "The leader runs the same test once a day.", "internal/replica/backup.verifyInterval == 24 * time.Hour; internal/replica/backup.TestDays"},
	{"operating/automatic-backups.md", "A cluster never changes the folders of others", "internal/replica/backup.TestClusterSetBack; internal/replica/backup.TestSeveralClusters"},

	// The HTTP API.
	{"api.md", "for ten minutes altogether, and a second more for each 16 KiB", "internal/admin.linesTime == 10 * time.Minute; internal/admin.linesPace == 16 << 10"},
	{"api.md", "a regular expression (RE2) of up to 1000 bytes", "internal/admin.patternBytesMax == 1000"},
	{"api.md", "An edit may have 2000 items, and be as large as `--max-request-bytes` allows.", "internal/admin.EditItemsMax == 2000"},
	{"api.md", "`GET traffic?for=2s` | what clients have asked this member for meanwhile, up to `1m`", "internal/admin.trafficTime == 2 * time.Second; internal/admin.trafficTimeMax == time.Minute"},
	{"api.md", "It ends when none has come for `ttl_ms`, counted from when the last answered one was sent.", "internal/client.TestSureFromSending"},

	// The command okapi.
	{"tool.md", "`--ttl` (15 s) is how long the lock stays with a holder that has vanished.", `internal/tool/lock.go has "ttl", 15*time.Second`},
	{"tool.md", "A member has 1.5 seconds to answer, or `--timeout`.", "internal/tool.reportTimeout == 1500 * time.Millisecond"},
	{"tool.md", "Up to 1,000 changes that take 512 KiB are one transaction", "internal/core/job.stepItems == 1000; internal/admin.jobStepBytes == 512 << 10"},
	{"tool.md", "quotas that will be full within two weeks", "internal/health.quotaSoon == 14 * 24 * time.Hour"},
	{"tool.md", "| 3 | the znode or key does not exist |", "internal/tool.statusNotFound == 3"},
	{"tool.md", "| 4 | somebody else has changed it meanwhile, and nothing was done |", "internal/tool.statusChanged == 4"},
	{"tool.md", "| 5 | no member answers, or there is no leader. Nothing was done |", "internal/tool.statusNoAnswer == 5"},
	{"tool.md", "| 6 | the answer was lost: the change may or may not have been made |", "internal/tool.statusUnknown == 6"},
	{"tool.md", "| 7 | the cluster works, and something needs attention (`status`, `doctor`) |", "internal/tool.statusAttention == 7"},
	{"tool.md", "| 130 | interrupted |", "internal/tool.statusInterrupted == 130"},
	{"tool.md", "| 7 | the lock was not free, with `--no-wait`, or not within `--timeout` |", "internal/tool.statusTaken == 7"},
	{"tool.md", "| 8 | the lock was lost while the command ran |", "internal/tool.statusLost == 8"},
	{"tool.md", "What others write meanwhile is not written over: it stays, the command names it, and the exit status is 4.", "internal/tool.TestCarryAmongOthers"},
	{"tool.md", "or when it has found nothing for ten seconds", "internal/admin.searchTime == 10 * time.Second"},
	{"tool.md", "that of znodes until it takes more than 64 MiB and a quarter of the tree, or is older than", "internal/core/state.historyBytes == 64 << 20"},

	{"tool.md", "SIGKILL after `--grace` (a third of `--ttl`)", "internal/tool/lock.go has h.grace = h.ttl / 3"},

	// Alerts, which the tool has too.
	{"operating/alerts.md", "Keys or znodes take more than 90 % of their quota.", "internal/health.TestEveryFinding"},
	{"operating/alerts.md", "One in a hundred writes to the log takes half a second or more.", "internal/health.slowSync == 500 * time.Millisecond; internal/health.TestEveryFinding"},
	{"operating/alerts.md", "A certificate expires in less than a week.", "internal/health.certificateSoon == 7 * 24 * time.Hour"},
	{"operating/alerts.md", "are more than a minute behind, or no member makes them.", "internal/health.backupLagMax == time.Minute"},
	{"operating/alerts.md", "The backups have passed no test in 26 hours, or never.", "internal/health.backupTestMax == 26 * time.Hour"},
	{"operating/alerts.md", "The last backup is more than two days old.", "internal/health.backupMax == 48 * time.Hour"},

	// Moving.
	{"moving.md", "If clients do not connect to the ZooKeeper at `localhost:2181`, add the address", `internal/follow.clientPort == "2181"; internal/follow.TestFinishWithoutProof`},
	{"moving.md", "a server that was started with older files", "internal/follow.TestOlderFiles"},

	// Disks, damage, backups.
	{"operating/disks.md", "less free space than `--disk-reserve` (256 MiB; on a disk smaller than twice that, a quarter of the disk)", "--disk-reserve == 256MiB; internal/server.reserveShare == 4"},
	{"operating/disks.md", "it tries again after 10 s", "internal/replica.retryMS == 10_000"},
	{"operating/damage.md", "then every 30 seconds, or more often with `--corrupt-check-time`", "internal/config.compareInterval == 30 * time.Second; --corrupt-check-time == 30s"},
	{"operating/damage.md", "otherwise when the states still differ 20 s later", "internal/replica/consensus.absentMS == 20_000"},
	{"operating/backup.md", "saves a file that is named by the time, and deletes all but the last seven", "internal/cli.TestPrune"},
	{"operating/tls.md", "Members need no restart: they read the files for each new connection.", "internal/server.TestCertificatesAreRenewed"},
	{"operating/backup.md", "One snapshot is made every 0.3 seconds, and one restore every five minutes", "--zookeeper-admin-rate-interval == 5m0s"},
	{"operating/backup.md", "A member that is stopped finishes a restore first, for up to a minute.", "internal/server.restoreTimeout == time.Minute"},

	// Members.
	{"operating/members.md", "the others remove it after ten seconds", "internal/server.absenceMin == 10 * time.Second"},
	{"operating/members.md", "has been connected for five seconds", "internal/etcd.steadyTime == 5 * time.Second"},
	{"operating/members.md", "when it lacks no more than 1024 entries", "internal/replica/consensus.caughtUpEntries == 1024"},
	{"operating/members.md", "has not come back after ten election timeouts", "internal/server.replaceElections == 10"},

	// Monitoring.
	{"operating/monitoring.md", "After ten seconds its log says so too.", "internal/replica.notServingInterval == 10 * time.Second"},
	{"operating/monitoring.md", "`not connected to a member`, after 3 s", "internal/transport.warningDelay == 3 * time.Second"},
	{"operating/monitoring.md", "Each of the two has five lines a second at most", "internal/telemetry.SlowPeriod == time.Second / 5"},
	{"operating/monitoring.md", "A client waited for its answer for more than 300 ms.", "--warning-unary-request-duration == 300ms"},
	{"operating/monitoring.md", "A member took more than 100 ms to carry out an entry of its log", "--warning-apply-duration == 100ms"},
	{"operating/monitoring.md", "the log has at most one warning a minute", "internal/telemetry.lineLimitPeriod == time.Minute"},
	{"operating/monitoring.md", "From the 65th version on, it is `other`", "internal/telemetry.versionsMax == 64"},
	{"operating/four-letter-words.md", "Answers are sent in pieces of 32 KiB. A client that has not read its answer within a minute is disconnected.", "internal/zk.answerPieceBytes == 32 << 10; internal/zk.answerTime == time.Minute"},
	{"operating/four-letter-words.md", "The default is `srvr`, `ruok` and `isro`.", "--zookeeper-4lw-whitelist == srvr,ruok,isro"},
	{"operating/proxies.md", "(10 minutes)", "--watch-progress-notify-interval == 10m0s"},

	// etcd: calls.
	{"compat/etcd.md", "A period below 100 ms is refused", "internal/config.compactionPeriodMin == 100 * time.Millisecond"},
	{"compat/etcd.md", "existing watches can always read the last 512 versions", "internal/etcd.pinnedVersions == 512"},
	{"compat/etcd.md", "100,000 per stream, or `--max-watches-per-stream`", "--max-watches-per-stream == 100000"},
	{"compat/etcd.md", "the watch counts once more for each 512 bytes", "internal/etcd.weightBytes == 512"},
	{"compat/etcd.md", "Those above 9,000,000,000 s are refused.", "internal/etcd.leaseTTLMax == 9_000_000_000"},
	{"compat/etcd.md", "The cluster takes 1,048,576 leases, or `--max-leases`", "--max-leases == 1048576"},
	{"compat/etcd.md", "All users and roles together may take 4 MiB", "internal/core/state.rightsMax == 4 << 20"},
	{"compat/etcd.md", "A client cannot raise more than 1024 alarms", "internal/core/state.alarmsMax == 1024"},
	{"compat/etcd.md", "The last ten compacted revisions keep the hash from before their compaction.", "internal/core/state.compactedHashesMax == 10"},

	// etcd: limits.
	{"compat/etcd.md", "a request above 16 MiB that `--max-request-bytes` allows", "internal/transport.FrameBytesMaxV1 == 16 << 20"},
	{"compat/etcd.md", "a message that is more than 512 KiB larger than `--max-request-bytes`", "internal/etcd.receiveOverheadBytes == 512 << 10"},
	{"compat/etcd.md", "have read more than 2 GiB or 22 million keys", "internal/core/state.txnScanMax == 2 << 30; internal/core/state.keyValueBytes == 96"},
	{"compat/etcd.md", "return more than 512 MiB together", "internal/core/state.keptBytes == 512 << 20"},
	{"compat/etcd.md", "metadata of a call above 1 MiB", "internal/etcd.headerListBytesMax == 1 << 20"},
	{"compat/etcd.md", "65536 per member, or `--max-client-connections`", "--max-client-connections == 65536"},
	{"compat/etcd.md", "closed after 10 s, or after 10 s more for the TLS handshake", "internal/etcd/server.go has setDefault(&o.HandshakeTimeout, 10*time.Second)"},
	{"compat/etcd.md", "At most 4096 of these are open at a port", "internal/budget.pendingMax == 4096"},
	{"compat/etcd.md", "less at least 192 for the log and the other members. With fewer than 4096 files", "internal/server.filesKept == 128; internal/server.filesLow == 4096"},
	{"compat/etcd.md", "64 KiB for the headers", "internal/etcd.httpHeaderBytesMax == 64 << 10"},
	{"compat/etcd.md", "On one connection 4 MiB may wait for the client, or a single larger one. All connections together may have 256 MiB and one answer", "internal/etcd/rpc.sendBudgetBytes == 4 << 20; internal/budget/budget.go has o.MemoryBytes = 256 << 20"},
	{"compat/etcd.md", "A part of 32 MiB is for them alone", "internal/budget.answersPart == 8; internal/budget/budget.go has o.MemoryBytes = 256 << 20"},
	{"compat/etcd.md", "has not taken for 5 s, and a second more for each MiB", "internal/budget/http_answers.go has answerTime, answerTimeMB = 5 * time.Second, time.Second"},
	{"compat/etcd.md", "its rest must come within 2 minutes", "internal/etcd/rpc.restTime == 2 * time.Minute; internal/etcd/rpc.TestUnfinishedRequestsAreBounded"},
	{"compat/etcd.md", "new path with more than 256 levels", "internal/core/state.levelsMax == 256"},
	{"compat/etcd.md", "missing parents take more than 16 MiB", "internal/core/state.parentsMax == 16 << 20"},

	// ZooKeeper: sessions, operations, reserved znodes.
	{"compat/zookeeper.md", "between two and twenty ticks of 2 s", "--zookeeper-tick-time == 2000"},
	{"compat/zookeeper.md", "every `--reap-interval` (10 s;", "--reap-interval == 10s"},
	{"compat/zookeeper.md", "for 7/12 of its timeout", "internal/replica/consensus/lease_session_live.go has timeoutMS*7/12"},
	{"compat/zookeeper.md", "Only the first 256 bytes of a quota node's data count.", "internal/core/state.quotaDataMax == 256"},
	{"compat/zookeeper.md", "list of the persistent or the ephemeral children (500), with their Stats and data (506)", "internal/zk/jute.OpFilteredList == 500; internal/zk/jute.OpFilteredListWithStatsAndData == 506"},
	{"compat/zookeeper.md", "list of all that is below a node (507)", "internal/zk/jute.OpListRecursive == 507"},
	{"compat/zookeeper.md", "create unless it exists (502), delete if possible (505)", "internal/zk/jute.OpCreateIfNotExists == 502; internal/zk/jute.OpTryRemove == 505"},
	{"compat/zookeeper.md", "delete with all that is below (503)", "internal/zk/jute.OpRemoveRecursive == 503"},
	{"compat/zookeeper.md", "check that a node is absent (501), check its Stat (504)", "internal/zk/jute.OpCheckNotExists == 501; internal/zk/jute.OpCheckStat == 504"},
	{"compat/zookeeper.md", "`NotReadOnly` (-119)", "internal/zk/jute.CodeNotReadOnly == -119"},
	{"compat/zookeeper.md", "`EphemeralOnLocalSession` (-120)", "internal/zk/jute.CodeEphemeralOnLocalSession == -120"},
	{"compat/zookeeper.md", "`NotEmpty` (-111)", "internal/zk/jute.CodeNotEmpty == -111"},
	{"compat/zookeeper.md", "`AuthFailed` (-115)", "internal/zk/jute.CodeAuthFailed == -115"},
	{"compat/zookeeper.md", "`SystemError` (-1)", "internal/zk/jute.CodeSystemError == -1"},
	{"compat/zookeeper.md", "`QuotaExceeded` (-125)", "internal/zk/jute.CodeQuotaExceeded == -125"},
	{"compat/zookeeper.md", "`BadArguments` (-8)", "internal/zk/jute.CodeBadArguments == -8"},
	{"compat/zookeeper.md", "`InvalidACL` (-114)", "internal/zk/jute.CodeInvalidACL == -114"},

	// ZooKeeper: limits.
	{"compat/zookeeper.md", "(`maxClientCnxns`) | 60, or `--zookeeper-max-client-cnxns`", "--zookeeper-max-client-cnxns == 60"},
	{"compat/zookeeper.md", "(`maxCnxns`) | 65536, or `--zookeeper-max-cnxns`", "--zookeeper-max-cnxns == 65536"},
	{"compat/zookeeper.md", "1,048,576, or `--zookeeper-max-sessions`", "--zookeeper-max-sessions == 1048576"},
	{"compat/zookeeper.md", "with the TLS handshake | 10 s |", "internal/zk.defaultHandshakeTimeout == 10 * time.Second"},
	{"compat/zookeeper.md", "logins of one client (`auth`) | 64, and 8 KiB in all", "internal/auth.IdentitiesMax == 64; internal/auth.IdentityBytesMax == 8 << 10"},
	{"compat/zookeeper.md", "(`jute.maxbuffer`) | 1 MiB less a byte", "--zookeeper-jute-maxbuffer == 1048575"},
	{"compat/zookeeper.md", "unanswered requests of one connection | 1000, or 4 MiB", "internal/zk.defaultMaxRequests == 1000; internal/zk.defaultMaxRequestBytes == 4 << 20"},
	{"compat/zookeeper.md", "unanswered requests of all connections of a member | 256 MiB", "internal/zk.defaultMaxServerBytes == 256 << 20"},
	{"compat/zookeeper.md", "requests up to 4 KiB of clients that have no other under way", "internal/zk.smallRequestBytes == 4 << 10"},
	{"compat/zookeeper.md", "incomplete requests above 64 KiB, of all clients | 128 MiB", "internal/zk.inputBytesMax == 64 << 10; internal/zk.defaultMaxInputBytes == 128 << 20"},
	{"compat/zookeeper.md", "replies that wait for one client | 1 MiB and one reply, twice", "internal/zk.defaultMaxReplyBytes == 1 << 20"},
	{"compat/zookeeper.md", "or of one of ClickHouse's lists | 64 MiB and one result", "internal/zk.multiReadMax == 64 << 20"},
	{"compat/zookeeper.md", "events that wait for one client | 16 MiB | closed", "internal/zk.defaultMaxEventBytes == 16 << 20"},
	{"compat/zookeeper.md", "1,048,576, or `--zookeeper-max-watches-per-connection`", "--zookeeper-max-watches-per-connection == 1048576"},
	{"compat/zookeeper.md", "4,194,304, or `--zookeeper-max-watches`", "--zookeeper-max-watches == 4194304"},
	{"compat/zookeeper.md", "of one `multiRead` of ClickHouse | 4096", "internal/zk.readsWatchedMax == 4096"},
	{"compat/zookeeper.md", "Access lists count from 256 bytes on", "internal/core/state.usualListBytes == 256"},
	{"compat/zookeeper.md", "levels of a path | 256", "internal/core/state.levelsMax == 256"},
	{"compat/zookeeper.md", "entries of one access list | 1000", "internal/core/state.entriesMax == 1000"},
	{"compat/zookeeper.md", "entries `auth` of one access list | 32", "internal/core/state.authMax == 32"},

	// What the log says of refused clients.
	{"operating/monitoring.md", "| `too-many-clients` | both | look for a client that opens connections", `internal/telemetry.TooManyClients == "too-many-clients"`},
	{"operating/monitoring.md", "| `tls-failed`, `clear-text`, `tls-at-clear-port` | both |", `internal/telemetry.TLSFailed == "tls-failed"; internal/telemetry.ClearText == "clear-text"; internal/telemetry.UnexpectedTLS == "tls-at-clear-port"`},
	{"operating/monitoring.md", "| `not-whitelisted` | both | add the host name", `internal/telemetry.NotWhitelisted == "not-whitelisted"`},
	{"operating/monitoring.md", "| `not-identified` | ZooKeeper | the password is wrong", `internal/telemetry.NotIdentified == "not-identified"`},
	{"operating/monitoring.md", "| `malformed` | ZooKeeper | something that is no ZooKeeper client", `internal/telemetry.Malformed == "malformed"`},
	{"operating/monitoring.md", "| `too-large` | ZooKeeper | a request is larger than", `internal/telemetry.TooLarge == "too-large"`},
	{"operating/monitoring.md", "| `too-many-sessions` | ZooKeeper | raise", `internal/telemetry.TooManySessions == "too-many-sessions"`},
}
