package embed

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
)

// The values of Config.ClusterState, Config.AutoCompactionMode and Config.LogOutputs.
const (
	ClusterStateFlagNew      = "new"
	ClusterStateFlagExisting = "existing"

	CompactorModePeriodic = "periodic"
	CompactorModeRevision = "revision"

	DefaultLogOutput = "default"
	StdErrLogOutput  = "stderr"
	StdOutLogOutput  = "stdout"
)

// The defaults of [NewConfig]. They are those of etcd.
const (
	DefaultName                     = "default"
	DefaultListenPeerURLs           = "http://localhost:2380"
	DefaultListenClientURLs         = "http://localhost:2379"
	DefaultInitialAdvertisePeerURLs = DefaultListenPeerURLs
	DefaultAdvertiseClientURLs      = DefaultListenClientURLs
	DefaultMaxTxnOps                = uint(128)
	DefaultMaxRequestBytes          = 3 << 19
	DefaultMaxConcurrentStreams     = math.MaxUint32
	DefaultGRPCKeepAliveMinTime     = 5 * time.Second
	DefaultGRPCKeepAliveInterval    = 2 * time.Hour
	DefaultGRPCKeepAliveTimeout     = 20 * time.Second
)

// Config has the settings of a member. Begin with [NewConfig]. Each field means what etcd's flag of that name means for
// "okapi etcd".
type Config struct {
	// Name is the name of the member in InitialCluster. Dir is its data directory, and WalDir the folder for its log
	// if that is elsewhere. Without Dir, the data are in Name + ".etcd".
	Name, Dir, WalDir string

	// The URLs on which the member listens. Port 0 is a free port: see [Etcd.Clients].
	ListenPeerUrls, ListenClientUrls, ListenClientHttpUrls, ListenMetricsUrls []url.URL
	// The URLs that the member tells other members and clients.
	AdvertisePeerUrls, AdvertiseClientUrls []url.URL

	// InitialCluster lists the members at the first start, as "name=url,…". ClusterState says whether they found a
	// cluster or join one.
	InitialCluster, InitialClusterToken, ClusterState string
	ForceNewCluster, StrictReconfigCheck              bool
	MaxLearners                                       int
	// TickMs is the heartbeat interval, and ElectionMs the election timeout.
	TickMs, ElectionMs uint

	QuotaBackendBytes                           int64
	MaxTxnOps, MaxRequestBytes                  uint
	MaxConcurrentStreams                        uint32
	AutoCompactionMode, AutoCompactionRetention string

	GRPCKeepAliveMinTime, GRPCKeepAliveInterval, GRPCKeepAliveTimeout time.Duration
	WatchProgressNotifyInterval, CorruptCheckTime                     time.Duration
	WarningApplyDuration, WarningUnaryRequestDuration                 time.Duration

	ClientTLSInfo, PeerTLSInfo   TLSInfo
	ClientAutoTLS, PeerAutoTLS   bool
	CipherSuites                 []string
	TlsMinVersion, TlsMaxVersion string

	AuthToken                string
	AuthTokenTTL, BcryptCost uint

	EnableGRPCGateway, EnablePprof bool
	CORS, HostWhitelist            map[string]struct{}

	LogLevel, LogFormat   string
	LogOutputs            []string
	EnableLogRotation     bool
	LogRotationConfigJSON string
	// ZapLoggerBuilder replaces the other settings of the log: see [NewZapLoggerBuilder].
	ZapLoggerBuilder func(*Config) error

	// These fields have no effect. They tune parts of etcd that okapi does not have, or cannot turn off. For example,
	// okapi syncs each write even with UnsafeNoFsync.
	Logger, Metrics, BackendFreelistType               string
	UnsafeNoFsync, PreVote, InitialElectionTickAdvance bool
	SnapshotCount, SnapshotCatchUpEntries              uint64
	MaxSnapFiles, MaxWalFiles, SelfSignedCertValidity  uint
	BackendBatchLimit, CompactionBatchLimit            int
	BackendBatchInterval, CompactionSleepInterval      time.Duration

	log *slog.Logger // set by ZapLoggerBuilder
}

// TLSInfo has the files and rules for TLS. It takes the place of etcd's transport.TLSInfo.
type TLSInfo struct {
	CertFile, KeyFile, TrustedCAFile, CRLFile string
	// ClientCertFile and ClientKeyFile are for the connections that a member opens to other members.
	ClientCertFile, ClientKeyFile string
	// ClientCertAuth requires certificates of those that connect.
	ClientCertAuth bool
	// AllowedCNs and AllowedHostnames limit which certificates are accepted. Empty lists allow all.
	AllowedCNs, AllowedHostnames []string
	// SkipClientSANVerify accepts a member whose certificate is not for its address.
	SkipClientSANVerify bool
}

