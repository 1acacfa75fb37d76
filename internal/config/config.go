// Package config has everything that an operator can set for a member, in one struct.
//
// A value comes from a flag, the environment, the configuration file or the default; the first of these that has one
// counts. Config also remembers the source. Load finds all problems before anything is started or changed. Each problem
// is one line that says what is wrong and what to do.
//
// Function Default has the defaults. The table in flags.go has the flag and the text of each setting. The help of the
// command line, the names in the environment and docs/operating/config.md are made from both.
//
// The configuration of an etcd (etcd.go) or a ZooKeeper (zoo_file.go) is translated into the same settings.
package config

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/zk"
)

//go:generate go test -run TestDocument . -update

// Config says how one member runs. Load returns one, and nothing changes it after that.
//
// The tree prefix, the history of the tree and the quotas are part of the replicated state, because apply reads them.
// They are written there when the cluster is founded. After that, the members only propose their values: see
// command.Declare.
type Config struct {
	// ConfigFile is the YAML file that was read. It is empty if there was none.
	ConfigFile string

	// Name is the name of the member in InitialCluster.
	Name string
	// DataDir is the folder that the user names for all durable data. No other member may use it. The data may be in a
	// folder in there: see DataFolder.
	DataDir string
	// WALDir is the folder for the log if it is not in DataDir. It counts at the first start only.
	WALDir string
	// History is how long old log is kept on the disk, to look into the past.
	History time.Duration
	// HistoryBytes limits the size of that log, with the snapshots that it needs; 0 is a tenth of free space.
	HistoryBytes int64
	// SnapshotBytes is how much the log must grow, at least, before the next snapshot.
	SnapshotBytes int64
	// SnapshotRate limits how fast a snapshot is sent to another member, in bytes a second. 0 is no limit.
	SnapshotRate int64
	// DiskReserveBytes is the free space on the disk of DataDir below which the disk is low. 0 turns the check off.
	DiskReserveBytes int64

	// BackupTo is where the leader writes backups: s3://BUCKET/PREFIX or a folder. It is empty for no backups.
	BackupTo string
	// BackupEvery is the time between two snapshots there.
	BackupEvery time.Duration
	// BackupKeep says which of them stay: see backup.ParseKeep.
	BackupKeep string
	// BackupKeyFile has the keys that encrypt and decrypt the backups. It is empty for none.
	BackupKeyFile string
	// BackupRate limits how fast a snapshot is sent there, in bytes a second. 0 is no limit.
	BackupRate int64

	// ListenClientURLs are the URLs to listen on for etcd clients, each with an IP address and a port.
	ListenClientURLs []string
	// AdvertiseClientURLs are the URLs that etcd clients are told to connect to.
	AdvertiseClientURLs []string
	// ListenMetricsURLs are the URLs to listen on for metrics and health checks only.
	ListenMetricsURLs []string
	// ServiceRoots are the znodes and key prefixes in which entries of services count. If empty, they count anywhere.
	ServiceRoots []string
	// ListenNacos are the addresses (host:port) to listen on for HTTP requests of Nacos clients. See NacosGRPC.
	ListenNacos []string
	// ListenConsul and ListenEureka are the addresses (host:port) to listen on for their clients.
	ListenConsul, ListenEureka []string
	// ConsulDatacenter is the name of the datacenter for Consul clients.
	ConsulDatacenter string
	// ConsulCheckNetworks are the addresses and networks that checks may reach, beside the caller's own address.
	ConsulCheckNetworks []string
	// ListenDNS are the addresses (host:port) to listen on for DNS queries about services, with UDP and TCP.
	ListenDNS []string
	// DNSDomain is the domain of the names in DNS.
	DNSDomain string
	// DNSUser is the etcd user whose rights DNS has. Empty for those of a caller without credentials.
	DNSUser string
	// DNSResolver is the name server (IP:port) for the host names of instances, or none. Empty for those of the system.
	DNSResolver string
	// ListenZooKeeper are the addresses (host:port) to listen on for ZooKeeper clients. Without any, there is no port
	// for them.
	ListenZooKeeper []string
	// AdvertiseZooKeeper is the address (host:port) that ZooKeeper clients find in /zookeeper/config. Empty for none.
	AdvertiseZooKeeper string

	// ListenZooKeeperAdmin is the address (host:port) to listen on for the commands of ZooKeeper's AdminServer. Empty
	// for none.
	ListenZooKeeperAdmin string
	// ListenZooKeeperObservers is the address (host:port:port) where the servers of a ZooKeeper can follow this
	// cluster. The first port is for data and the second one for elections. Empty for none.
	ListenZooKeeperObservers string
	// AdminServer has the settings for these commands.
	AdminServer AdminServer
	// ListenSecureZooKeeper are the addresses (host:port) to listen on for ZooKeeper clients that use TLS.
	ListenSecureZooKeeper []string
	// ZooKeeperKeyStore is the file (PEM, JKS or PKCS12) with the server's key and certificate for ZooKeeper clients.
	// If it is empty, CertFile and KeyFile are used.
	ZooKeeperKeyStore string
	// ZooKeeperKeyPassword is the password of ZooKeeperKeyStore.
	ZooKeeperKeyPassword string
	// ZooKeeperTrustStore is the file (PEM, JKS or PKCS12) with the authorities that may sign certificates of ZooKeeper
	// clients. If it is empty, TrustedCAFile is used.
	ZooKeeperTrustStore string
	// ZooKeeperTrustPassword is the password of ZooKeeperTrustStore.
	ZooKeeperTrustPassword string
	// ZooKeeperClientAuth says whether ZooKeeper clients that use TLS need a certificate: need, want (a certificate is
	// checked if there is one) or none.
	ZooKeeperClientAuth string
	// ZooKeeperClientHostnames refuses a ZooKeeper client whose certificate is not for the host that it connects from.
	ZooKeeperClientHostnames bool
	// ZooKeeperSuperSubject is the subject of a certificate. ZooKeeper clients with this certificate may do everything.
	// Empty for none.
	ZooKeeperSuperSubject string

	// ZooKeeperWords are the four-letter words that the ZooKeeper port answers. "*" stands for all.
	ZooKeeperWords []string
	// ZooKeeperDigestAlgorithm is the hash for clients that log in by digest, with its name in Java, or "none". Access
	// lists have the hashes of these clients.
	ZooKeeperDigestAlgorithm string
	// ZooKeeperSuperDigest is user:base64(sha1(user:password)), or the same with ZooKeeperDigestAlgorithm. The client
	// that logs in with this user and password may do everything. Empty for none.
	ZooKeeperSuperDigest string
	// ZooKeeperJAASFile is a file as ZooKeeper servers have it. The users in its section ZooKeeperJAASSection can log
	// in by SASL. Empty for none.
	ZooKeeperJAASFile, ZooKeeperJAASSection string
	// ZooKeeperKerberosRules shorten the names of clients that log in by Kerberos. Empty stands for DEFAULT. The realm
	// for DEFAULT is in the file ZooKeeperKrb5Conf.
	ZooKeeperKerberosRules, ZooKeeperKrb5Conf string
	// ZooKeeperKerberosWithoutHost and ZooKeeperKerberosWithoutRealm remove the host and the realm from these names.
	ZooKeeperKerberosWithoutHost, ZooKeeperKerberosWithoutRealm bool
	// ZooKeeperSuperUsers are the users of ZooKeeperJAASFile that may do everything.
	ZooKeeperSuperUsers []string
	// ZooKeeperAnySASLUser is a SASL user. All clients that log in by SASL also get the access of this user. Empty for
	// none.
	ZooKeeperAnySASLUser string
	// ZooKeeperKeepFailed lets a ZooKeeper client continue without an identity if its login by SASL fails.
	ZooKeeperKeepFailed bool
	// ZooKeeperRequiredSchemes are login schemes. A ZooKeeper client must have logged in by one of them before its
	// first request. Without any, no login is needed.
	ZooKeeperRequiredSchemes []string
	// ZooKeeperEnsembleNames are the names of this ensemble. A ZooKeeper client that asks for an ensemble by name must
	// use one of them. "*" stands for all names.
	ZooKeeperEnsembleNames []string
	// ZooKeeperSkipACL lets every ZooKeeper client do everything. Access lists are not checked.
	ZooKeeperSkipACL bool
	// ZooKeeperEnforceQuota refuses a write that would exceed a hard quota in /zookeeper/quota.
	ZooKeeperEnforceQuota bool
	// ZooKeeperReadOnlyMode serves reads while this member has no majority, to ZooKeeper clients that accept a
	// read-only server.
	ZooKeeperReadOnlyMode bool
	// ZooKeeperLocalSessions keeps a ZooKeeper session in this member alone until it writes. ZooKeeperLocalEphemerals
	// lets such a session create ephemeral nodes.
	ZooKeeperLocalSessions, ZooKeeperLocalEphemerals bool
	// ZooKeeperTickTimeMS is ZooKeeper's tickTime, in milliseconds. The default session timeouts are multiples of it.
	ZooKeeperTickTimeMS int64
	// ZooKeeperSessionTimeoutMinMS is the shortest session timeout for clients, in milliseconds. 0 stands for two
	// ticks.
	ZooKeeperSessionTimeoutMinMS int64
	// ZooKeeperSessionTimeoutMaxMS is the longest session timeout for clients, in milliseconds. 0 stands for twenty
	// ticks.
	ZooKeeperSessionTimeoutMaxMS int64
	// ZooKeeperAddressConnections limits the ZooKeeper connections from one address. 0 is no limit.
	ZooKeeperAddressConnections int64
	// ZooKeeperConnections limits the ZooKeeper connections of the member.
	ZooKeeperConnections int64
	// ZooKeeperConnectionWatches limits the watches of one ZooKeeper connection, ZooKeeperWatches those of all
	// connections of the member.
	ZooKeeperConnectionWatches, ZooKeeperWatches int64
	// ZooKeeperSessions limits the sessions of the cluster. It is checked when a session is opened.
	ZooKeeperSessions int64
	// ZooKeeperFrameBytes limits one request of a ZooKeeper client (jute.maxbuffer).
	ZooKeeperFrameBytes int64

	// ListenPeerURLs are the URLs to listen on for other members.
	ListenPeerURLs []string
	// InitialAdvertisePeerURLs are the URLs that other members are told to connect to.
	InitialAdvertisePeerURLs []string
	// FollowZooKeeper are the addresses where the servers of a running ZooKeeper connect with each other, or the
	// folders with the files of a single server. The cluster copies its znodes, and follows its changes.
	FollowZooKeeper []string
	// FollowReadOnly says that the cluster sends no write to a ZooKeeper or etcd that it follows.
	FollowReadOnly bool
	// Follow says how to connect to these servers.
	Follow FollowAccess
	// FollowEtcd are the client URLs of a running etcd. The cluster copies its keys, and follows its changes.
	FollowEtcd []string
	// FollowEtcdUser and FollowEtcdPassword are the login there. FollowEtcdUser may also be user:password.
	FollowEtcdUser, FollowEtcdPassword string
	// FollowEtcdCertFile and FollowEtcdKeyFile (PEM) are this member's certificate and key for the etcd.
	// FollowEtcdCAFile has the authorities that may sign the certificates there.
	FollowEtcdCertFile, FollowEtcdKeyFile, FollowEtcdCAFile string
	// InitialCluster has all members of the cluster at its first start.
	InitialCluster []Member
	// InitialObservers are the names of the members in InitialCluster that do not vote.
	InitialObservers []string
	// InitialClusterWait is how long the first members of a cluster wait for members that do not answer.
	InitialClusterWait time.Duration
	// InitialClusterState is StateNew or StateExisting.
	InitialClusterState string
	// DiscoveryToken is the name of a new cluster. Its members find each other through another cluster, at
	// DiscoveryEndpoints. It replaces InitialCluster, and counts at the first start only.
	DiscoveryToken string
	// DiscoveryEndpoints are the client URLs of that other cluster.
	DiscoveryEndpoints []string
	// DiscoveryDialTimeout limits the time to connect to an endpoint, DiscoveryRequestTimeout the time of a request.
	DiscoveryDialTimeout, DiscoveryRequestTimeout time.Duration
	// DiscoveryUser and DiscoveryPassword are the login at the endpoints. DiscoveryUser may also be user:password.
	DiscoveryUser, DiscoveryPassword string
	// DiscoveryCertFile and DiscoveryKeyFile (PEM) are this member's certificate and key for the endpoints.
	// DiscoveryCAFile has the authorities that may sign the certificates of the endpoints.
	DiscoveryCertFile, DiscoveryKeyFile, DiscoveryCAFile string
	// DiscoveryInsecureTransport uses no TLS for endpoints without a scheme, unless one of these files is set.
	DiscoveryInsecureTransport bool
	// DiscoverySkipVerify accepts any certificate of an endpoint.
	DiscoverySkipVerify bool
	// DiscoverySRV is a domain whose SRV records name the members of a new cluster. DiscoverySRVName is a part of the
	// names of these records.
	DiscoverySRV, DiscoverySRVName string
	// InitialClusterToken is part of the identity of the cluster. It keeps the members of two clusters apart that have
	// the same addresses.
	InitialClusterToken string
	// ForceNewCluster lets this member continue alone with its data, when the others are lost. It counts once, and
	// again after a start without it.
	ForceNewCluster bool
	// AutoJoin lets members join by themselves. A member with it admits a joiner, and a joiner with it asks to become a
	// voter. A member that has lost its data is replaced by the new one.
	AutoJoin bool
	// StatefulSet is the name of the Kubernetes StatefulSet whose pods are the members. Empty for none.
	StatefulSet string

	// HeartbeatIntervalMS is the time between two heartbeats of the leader, in milliseconds.
	HeartbeatIntervalMS int64
	// ElectionTimeoutMS is how long a member waits for a heartbeat before it starts an election, in milliseconds.
	ElectionTimeoutMS int64
	// MaxLearners limits the learners of the cluster. It is checked when an etcd client adds one.
	MaxLearners int64
	// StrictReconfigCheck lets etcd clients add and remove members only when the other members have been connected for
	// a while.
	StrictReconfigCheck bool

	// TreePrefix is the key prefix under which etcd clients see the znodes. If it is empty, they do not see them.
	TreePrefix string
	// TreeHistory is how long old versions of znodes can be read and restored. They go earlier if they take more than
	// 64 MiB and more than a quarter of the tree.
	TreeHistory time.Duration
	// ReapInterval is the time between two searches for empty containers and expired TTL nodes.
	ReapInterval time.Duration
	// AutoCompactionMode is CompactPeriodic or CompactRevision. It says what AutoCompactionRetention counts.
	AutoCompactionMode string
	// AutoCompactionRetention is how much history of plain keys the leader keeps when it compacts automatically.
	// AutoCompaction parses it.
	AutoCompactionRetention string
	// QuotaBackendBytes limits the logical size of plain keys. 0 derives the limit from the memory of the machine; a
	// negative value is no limit.
	QuotaBackendBytes int64
	// TreeQuotaBytes limits the logical size of the znode tree, in the same way as QuotaBackendBytes.
	TreeQuotaBytes int64
	// MaxRequestBytes limits one request of an etcd client.
	MaxRequestBytes int64
	// MaxTxnOps limits the operations of one etcd transaction.
	MaxTxnOps int64
	// EnableGRPCGateway serves etcd's API as JSON too, under /v3/ of the client URLs.
	EnableGRPCGateway bool
	// EnableV2 serves etcd's version 2 API under /v2/ of the client URLs.
	EnableV2 bool
	// EnablePprof serves profiles of the member under /debug/pprof/ of the client URLs.
	EnablePprof bool
	// Console serves the web console under /console/ of the client URLs. HasConsole says what holds if it is not set.
	Console bool
	// ConsoleName is the name of the cluster that the console shows.
	ConsoleName string
	// CORS are origins of web pages. Scripts of these pages may read the HTTP answers of the client URLs. "*" or an
	// empty list allows all origins.
	CORS []string
	// HostWhitelist are the host names that HTTP requests without TLS may use for this server. "*" or an empty list
	// allows all.
	HostWhitelist []string
	// TrustedProxies are addresses and networks, such as 10.0.0.1 or 10.0.0.0/8. The header X-Forwarded-For counts only
	// if it comes from a proxy there.
	TrustedProxies []string
	// MaxClientConnections limits the connections of etcd clients to the member.
	MaxClientConnections int64
	// KeepaliveMinTime is the shortest allowed time between two pings of an etcd client without TLS. KeepaliveInterval
	// is how long an etcd client may be silent before it is pinged; 0 never pings. KeepaliveTimeout is how long it has
	// to answer the ping.
	KeepaliveMinTime, KeepaliveInterval, KeepaliveTimeout time.Duration
	// MaxConcurrentStreams limits the open calls on one connection of an etcd client.
	MaxConcurrentStreams int64
	// MaxLeases limits the leases of the cluster. It is checked when a lease is granted.
	MaxLeases int64
	// AuthToken is "simple", or "jwt," and options of etcd. The options describe the tokens of another program, which
	// are then accepted too.
	AuthToken string
	// RootPassword is the password of the etcd user root. If it is set, a member that starts turns authentication on,
	// unless somebody has turned it off.
	RootPassword string
	// AuthTokenTTL is how long an unused token of an etcd user stays valid, in seconds.
	AuthTokenTTL int64
	// BcryptCost is the cost of hashing a password of an etcd user. Each step doubles the work.
	BcryptCost int64
	// MaxWatchesPerStream limits the watches of one stream of an etcd client.
	MaxWatchesPerStream int64
	// CorruptCheckTime is etcd's time between two comparisons of the members' states. CompareInterval returns what
	// okapi uses.
	CorruptCheckTime time.Duration
	// WatchProgressInterval is how long an etcd watch that requested progress notifications can be without an event
	// before it gets one.
	WatchProgressInterval time.Duration

	// CertFile (PEM) is this member's certificate for etcd clients, and KeyFile its key.
	CertFile, KeyFile string
	// TrustedCAFile has the authorities (PEM) that may sign certificates of etcd clients. With this file, these clients
	// need a certificate.
	TrustedCAFile string
	// ClientCertAuth requires certificates of etcd clients, as TrustedCAFile does. In addition, the common name in the
	// certificate is the name of the user.
	ClientCertAuth bool
	// ClientCRLFile lists revoked certificates of etcd clients (PEM or DER).
	ClientCRLFile string
	// ClientCertHostnames are host names. The certificate of an etcd client must be valid for one of them. An empty
	// list allows all.
	ClientCertHostnames []string
	// ClientCertNames are common names. The certificate of an etcd client must have one of them. An empty list allows
	// all.
	ClientCertNames []string
	// AutoTLS lets the member make its own certificate for etcd clients if there is no CertFile.
	AutoTLS bool
	// TLSMinVersion and TLSMaxVersion are the TLS versions that clients may use. If one is empty, Go's default counts.
	TLSMinVersion, TLSMaxVersion string
	// CipherSuites are the cipher suites that clients may use with TLS 1.2. If there are none, Go's default counts.
	CipherSuites []string

	// PeerCertFile (PEM) is this member's certificate for other members. It may also be a store (JKS or PKCS12). Then
	// PeerKeyFile is the same file.
	PeerCertFile string
	// PeerKeyFile is the key (PEM) of PeerCertFile.
	PeerKeyFile string
	// PeerKeyPassword is the password of that store.
	PeerKeyPassword string
	// PeerTrustedCAFile has the authorities (PEM, JKS or PKCS12) that may sign certificates of other members.
	PeerTrustedCAFile string
	// PeerTrustedCAPassword is the password of PeerTrustedCAFile, if that is a store.
	PeerTrustedCAPassword string
	// PeerClientCertFile and PeerClientKeyFile are this member's certificate and key for connections that it opens to
	// other members. If they are empty, PeerCertFile and PeerKeyFile are used.
	PeerClientCertFile, PeerClientKeyFile string
	// PeerCRLFile lists revoked certificates of members (PEM or DER).
	PeerCRLFile string
	// PeerCertNames are common names and PeerCertHostnames host names. The certificate of a member must have one of
	// each. An empty list allows all.
	PeerCertNames, PeerCertHostnames []string
	// PeerSkipClientSAN accepts connections of members whose certificate is not for the host in their peer URL.
	// PeerSkipHostnames also connects to such members.
	PeerSkipClientSAN, PeerSkipHostnames bool
	// PeerAutoTLS lets members make their own certificates if there is no PeerCertFile. Their connections are
	// encrypted, but members cannot verify each other.
	PeerAutoTLS bool

	// SlowRequest is how long a client's request may take before it is logged, SlowApply how long applying an entry may
	// take.
	SlowRequest, SlowApply time.Duration
	// LogLevel is the lowest level that is logged.
	LogLevel string
	// LogFormat is text or json.
	LogFormat string
	// LogOutputs are the outputs of the log: files, stderr or stdout.
	LogOutputs []string
	// LogRotates turns the rotation of log files on.
	LogRotates bool
	// LogRotation says when to rotate, in etcd's JSON.
	LogRotation string

	// byName is what ByName returns.
	byName bool
	// sources has the sources of the values, by flag. A flag that is missing has its default.
	sources map[string]Source
	// AuditLog is the output of the audit log: a file, stderr or stdout. Empty for none. AuditFormat is AuditZooKeeper
	// or AuditJSON.
	AuditLog, AuditFormat string

	// flagNames are the operator's names for flags, where these differ: see RenameFlags.
	flagNames map[string]string
	notes     []Note
	// unused are settings of another server that okapi does not have, by the names of that server's flags. They are for
	// the log.
	unused map[string]string
	// namedByEtcd says that DataDir comes from the settings of an etcd, so the data are in FolderInMember.
	namedByEtcd bool
	// zooKeeper is what IsZooKeeper returns.
	zooKeeper bool
	// founding has the problems of settings that count at the first start only.
	founding Problems
	// saslUsers has the passwords of ZooKeeper users by name, from the variables of a container. They count without a
	// ZooKeeperJAASFile.
	saslUsers map[string]string
	// webURLs has the URLs of --listen-client-http-urls: see WebURLs.
	webURLs []string
	// zooFile is the text of the zoo.cfg.
	zooFile string
	// replaced is from a zoo.cfg, and volumes from a container without one: see ReplacedZooKeeper.
	replaced, volumes Backup
	// clientAddresses is what ZooKeeperClientAddresses returns.
	clientAddresses map[uint64]string
	// elections has the results of ElectionPort.
	elections map[uint64]uint16
	// serversFromData is ServersFromData.
	serversFromData bool
	// withServers is WithServers. It is nil if no file of a ZooKeeper started the server.
	withServers func(ServersInData) (Config, error)
}

