package etcdsuites

// apart are tests that do not apply to another server for etcd's protocol, with the reason. Other such tests skip
// themselves.
var apart = map[string]string{
	"TestEtcdPeerLocalAddr": "needs a route to a public address",
	"TestAuthority":         "reads what etcd's gRPC library prints for debugging",

	"TestEtcdCorruptHash":                                          damagesFiles,
	"TestInPlaceRecovery":                                          damagesFiles,
	"TestPeriodicCheckDetectsCorruption":                           damagesFiles,
	"TestCompactHashCheckDetectCorruption":                         damagesFiles,
	"TestCompactHashCheckDetectCorruptionWithFeatureGate":          damagesFiles,
	"TestCompactHashCheckDetectCorruptionInterrupt":                damagesFiles,
	"TestCompactHashCheckDetectCorruptionInterruptWithFeatureGate": damagesFiles,
	"TestCtlV3DefragOffline":                                       damagesFiles,
	"TestBreakConsistentIndexNewerThanSnapshot":                    damagesFiles,
	"TestForceNewCluster_MemberCount":                              damagesFiles,
	"TestEtctlutlMigrate":                                          damagesFiles,
}

const damagesFiles = "opens the database file of a member of etcd"

// known are tests that pass with etcd and fail with okapi, with the reason.
var known = map[string]string{
	"TestHTTPLivezReadyzHandler": "one of its parts " + damagesFiles + "; the others pass",
	"TestEtcdPeerNameAuth":       "the log has other words: it says which certificate has none of the hosts in `--peer-cert-allowed-hostname`",
	"TestCtlV3SnapshotVersion":   "snapshots have the storage version 3.6.0, because an etcd 3.6 does not start from a newer one",
	"TestV2DeprecationNotYet":    "okapi starts with `--v2-deprecation=not-yet`, the default of etcd 3.5, because the flag makes no difference",
}