// Empty reports whether there is neither a certificate nor a key.
func (info TLSInfo) Empty() bool { return info.CertFile == "" && info.KeyFile == "" }

// NewConfig returns the defaults: a single member that listens on localhost, at the ports 2379 and 2380.
func NewConfig() *Config {
	local := func(port string) []url.URL { return []url.URL{{Scheme: "http", Host: "localhost:" + port}} }
	d := config.Default()
	cfg := &Config{
		Name:           DefaultName,
		ListenPeerUrls: local("2380"), AdvertisePeerUrls: local("2380"),
		ListenClientUrls: local("2379"), AdvertiseClientUrls: local("2379"),
		InitialClusterToken: "etcd-cluster", ClusterState: ClusterStateFlagNew, StrictReconfigCheck: true,
		MaxLearners: int(d.MaxLearners), TickMs: uint(d.HeartbeatIntervalMS), ElectionMs: uint(d.ElectionTimeoutMS),
		MaxTxnOps: DefaultMaxTxnOps, MaxRequestBytes: DefaultMaxRequestBytes, MaxConcurrentStreams: DefaultMaxConcurrentStreams,
		AutoCompactionMode: CompactorModePeriodic, AutoCompactionRetention: "0",
		GRPCKeepAliveMinTime: DefaultGRPCKeepAliveMinTime, GRPCKeepAliveInterval: DefaultGRPCKeepAliveInterval,
		GRPCKeepAliveTimeout: DefaultGRPCKeepAliveTimeout,
		WarningApplyDuration: d.SlowApply, WarningUnaryRequestDuration: d.SlowRequest,
		TlsMinVersion: d.TLSMinVersion,
		AuthToken:     d.AuthToken, AuthTokenTTL: uint(d.AuthTokenTTL), BcryptCost: uint(d.BcryptCost),
		EnableGRPCGateway: true, CORS: map[string]struct{}{"*": {}}, HostWhitelist: map[string]struct{}{"*": {}},
		LogLevel: "info", LogFormat: "json", LogOutputs: []string{DefaultLogOutput}, LogRotationConfigJSON: d.LogRotation,
		Logger: "zap", Metrics: "basic", PreVote: true, InitialElectionTickAdvance: true,
	}
	cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)
	return cfg
}

// InitialClusterFromName returns the InitialCluster of a single member with this name and AdvertisePeerUrls.
func (cfg *Config) InitialClusterFromName(name string) string {
	var all []string
	for _, u := range cfg.AdvertisePeerUrls {
		all = append(all, cmp.Or(name, DefaultName)+"="+u.String())
	}
	return strings.Join(all, ",")
}

// IsNewCluster reports whether the member founds a cluster at its first start.
func (cfg *Config) IsNewCluster() bool { return cfg.ClusterState == ClusterStateFlagNew }

// ElectionTicks returns the election timeout in heartbeats.
func (cfg *Config) ElectionTicks() int { return int(cfg.ElectionMs / cfg.TickMs) }

// Validate returns the problems of the settings, or nil. The error calls a setting by the name of its flag.
func (cfg *Config) Validate() error {
	_, err := cfg.load()
	return err
}