// Note is a message for the operator about a setting. It does not prevent the start.
type Note struct {
	// Setting is the name that the operator wrote.
	Setting, Reason string
	// Warning says that the setting may not have the expected effect. Without it, the note has no consequences.
	Warning bool
}

// FoundingProblems returns the problems of the settings that found a cluster or join one, as Problems, or nil. These
// settings count at the first start only. After that, the data directory says which cluster the member belongs to.
func (c *Config) FoundingProblems() error {
	if len(c.founding) == 0 {
		return nil
	}
	return c.founding
}

// ByName reports whether the members of InitialCluster identify each other by name. Then each member may use its own
// addresses for itself and the others, as the servers of a ZooKeeper do.
func (c *Config) ByName() bool { return c.byName }

// ByURL returns the configuration for members that identify each other by their peer URLs.
func (c Config) ByURL() Config {
	c.byName = false
	return c
}

// Notes returns the messages about the configuration.
func (c *Config) Notes() []Note { return c.notes }

// The values of Config.InitialClusterState.
const (
	// AuditZooKeeper and AuditJSON are the formats of the audit log.
	AuditZooKeeper = "zookeeper"
	AuditJSON      = "json"

	// StateNew founds a cluster with the members of InitialCluster, unless the data directory already belongs to one.
	StateNew = "new"
	// StateExisting joins a running cluster that this member was added to.
	StateExisting = "existing"
)