// load translates the settings through etcd's flags, so that they mean the same as for "okapi etcd".
func (cfg *Config) load() (config.Config, error) {
	flags := map[string]any{
		"name": cfg.Name, "data-dir": cfg.Dir, "wal-dir": cfg.WalDir,
		"listen-peer-urls": joinURLs(cfg.ListenPeerUrls), "listen-client-urls": joinURLs(cfg.ListenClientUrls),
		"listen-client-http-urls": joinURLs(cfg.ListenClientHttpUrls), "listen-metrics-urls": joinURLs(cfg.ListenMetricsUrls),
		"initial-advertise-peer-urls": withoutPortZero(joinURLs(cfg.AdvertisePeerUrls)),
		"advertise-client-urls":       joinURLs(cfg.AdvertiseClientUrls),
		"initial-cluster":             withoutPortZero(cfg.InitialCluster),
		"initial-cluster-token":       cfg.InitialClusterToken, "initial-cluster-state": cfg.ClusterState,
		"force-new-cluster": cfg.ForceNewCluster, "strict-reconfig-check": cfg.StrictReconfigCheck, "max-learners": cfg.MaxLearners,
		"heartbeat-interval": cfg.TickMs, "election-timeout": cfg.ElectionMs,
		"quota-backend-bytes": cfg.QuotaBackendBytes, "max-txn-ops": cfg.MaxTxnOps, "max-request-bytes": cfg.MaxRequestBytes,
		"max-concurrent-streams": cfg.MaxConcurrentStreams,
		"auto-compaction-mode":   cfg.AutoCompactionMode, "auto-compaction-retention": cfg.AutoCompactionRetention,
		"grpc-keepalive-min-time": cfg.GRPCKeepAliveMinTime, "grpc-keepalive-interval": cfg.GRPCKeepAliveInterval,
		"grpc-keepalive-timeout":         cfg.GRPCKeepAliveTimeout,
		"watch-progress-notify-interval": unlessZero(cfg.WatchProgressNotifyInterval), "corrupt-check-time": unlessZero(cfg.CorruptCheckTime),
		"warning-apply-duration": unlessZero(cfg.WarningApplyDuration), "warning-unary-request-duration": unlessZero(cfg.WarningUnaryRequestDuration),
		"auto-tls": cfg.ClientAutoTLS, "peer-auto-tls": cfg.PeerAutoTLS, "cipher-suites": strings.Join(cfg.CipherSuites, ","),
		"tls-min-version": cfg.TlsMinVersion, "tls-max-version": cfg.TlsMaxVersion,
		"auth-token": cfg.AuthToken, "auth-token-ttl": cfg.AuthTokenTTL, "bcrypt-cost": cfg.BcryptCost,
		"enable-grpc-gateway": cfg.EnableGRPCGateway, "enable-pprof": cfg.EnablePprof,
		"cors": joinKeys(cfg.CORS), "host-whitelist": joinKeys(cfg.HostWhitelist),
		"log-level": cfg.LogLevel, "log-format": cfg.LogFormat, "log-outputs": strings.Join(cfg.LogOutputs, ","),
		"enable-log-rotation": cfg.EnableLogRotation, "log-rotation-config-json": cfg.LogRotationConfigJSON,
	}
	maps.Copy(flags, cfg.ClientTLSInfo.clientFlags())
	maps.Copy(flags, cfg.PeerTLSInfo.peerFlags())
	var args []string
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		if value := fmt.Sprint(flags[name]); value != "" {
			args = append(args, "--"+name+"="+value)
		}
	}
	return config.LoadEtcd(args, nil, os.ReadFile)
}

func (info TLSInfo) clientFlags() map[string]any {
	return map[string]any{
		"cert-file": info.CertFile, "key-file": info.KeyFile, "trusted-ca-file": info.TrustedCAFile, "client-crl-file": info.CRLFile,
		"client-cert-auth":       info.ClientCertAuth,
		"client-cert-allowed-cn": strings.Join(info.AllowedCNs, ","), "client-cert-allowed-hostname": strings.Join(info.AllowedHostnames, ","),
	}
}

func (info TLSInfo) peerFlags() map[string]any {
	return map[string]any{
		"peer-cert-file": info.CertFile, "peer-key-file": info.KeyFile, "peer-trusted-ca-file": info.TrustedCAFile, "peer-crl-file": info.CRLFile,
		"peer-client-cert-file": info.ClientCertFile, "peer-client-key-file": info.ClientKeyFile,
		"peer-client-cert-auth": unlessZero(info.ClientCertAuth), "peer-skip-client-san-verification": info.SkipClientSANVerify,
		"peer-cert-allowed-cn": strings.Join(info.AllowedCNs, ","), "peer-cert-allowed-hostname": strings.Join(info.AllowedHostnames, ","),
	}
}

// withoutPortZero replaces port 0 by port 1 in a list of peer URLs. Tests advertise port 0 for a single member, which
// never connects to its own URL. okapi refuses that port in the URL of a member.
func withoutPortZero(list string) string {
	items := strings.Split(list, ",")
	for i, item := range items {
		if host, is := strings.CutSuffix(item, ":0"); is {
			items[i] = host + ":1"
		}
	}
	return strings.Join(items, ",")
}

// unlessZero returns value, or "" for the zero value. Then the flag keeps its default.
func unlessZero[T comparable](value T) any {
	var zero T
	if value == zero {
		return ""
	}
	return value
}

func joinURLs(urls []url.URL) string {
	var all []string
	for _, u := range urls {
		all = append(all, u.String())
	}
	return strings.Join(all, ",")
}

func joinKeys(set map[string]struct{}) string {
	return strings.Join(slices.Sorted(maps.Keys(set)), ",")
}