// Member is one member of Config.InitialCluster.
type Member struct {
	Name     string
	PeerURLs []string
}

// Source is where a value came from.
type Source string

// The sources, the strongest first.
const (
	FromFlag    Source = "flag"
	FromEnv     Source = "environment"
	FromFile    Source = "file"
	FromDefault Source = "default"
)

// ZooKeeperFile returns the text of the zoo.cfg that started the server. It is empty if there was none.
func (c *Config) ZooKeeperFile() string { return c.zooFile }

// ReplacedZooKeeper returns the folders of the ZooKeeper whose zoo.cfg started the server, or else those in the volumes
// of a container that serves ZooKeeper clients. They may have no data. It is empty for other servers.
func (c *Config) ReplacedZooKeeper() Backup { return cmp.Or(c.replaced, c.volumes) }

// AdminServer has the settings of ZooKeeper's AdminServer.
type AdminServer struct {
	// Path is the URL path of the commands.
	Path string
	// Everywhere lets other machines use all commands. Without it, they cannot use commands that show clients or data,
	// or that change something.
	Everywhere bool
	// IdleTimeout is how long a connection may be silent before it is closed.
	IdleTimeout time.Duration
	// RateInterval is the shortest time between two restores. For snapshots it is a thousandth of this.
	RateInterval time.Duration
	// Snapshots and Restores turn these commands on.
	Snapshots, Restores bool
	// TLS says whether clients use TLS: AdminClear, AdminEither or AdminTLS.
	TLS string
	// KeyStore is the file (PEM, JKS or PKCS12) with the key and the certificate. If it is empty, CertFile and KeyFile
	// are used. KeyPassword is the password of the file.
	KeyStore, KeyPassword string
	// TrustStore is the file (PEM, JKS or PKCS12) with the authorities that may sign certificates of clients. If it is
	// empty, TrustedCAFile is used. TrustPassword is the password of the file.
	TrustStore, TrustPassword string
	// ClientAuth requires certificates of clients.
	ClientAuth bool
}

// The values of AdminServer.TLS.
const (
	AdminClear  = "off"
	AdminEither = "either"
	AdminTLS    = "only"
)

// Default returns the configuration without flags, environment and file: a single member that serves etcd and ZooKeeper
// clients of this machine.
func Default() Config {
	c := Config{
		Name: "default", DataDir: "./okapi.data", DNSDomain: "okapi.internal", ConsulDatacenter: "dc1",
		History:       24 * time.Hour,
		SnapshotBytes: 128 << 20, SnapshotRate: 64 << 20,
		BackupEvery: time.Hour, BackupKeep: "hourly=24,daily=7,weekly=4", BackupRate: 32 << 20,
		DiskReserveBytes:    256 << 20,
		ListenClientURLs:    []string{"http://127.0.0.1:2379"},
		ListenZooKeeper:     []string{"127.0.0.1:2181"},
		ListenPeerURLs:      []string{defaultPeerURL},
		InitialClusterState: StateNew,
		InitialClusterToken: "okapi-cluster",

		InitialClusterWait:         15 * time.Second,
		DiscoveryDialTimeout:       2 * time.Second,
		DiscoveryRequestTimeout:    5 * time.Second,
		DiscoveryInsecureTransport: true,

		HeartbeatIntervalMS: 100,
		ElectionTimeoutMS:   1000,
		MaxLearners:         1,
		TreePrefix:          "/zk",
		TreeHistory:         24 * time.Hour,
		ReapInterval:        10 * time.Second,
		MaxRequestBytes:     3 << 19,
		MaxTxnOps:           128,

		EnableGRPCGateway:    true,
		CORS:                 []string{"*"},
		HostWhitelist:        []string{"*"},
		MaxClientConnections: 1 << 16,
		MaxConcurrentStreams: math.MaxUint32,
		KeepaliveMinTime:     5 * time.Second,
		KeepaliveInterval:    2 * time.Hour,
		KeepaliveTimeout:     20 * time.Second,
		MaxLeases:            1 << 20,
		MaxWatchesPerStream:  100_000,
		AuthToken:            "simple",
		AuthTokenTTL:         300,
		BcryptCost:           10,

		WatchProgressInterval: 10 * time.Minute,
		CorruptCheckTime:      compareInterval,

		AutoCompactionMode:      CompactPeriodic,
		AutoCompactionRetention: "0",

		TLSMinVersion: "TLS1.2",
		SlowRequest:   300 * time.Millisecond,
		SlowApply:     100 * time.Millisecond,
		LogLevel:      "info", LogFormat: "text", LogOutputs: []string{"stderr"},
		AuditFormat: AuditZooKeeper,
		LogRotation: `{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}`,

		ZooKeeperDigestAlgorithm:    "SHA1",
		ZooKeeperClientAuth:         "need",
		ZooKeeperJAASSection:        "Server",
		ZooKeeperWords:              zk.DefaultWords(),
		ZooKeeperTickTimeMS:         zk.DefaultTickTimeMS,
		ZooKeeperAddressConnections: zk.DefaultMaxConnectionsPerIP,
		ZooKeeperConnections:        zk.DefaultMaxConnections,
		ZooKeeperConnectionWatches:  zk.DefaultMaxWatchesPerConnection,
		ZooKeeperWatches:            zk.DefaultMaxWatches,
		ZooKeeperSessions:           zk.DefaultMaxSessions,
		ZooKeeperFrameBytes:         zk.DefaultMaxFrameBytes,
		AdminServer: AdminServer{
			Path:         "/commands",
			IdleTimeout:  30 * time.Second,
			RateInterval: 5 * time.Minute,
			Snapshots:    true,
			Restores:     true,
			TLS:          AdminClear,
		},
	}
	c.derive()
	return c
}

// derive sets the values that default to those of other settings.
func (c *Config) derive() {
	if len(c.AdvertiseClientURLs) == 0 && c.isDefault("advertise-client-urls") {
		c.AdvertiseClientURLs = c.ListenClientURLs
	}
	if len(c.InitialAdvertisePeerURLs) == 0 && c.isDefault("initial-advertise-peer-urls") {
		c.InitialAdvertisePeerURLs = c.ListenPeerURLs
	}
	if len(c.InitialCluster) == 0 && c.isDefault("initial-cluster") {
		c.InitialCluster = []Member{{Name: c.Name, PeerURLs: c.InitialAdvertisePeerURLs}}
	}
	if c.isDefault("listen-zookeeper") { // By default, a port for TLS does not accept clear text too.
		c.ListenZooKeeper = slices.DeleteFunc(c.ListenZooKeeper, func(address string) bool {
			return slices.ContainsFunc(c.ListenSecureZooKeeper, func(secure string) bool { return samePort(address, secure) })
		})
	}
	if len(c.InitialCluster) > 1 && c.isDefault("listen-peer-urls") && slices.Equal(c.ListenPeerURLs, []string{defaultPeerURL}) {
		c.ListenPeerURLs = c.derivedPeerURLs()
	}
}

func (c *Config) isDefault(flag string) bool {
	_, set := c.sources[flag]
	return !set
}

// The default session timeouts in ticks, as in ZooKeeper.
const (
	shortestTicks = 2
	longestTicks  = 20
)

// compareInterval is the time between two comparisons of this member's state with that of the others. A wrong state is
// noticed within a minute, even if an answer is lost.
const compareInterval = 30 * time.Second

// CompareInterval returns the time between two comparisons of this member's state with that of the others. In etcd a
// comparison is expensive, so its users may set a long time or turn it off. In okapi it is cheap, so a longer time has
// no effect.
func (c *Config) CompareInterval() time.Duration {
	if c.CorruptCheckTime == 0 {
		return compareInterval
	}
	return min(c.CorruptCheckTime, compareInterval)
}

// SessionTimeoutsMS returns the shortest and the longest timeout for ZooKeeper sessions, in milliseconds.
func (c *Config) SessionTimeoutsMS() (shortest, longest int64) {
	shortest, longest = c.ZooKeeperSessionTimeoutMinMS, c.ZooKeeperSessionTimeoutMaxMS
	if shortest == 0 {
		shortest = shortestTicks * c.ZooKeeperTickTimeMS
	}
	if longest == 0 {
		longest = longestTicks * c.ZooKeeperTickTimeMS
	}
	return shortest, longest
}
