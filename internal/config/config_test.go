package config

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// inputs makes Inputs of flags ("name=value"), environment and the text of a file named f.yaml.
func inputs(flags, env []string, file string) Inputs {
	in := Inputs{Flags: map[string]string{}}
	for _, f := range flags {
		name, v, _ := strings.Cut(f, "=")
		in.Flags[name] = v
	}
	in.Environment = Variables(env)
	in.ReadFile = func(name string) ([]byte, error) {
		if name != "f.yaml" {
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
		}
		return []byte(file), nil
	}
	return in
}

func TestDefaultIsAValidSingleMember(t *testing.T) {
	got, err := Load(inputs(nil, nil, ""))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(Default(), got, cmpopts.IgnoreUnexported(Config{})); diff != "" {
		t.Errorf("without inputs (-default +loaded):\n%s", diff)
	}
	want := []Member{{Name: "default", PeerURLs: []string{"http://127.0.0.1:2380"}}}
	if diff := cmp.Diff(want, got.InitialCluster); diff != "" {
		t.Errorf("initial cluster (-want +got):\n%s", diff)
	}
}

func TestFlagBeatsEnvironmentBeatsFileBeatsDefault(t *testing.T) {
	file := "name: from-file\ndata-dir: from-file\nlog-level: warn\nelection-timeout: 2000\nlisten-client-urls: [http://127.0.0.1:1, http://127.0.0.1:2]\n"
	got, err := Load(inputs(
		[]string{"config-file=f.yaml", "name=from-flag"},
		[]string{"OKAPI_NAME=from-env", "OKAPI_DATA_DIR=from-env", "OKAPI_TREE_HISTORY=1h"}, file))
	if err != nil {
		t.Fatal(err)
	}
	type origin struct {
		Value  string
		Source Source
	}
	want := map[string]origin{
		"config-file":           {"f.yaml", FromFlag},
		"name":                  {"from-flag", FromFlag},
		"data-dir":              {"from-env", FromEnv},
		"tree-history":          {"1h0m0s", FromEnv},
		"log-level":             {"warn", FromFile},
		"election-timeout":      {"2000", FromFile},
		"listen-client-urls":    {"http://127.0.0.1:1,http://127.0.0.1:2", FromFile},
		"advertise-client-urls": {"http://127.0.0.1:1,http://127.0.0.1:2", FromDefault},
		"initial-cluster":       {"from-flag=http://127.0.0.1:2380", FromDefault},
		"heartbeat-interval":    {"100", FromDefault},
	}
	for _, s := range got.Settings() {
		if w, ok := want[s.Flag]; ok {
			if diff := cmp.Diff(w, origin{s.Value, s.Source}); diff != "" {
				t.Errorf("%s (-want +got):\n%s", s.Flag, diff)
			}
		}
	}
	if printed := got.String(); !strings.Contains(printed, "data-dir=from-env (environment)\n") {
		t.Errorf("printed back:\n%s", printed)
	}
}

// digest is the user super with the password secret.
const digest = "super:AAECAwQFBgcICQoLDA0ODxAREhM="

func TestCommandLineOfAMember(t *testing.T) {
	got, err := Load(inputs([]string{
		"name=n2", "data-dir=/var/lib/okapi",
		"listen-client-urls=http://10.0.0.2:2379", "advertise-client-urls=http://two.example:2379",
		"listen-zookeeper=10.0.0.2:2181", "advertise-zookeeper=two.example:2181", "listen-peer-urls=http://10.0.0.2:2380", "listen-metrics-urls=http://10.0.0.2:2381", "listen-zookeeper-admin=:8080",
		"zookeeper-admin-everywhere=true", "zookeeper-admin-url=/zk", "zookeeper-admin-idle-timeout=1s", "zookeeper-admin-rate-interval=2s", "zookeeper-admin-snapshots=false", "zookeeper-admin-tls=either",
		"zookeeper-admin-keystore-location=a.p12", "zookeeper-admin-keystore-password=b", "zookeeper-admin-truststore-location=c.p12", "zookeeper-admin-truststore-password=d", "zookeeper-admin-client-auth=true",
		"initial-advertise-peer-urls=http://two.example:2380",
		"initial-cluster=n1=http://one.example:2380,,n2=http://TWO.example:2380, n1=http://one.example:12380, =http://new.example:2380",
		"initial-observers=n1", "initial-cluster-state=existing", "initial-cluster-token=T", "tree-prefix=/a/b", "log-level=debug",
		"audit-log=stdout", "audit-format=json", "log-format=json", "log-outputs=/var/log/okapi.log,stderr", "enable-log-rotation=true", `log-rotation-config-json={"maxsize": 5}`,
		"snapshot-bytes=8MiB", "snapshot-rate=1MiB", "disk-reserve=1GiB", "quota-backend-bytes=-1", "tree-quota-bytes=2GiB", "max-request-bytes=1048576",
		"max-txn-ops=256", "enable-grpc-gateway=false", "enable-v2=true", "console=true", "console-name=prod", "cors=http://a:1,https://b", "host-whitelist=a,b", "trusted-proxies=10.0.0.5,10.1.0.0/16", "max-client-connections=6", "max-concurrent-streams=7", "grpc-keepalive-min-time=1s", "grpc-keepalive-interval=0", "grpc-keepalive-timeout=2s", "max-leases=8", "max-learners=3", "strict-reconfig-check=true", "max-watches-per-stream=9", "auth-token=jwt,sign-method=RS256,pub-key=k", "auth-token-ttl=60", "bcrypt-cost=11", "watch-progress-notify-interval=5s", "corrupt-check-time=4s", "warning-unary-request-duration=6s", "warning-apply-duration=7s", "heartbeat-interval=50", "election-timeout=500", "tree-history=1h", "reap-interval=3s",
		"auto-compaction-mode=revision", "auto-compaction-retention=1000",
		"zookeeper-4lw-whitelist=mntr,stat", "zookeeper-digest-algorithm=sha-1", "zookeeper-super-digest=" + digest, "zookeeper-tick-time=3000",
		"zookeeper-min-session-timeout=1000", "zookeeper-max-session-timeout=90000", "zookeeper-max-client-cnxns=0",
		"zookeeper-max-cnxns=100", "zookeeper-max-watches-per-connection=11", "zookeeper-max-watches=12", "zookeeper-max-sessions=13",
		"zookeeper-jute-maxbuffer=4MiB", "tls-min-version=TLS1.3", "zookeeper-ssl-client-auth=want", "zookeeper-ssl-client-hostname-verification=true", "zookeeper-x509-super-user=CN=root",
		"zookeeper-jaas-file=testdata/jaas.conf", "zookeeper-super-user=ann,bob", "zookeeper-let-any-sasl-user-do=eve", "zookeeper-ensemble-names=one,two", "zookeeper-auth-to-local=DEFAULT", "zookeeper-krb5-conf=krb5.conf", "zookeeper-kerberos-remove-host=true", "zookeeper-kerberos-remove-realm=true",
		"zookeeper-allow-sasl-failed-clients=true", "zookeeper-enforce-auth-schemes=sasl,x509",
	}, nil, ""))
	if err != nil {
		t.Fatal(err)
	}
	want := Config{
		Name: "n2", DataDir: "/var/lib/okapi", ConsulDatacenter: "dc1",
		DNSDomain: "okapi.internal", History: 24 * time.Hour, SnapshotBytes: 8 << 20, SnapshotRate: 1 << 20, DiskReserveBytes: 1 << 30,
		BackupEvery: time.Hour, BackupKeep: "hourly=24,daily=7,weekly=4", BackupRate: 32 << 20,
		ListenClientURLs: []string{"http://10.0.0.2:2379"}, AdvertiseClientURLs: []string{"http://two.example:2379"},
		ListenZooKeeper: []string{"10.0.0.2:2181"}, AdvertiseZooKeeper: "two.example:2181", ListenPeerURLs: []string{"http://10.0.0.2:2380"}, ListenMetricsURLs: []string{"http://10.0.0.2:2381"}, ListenZooKeeperAdmin: ":8080",
		AdminServer:              AdminServer{Path: "/zk", Everywhere: true, IdleTimeout: time.Second, RateInterval: 2 * time.Second, Restores: true, TLS: AdminEither, KeyStore: "a.p12", KeyPassword: "b", TrustStore: "c.p12", TrustPassword: "d", ClientAuth: true},
		InitialAdvertisePeerURLs: []string{"http://two.example:2380"},
		InitialCluster: []Member{
			{"n1", []string{"http://one.example:2380", "http://one.example:12380"}},
			{"n2", []string{"http://TWO.example:2380"}},
			{"", []string{"http://new.example:2380"}},
		},
		InitialObservers: []string{"n1"}, InitialClusterState: StateExisting, InitialClusterWait: 15 * time.Second, InitialClusterToken: "T",
		DiscoveryDialTimeout: 2 * time.Second, DiscoveryRequestTimeout: 5 * time.Second, DiscoveryInsecureTransport: true,
		HeartbeatIntervalMS: 50, ElectionTimeoutMS: 500,
		TreePrefix: "/a/b", TreeHistory: time.Hour, ReapInterval: 3 * time.Second, AutoCompactionMode: CompactRevision, AutoCompactionRetention: "1000", QuotaBackendBytes: -1, TreeQuotaBytes: 2 << 30,
		MaxRequestBytes: 1 << 20, MaxTxnOps: 256, EnableV2: true, Console: true, ConsoleName: "prod", CORS: []string{"http://a:1", "https://b"}, HostWhitelist: []string{"a", "b"}, TrustedProxies: []string{"10.0.0.5", "10.1.0.0/16"}, MaxClientConnections: 6, MaxConcurrentStreams: 7, KeepaliveMinTime: time.Second, KeepaliveTimeout: 2 * time.Second, MaxLeases: 8, MaxLearners: 3, StrictReconfigCheck: true, MaxWatchesPerStream: 9, AuthToken: "jwt,sign-method=RS256,pub-key=k", AuthTokenTTL: 60, BcryptCost: 11, WatchProgressInterval: 5 * time.Second, CorruptCheckTime: 4 * time.Second, SlowRequest: 6 * time.Second, SlowApply: 7 * time.Second, LogLevel: "debug",
		AuditLog: "stdout", AuditFormat: "json",
		LogFormat: "json", LogOutputs: []string{"/var/log/okapi.log", "stderr"}, LogRotates: true, LogRotation: `{"maxsize": 5}`,
		TLSMinVersion: "TLS1.3", ZooKeeperClientAuth: "want", ZooKeeperClientHostnames: true, ZooKeeperSuperSubject: "CN=root",
		ZooKeeperJAASFile: "testdata/jaas.conf", ZooKeeperJAASSection: "Server", ZooKeeperAnySASLUser: "eve", ZooKeeperEnsembleNames: []string{"one", "two"}, ZooKeeperKerberosRules: "DEFAULT", ZooKeeperKrb5Conf: "krb5.conf", ZooKeeperKerberosWithoutHost: true, ZooKeeperKerberosWithoutRealm: true, ZooKeeperSuperUsers: []string{"ann", "bob"}, ZooKeeperKeepFailed: true, ZooKeeperRequiredSchemes: []string{"sasl", "x509"},
		ZooKeeperWords: []string{"mntr", "stat"}, ZooKeeperDigestAlgorithm: "sha-1", ZooKeeperSuperDigest: digest, ZooKeeperTickTimeMS: 3000,
		ZooKeeperSessionTimeoutMinMS: 1000, ZooKeeperSessionTimeoutMaxMS: 90_000,
		ZooKeeperConnections: 100, ZooKeeperConnectionWatches: 11, ZooKeeperWatches: 12, ZooKeeperSessions: 13, ZooKeeperFrameBytes: 4 << 20,
	}
	if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(Config{})); diff != "" {
		t.Errorf("loaded (-want +got):\n%s", diff)
	}
}

// TestNotes: a setting without consequences gets a note, and is not refused. An empty variable counts as unset, except
// where an empty value has a meaning.
func TestNotes(t *testing.T) {
	for _, c := range []struct {
		flags, environment string // separated by blanks
		want               []string
	}{
		{"", "OKAPI_NAME= OKAPI_INITIAL_CLUSTER= OKAPI_ENABLE_GRPC_GATEWAY= OKAPI_ROOT_PASSWORD_FILE= HOME=/", nil},
		{"", "OKAPI_DATADIR=/d OKAPI_LISTEN_CLIENTS=a OKAPI_BUILD=1", []string{
			"OKAPI_DATADIR: is not a setting of okapi (did you mean OKAPI_DATA_DIR?)", "OKAPI_LISTEN_CLIENTS: is not a setting of okapi (did you mean OKAPI_LISTEN_CLIENT_URLS?)",
		}},
		// Those of the commands for a running cluster are similar to settings, and so may be those of other services.
		{"", "OKAPI_ENDPOINTS=a OKAPI_CACERT=a OKAPI_CERT=a OKAPI_KEY=a OKAPI_INSECURE_SKIP_TLS_VERIFY=a OKAPI_USER=a OKAPI_ZOOKEEPER_USER=a OKAPI_CONTEXT=a OKAPI_DATA_PORT=tcp://10.0.0.1:1", nil},
		{"", "OKAPI_SERVICE_HOST=a OKAPI_SERVICE_PORT_CLIENTS=1 OKAPI_PORT=b OKAPI_EAST_PORT_2379_TCP_ADDR=c", nil},
		{"listen-client-urls=http://0.0.0.0:2379", "", []string{
			"--advertise-client-urls: http://0.0.0.0:2379: clients on other machines cannot connect to 0.0.0.0: set --advertise-client-urls to an address of this machine",
		}},
		{"listen-peer-urls=http://[::]:2380", "", []string{
			"--initial-advertise-peer-urls: http://[::]:2380: members that are added later cannot connect to ::: set --initial-advertise-peer-urls to an address of this machine",
		}},
		{"zookeeper-4lw-whitelist=stat,ruok,", "", nil},
		{"initial-advertise-peer-urls=https://127.0.0.1:2380 initial-cluster=default=https://127.0.0.1:2380", "", []string{
			"--initial-cluster: https://127.0.0.1:2380: --listen-peer-urls has no https URL, so use http here too",
		}},
		{"peer-auto-tls=true listen-peer-urls=https://127.0.0.1:2380", "", []string{
			"--peer-auto-tls: members do not check each other's certificates, so anyone who reaches the peer port can pose as a member: set --peer-cert-file, --peer-key-file and --peer-trusted-ca-file",
		}},
		{"peer-cert-file=config_test.go peer-key-file=config_test.go listen-peer-urls=https://127.0.0.1:2380", "", []string{
			"--peer-cert-file: members do not check each other's certificates, so anyone who reaches the peer port can pose as a member: set --peer-trusted-ca-file",
		}},
		{"listen-zookeeper-secure=127.0.0.1:1 zookeeper-ssl-keystore-location=config_test.go", "", []string{
			"--listen-zookeeper-secure: any client certificate of a CA that this machine trusts is accepted: to accept only those of your own CA, set --zookeeper-ssl-truststore-location or --trusted-ca-file",
		}},
		{`data-dir="/d"`, "", []string{`--data-dir: "/d": the quotes are part of the name: remove them`}},
		{"data-dir=${DATA}/d", "", []string{"--data-dir: ${DATA}/d: variables are not replaced here: write what they stand for"}},
		{`data-dir=C:\okapi`, "", []string{`--data-dir: C:\okapi: this is a path of Windows, and here the name of a file in the current directory: write a path of this system`}},
		{"", "OKAPI_WAL_DIR=~/d", []string{"OKAPI_WAL_DIR: ~/d: ~ is not replaced by the home directory here: write the full path"}},
	} {
		cfg, err := Load(inputs(strings.Fields(c.flags), strings.Fields(c.environment), ""))
		var got []string
		for _, n := range cfg.Notes() {
			got = append(got, n.Setting+": "+n.Reason)
		}
		if diff := cmp.Diff(c.want, got); err != nil || diff != "" {
			t.Errorf("%s %s: %v, notes (-want +got):\n%s", c.flags, c.environment, err, diff)
		}
	}
	cfg, err := Load(inputs(nil, []string{"OKAPI_TREE_PREFIX=", "OKAPI_LISTEN_ZOOKEEPER="}, ""))
	if err != nil || cfg.TreePrefix != "" || len(cfg.ListenZooKeeper) != 0 || len(cfg.Notes()) != 2 {
		t.Errorf("%v: the prefix is %q, ZooKeeper clients are served at %v, and the notes are %v", err, cfg.TreePrefix, cfg.ListenZooKeeper, cfg.Notes())
	}
}

func TestAmbiguousHome(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.MkdirAll("~/both", 0o700), os.MkdirAll("home/both/member", 0o700), os.Symlink("none", "~/unmounted"),
		os.MkdirAll("~/stray/member", 0o700), os.Symlink("none", "home/stray"), os.MkdirAll("home/only/member", 0o700)); err != nil {
		t.Fatal(err)
	}
	if cfg, err := Load(inputs([]string{"data-dir=~/only"}, []string{"HOME=home"}, "")); err != nil || cfg.DataDir != "home/only" {
		t.Errorf("beside an unrelated ~: %s, %v", cfg.DataDir, err)
	}
	for _, flag := range []string{"data-dir", "backup-to"} {
		for _, c := range [][3]string{{"~/d", "", "HOME is not set"}, {"~/both", "", "HOME is not set"}, {"~/both", "home", "keep both"}, {"~/stray", "home", "keep both"}, {"~/unmounted", "home", "write the full path"}} {
			if _, err := Load(inputs([]string{flag + "=" + c[0]}, []string{"HOME=" + c[1]}, "")); err == nil || !strings.Contains(err.Error(), c[2]) {
				t.Errorf("%s %q: %v", flag, c, err)
			}
		}
	}
}

// TestValuesOfEnvFiles: docker --env-file and systemd pass on quotes and blanks that a shell would remove. Some values
// have the form of other programs.
func TestValuesOfEnvFiles(t *testing.T) {
	cfg, err := Load(inputs(nil, []string{
		`OKAPI_LISTEN_CLIENT_URLS="http://127.0.0.1:1"`, "OKAPI_NAME='n1'\r", "OKAPI_MAX_TXN_OPS= 7\r", "OKAPI_LOG_LEVEL=WARNING", "OKAPI_ENABLE_GRPC_GATEWAY=off", "OKAPI_QUOTA_BACKEND_BYTES=8Gi",
		`OKAPI_LOG_ROTATION_CONFIG_JSON='{"maxsize": 5}'`, "OKAPI_WAL_DIR=/w\r",
	}, ""))
	if err != nil || cfg.Name != "n1" || cfg.ListenClientURLs[0] != "http://127.0.0.1:1" || cfg.MaxTxnOps != 7 || cfg.LogLevel != "warn" || cfg.EnableGRPCGateway || cfg.QuotaBackendBytes != 8<<30 ||
		cfg.LogRotation != `{"maxsize": 5}` {
		t.Errorf("%v, settings\n%s", err, cfg.String())
	}
	if len(cfg.Notes()) != 1 || cfg.Notes()[0].Setting != "OKAPI_WAL_DIR" {
		t.Errorf("notes are %v, want one about the path", cfg.Notes())
	}
}

// TestAllVariablesEmpty: a container file may pass on every variable although none is set. Then all defaults count.
func TestAllVariablesEmpty(t *testing.T) {
	want := Default()
	var environment []string
	for _, s := range want.Settings() {
		environment = append(environment, s.Env+"=")
	}
	got, err := Load(inputs(nil, environment, ""))
	if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(Config{})); err != nil || diff != "" || len(got.Notes()) > 0 {
		t.Errorf("%v, notes %v, settings (-want +got):\n%s", err, got.Notes(), diff)
	}
}

// TestByURL: members identify each other by name or by URL. The configuration itself does not change.
func TestByURL(t *testing.T) {
	cfg := Config{Name: "a", byName: true}
	if other := cfg.ByURL(); other.ByName() || other.Name != "a" || !cfg.ByName() {
		t.Errorf("by URL: %v, and the original: %v", !other.ByName(), !cfg.ByName())
	}
}

// TestCompareInterval: members compare their states every half minute, or more often.
func TestCompareInterval(t *testing.T) {
	for set, want := range map[time.Duration]time.Duration{0: compareInterval, 4 * time.Hour: compareInterval, time.Second: time.Second} {
		if got := (&Config{CorruptCheckTime: set}).CompareInterval(); got != want {
			t.Errorf("--corrupt-check-time=%v compares every %v, want %v", set, got, want)
		}
	}
}

// TestProblems: each case has one mistake, and the words that the one line about it must have.
func TestProblems(t *testing.T) {
	const secure = "listen-client-urls=https://127.0.0.1:1 "
	for _, c := range []struct {
		flags string // separated by blanks
		want  string
	}{
		{"name=", "--name: "},
		{"name=a=b", "--name: "},
		{"data-dir=", "--data-dir: is empty"},
		{"snapshot-bytes=1TB", `--snapshot-bytes: "1TB": want a number of bytes`},
		{"snapshot-bytes=99999999999GiB", "--snapshot-bytes: "},
		{"log-level=loud", "--log-level: "},
		{"log-format=xml", "--log-format: "},
		{"log-outputs=", "--log-outputs: is empty"},
		{"enable-log-rotation=true log-rotation-config-json=5", "--log-rotation-config-json: want JSON such as"},
		{"listen-client-urls=127.0.0.1:2379", `--listen-client-urls: "127.0.0.1:2379": want a URL`},
		{"listen-client-urls=http://127.0.0.1:2379/x advertise-client-urls=http://a:1", "--listen-client-urls: "},
		{"listen-client-urls=http://127.0.0.1:99999 advertise-client-urls=http://a:1", "--listen-client-urls: "},
		{"listen-client-urls=http://h.example:1", "IP address or localhost"},
		{"listen-client-urls=https://127.0.0.1:1", "https needs --cert-file and --key-file"},
		{"listen-client-urls=http://127.0.0.1:1,http://127.0.0.1:1/", "127.0.0.1:1 is taken by --listen-client-urls"},
		{"initial-advertise-peer-urls=http://0.0.0.0:1 initial-cluster=default=http://0.0.0.0:1,n2=http://10.0.0.2:1", "--initial-advertise-peer-urls: http://0.0.0.0:1: others cannot connect"},
		{"listen-client-urls= listen-zookeeper=", "no client could connect"},
		{"listen-client-urls=unix://", "want the path of a socket"},
		{"advertise-zookeeper=:2181", "want a host and a port"},
		{"advertise-zookeeper=a\x00b:2181", "want a host and a port"},
		{"listen-zookeeper=2181", "--listen-zookeeper: "},
		{"listen-zookeeper=127.0.0.1:2379", "127.0.0.1:2379 is taken by --listen-client-urls"},
		{"listen-zookeeper=0.0.0.0:2379", "0.0.0.0:2379 is taken by --listen-client-urls"},
		{"listen-zookeeper=localhost:2379", "localhost:2379 is taken by --listen-client-urls"},
		{"listen-peer-urls= initial-advertise-peer-urls=http://127.0.0.1:2380", "--listen-peer-urls: is empty"},
		{"listen-peer-urls=https://127.0.0.1:2380 initial-advertise-peer-urls=http://127.0.0.1:2380", "https needs --peer-cert-file"},
		{"initial-cluster=other=http://127.0.0.1:2380", "does not name this member"},
		{"initial-cluster=default=http://127.0.0.1:1", "make them equal"},
		{"initial-cluster=default=http://127.0.0.1:2380,n2=http://127.0.0.1:2380", "is listed for both default and n2"},
		{"initial-cluster=http://127.0.0.1:2380", "want name=URL"},
		{"initial-cluster=default=http://127.0.0.1:2380,=http://10.0.0.1:1", "has http://10.0.0.1:1 without a name: write name=http://10.0.0.1:1"},
		{"initial-cluster-state=old", "want new or existing"},
		{"heartbeat-interval=100ms", "whole number of milliseconds"},
		{"heartbeat-interval=300", "--election-timeout: 1000 ms: want at least 5 times"},
		{"election-timeout=60000", "--election-timeout: 60000 ms: want at most"},
		{"tree-prefix=zk", "--tree-prefix: "},
		{"tree-prefix=/zk/", "--tree-prefix: "},
		{"tree-prefix=/a//b", "--tree-prefix: "},
		{"tree-history=10", "want a duration"},
		{"tree-history=-1s", "--tree-history: "},
		{"zookeeper-4lw-whitelist=ruok,what", `--zookeeper-4lw-whitelist: "what": want ZooKeeper's four-letter words`},
		{"zookeeper-jaas-file=none.conf", "--zookeeper-jaas-file: open none.conf: no such file or directory: name a file"},
		{"zookeeper-jaas-file=config_test.go", "--zookeeper-jaas-file: config_test.go: line "},
		{"zookeeper-enforce-auth-schemes=digest,sasl", "--zookeeper-enforce-auth-schemes: needs --zookeeper-jaas-file"},
		{"zookeeper-enforce-auth-schemes=ip", `--zookeeper-enforce-auth-schemes: "ip": want digest, sasl or x509`},
		{"listen-metrics-urls=https://127.0.0.1:2381", "--listen-metrics-urls: client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url"},
		{"listen-metrics-urls=http://127.0.0.1:2379", "--listen-metrics-urls: 127.0.0.1:2379 is taken by --listen-client-urls"},
		{"auto-compaction-mode=hourly", `--auto-compaction-mode: "hourly": want periodic or revision`},
		{"auto-compaction-retention=1ms", `--auto-compaction-retention: "1ms": want a duration`},
		{"auto-compaction-retention=9999999", `--auto-compaction-retention: "9999999": want a duration`},
		{"auto-compaction-retention=-1", `--auto-compaction-retention: "-1": want a duration`},
		{"auto-compaction-mode=revision auto-compaction-retention=5m", `--auto-compaction-retention: "5m": want a number of revisions`},
		{"quota-backend-bytes=-2", "--quota-backend-bytes: "},
		{"tree-quota-bytes=-2", "--tree-quota-bytes: "},
		{"client-cert-auth=x", `--client-cert-auth: "x": want true or false`},
		{"tls-min-version=TLS1.1", `--tls-min-version: "TLS1.1": want TLS1.2 or TLS1.3`},
		{"tls-max-version=1.3", `--tls-max-version: "1.3": want`},
		{"tls-min-version=TLS1.3 tls-max-version=TLS1.2", "is below --tls-min-version"},
		{"cipher-suites=DES", `--cipher-suites: "DES": want Go's names`},
		{"tls-min-version=TLS1.3 cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "which --tls-min-version does not allow"},
		{"listen-zookeeper-secure=2281 cert-file=config_test.go key-file=config_test.go trusted-ca-file=config_test.go", "--listen-zookeeper-secure: "},
		{"listen-zookeeper-secure=127.0.0.1:2379 cert-file=config_test.go key-file=config_test.go zookeeper-ssl-client-auth=none", "127.0.0.1:2379 is taken by --listen-client-urls"},
		{"listen-zookeeper-secure=127.0.0.1:1 trusted-ca-file=config_test.go cert-file=config_test.go key-file=none.pem", "--key-file: open none.pem"},
		{"listen-zookeeper-secure=127.0.0.1:1 zookeeper-ssl-client-auth=none", "needs --zookeeper-ssl-keystore-location, or --cert-file"},
		{secure + "cert-file=config_test.go", "--cert-file: goes together with --key-file"},
		{secure + "trusted-ca-file=config_test.go", "https needs --cert-file"},
		{secure + "client-crl-file=config_test.go cert-file=config_test.go key-file=config_test.go", "--client-crl-file: clients need no certificate, so there is nothing to check: set --trusted-ca-file"},
		{secure + "client-cert-allowed-hostname=a.example cert-file=config_test.go key-file=config_test.go", "--client-cert-allowed-hostname: clients need no certificate"},
		{secure + "client-cert-allowed-cn=ann cert-file=config_test.go key-file=config_test.go", "--client-cert-allowed-cn: clients need no certificate"},
		{secure + "cert-file=none.pem key-file=config_test.go", "--cert-file: open none.pem: no such file or directory: name a file"},
		{"zookeeper-ssl-client-auth=yes", `--zookeeper-ssl-client-auth: "yes": want need, want or none`},
		{"config-file=none.yaml", "--config-file: open none.yaml: file does not exist: name a file"},
	} {
		cfg, err := Load(inputs(strings.Fields(c.flags), nil, ""))
		if err == nil {
			err = cfg.FoundingProblems() // the problems that count at the first start only
		}
		problems, ok := err.(Problems)
		if !ok {
			t.Errorf("%s: error is %v, want Problems", c.flags, err)
			continue
		}
		if len(problems) != 1 || !strings.Contains(problems[0], c.want) || strings.Contains(problems[0], "\n") {
			t.Errorf("%s: problems are %q, want one line with %q", c.flags, problems, c.want)
		}
	}
}

// TestBounds: the server starts even if a number is out of bounds, or if a setting is not used. A note says what it
// uses instead.
func TestBounds(t *testing.T) {
	for _, c := range []struct{ flags, value, want string }{
		{"snapshot-bytes=1", "snapshot-bytes=1MiB", "--snapshot-bytes: 1 is below the minimum, 1048576: okapi uses 1048576"},
		{"disk-reserve=-1", "disk-reserve=256MiB", "--disk-reserve: -1 is "},
		{"heartbeat-interval=1", "heartbeat-interval=5", "--heartbeat-interval: 1 is "},
		{"grpc-keepalive-min-time=0", "grpc-keepalive-min-time=1ms", "--grpc-keepalive-min-time: 0s is too short: okapi uses the minimum, 1ms"},
		{"grpc-keepalive-interval=5ms", "grpc-keepalive-interval=1s", "--grpc-keepalive-interval: 5ms is too short: okapi uses the minimum, 1s"},
		{"reap-interval=99ms", "reap-interval=100ms", "--reap-interval: 99ms is "},
		{"zookeeper-tick-time=1", "zookeeper-tick-time=10", "--zookeeper-tick-time: 1 is "},
		{"zookeeper-min-session-timeout=1", "zookeeper-min-session-timeout=20", "--zookeeper-min-session-timeout: 1 is "},
		{"zookeeper-min-session-timeout=50000", "zookeeper-max-session-timeout=50000", "--zookeeper-max-session-timeout: 40000 ms is less than the shortest timeout"},
		{"zookeeper-max-session-timeout=99999999999", "zookeeper-max-session-timeout=2147483647", "--zookeeper-max-session-timeout: "},
		{"zookeeper-max-cnxns=0", "zookeeper-max-cnxns=65536", "--zookeeper-max-cnxns: 0 is below the minimum, 1: okapi uses 65536"},
		{"zookeeper-jute-maxbuffer=1GiB", "zookeeper-jute-maxbuffer=64MiB", "--zookeeper-jute-maxbuffer: "},
		{"zookeeper-super-digest=super:secret", "zookeeper-super-digest=", "--zookeeper-super-digest: is ignored, because it is not of the form user:HASH"},
		{"max-txn-ops=0", "max-txn-ops=128", "--max-txn-ops: 0 is "},
		{"cert-file=none.pem", "cert-file=none.pem", "--cert-file: is not used, because --listen-client-urls has no https URL"},
		{"client-cert-auth=true", "client-cert-auth=true", "--client-cert-auth: is not used"},
		{"peer-cert-file=none.pem", "peer-cert-file=none.pem", "--peer-cert-file: is not used, because --listen-peer-urls has no https URL"},
		{"zookeeper-super-user=ann", "zookeeper-super-user=ann", `--zookeeper-super-user: "ann" cannot log in: add user_ann to --zookeeper-jaas-file`},
	} {
		cfg, err := Load(inputs(strings.Fields(c.flags), nil, ""))
		if err != nil || len(cfg.Notes()) != 1 {
			t.Errorf("%s: %v, notes %v", c.flags, err, cfg.Notes())
			continue
		}
		note := cfg.Notes()[0]
		if got := note.Setting + ": " + note.Reason; !note.Warning || !strings.HasPrefix(got, c.want) || !strings.Contains(cfg.String(), c.value+" ") {
			t.Errorf("%s: %q, want %q; the settings are\n%s", c.flags, got, c.want, cfg.String())
		}
	}
}

func TestAllProblemsAtOnce(t *testing.T) {
	_, err := Load(inputs([]string{"data-dir=", "log-level=x"}, []string{"OKAPI_TREE_PREFIX=x"}, ""))
	problems, _ := err.(Problems)
	if len(problems) != 3 || !strings.HasPrefix(problems[2], "OKAPI_TREE_PREFIX: ") {
		t.Errorf("problems are %q, want three, the last about OKAPI_TREE_PREFIX", problems)
	}
}

// TestUnreadableTextHidesNothing: a value that cannot be parsed does not hide other problems. There are no problems
// that only come from the default that replaces it.
func TestUnreadableTextHidesNothing(t *testing.T) {
	_, err := Load(inputs([]string{
		"heartbeat-interval=x", "election-timeout=200", "tree-prefix=x", "corrupt-check-time=x",
		"initial-cluster=default=http://10.0.0.1:2380",
	}, nil, ""))
	problems, _ := err.(Problems)
	want := []string{"--heartbeat-interval: \"x\"", "--corrupt-check-time: \"x\"", "--tree-prefix: \"x\""}
	if len(problems) != len(want) {
		t.Fatalf("problems are %q, want %d", problems, len(want))
	}
	for i := range want {
		if !strings.HasPrefix(problems[i], want[i]) {
			t.Errorf("problem %d is %q, want %q", i, problems[i], want[i])
		}
	}
}

func TestPeerTLS(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "x.pem")
	if err := os.WriteFile(file, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := []string{"peer-cert-file=" + file, "peer-key-file=" + file, "peer-trusted-ca-file=" + file, "listen-peer-urls=https://127.0.0.1:2380"}
	got, err := Load(inputs(flags, nil, ""))
	if err != nil || !got.PeerTLS() {
		t.Errorf("TLS is %v, error %v", got.PeerTLS(), err)
	}
	for _, c := range []struct{ flags, want string }{
		{"listen-peer-urls=https://127.0.0.1:2380 peer-cert-file=" + file, "--peer-cert-file: goes together with --peer-key-file"},
		{"listen-peer-urls=https://127.0.0.1:2380,http://127.0.0.1:1 peer-cert-file=" + file + " peer-key-file=" + file + " initial-cluster=default=https://127.0.0.1:2380,b=https://127.0.0.2:2380",
			"--listen-peer-urls: http://127.0.0.1:1: --listen-peer-urls has https URLs"},
		{"listen-peer-urls=https://127.0.0.1:2380 peer-crl-file=" + file + " peer-cert-file=" + file + " peer-key-file=" + file, "--peer-crl-file: needs --peer-trusted-ca-file"},
		{"peer-cert-file=" + file + " listen-peer-urls=https://127.0.0.1:2380 peer-key-file=" + dir + "/none.pem", "--peer-key-file: open"},
	} {
		if _, err := Load(inputs(strings.Fields(c.flags), nil, "")); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", c.flags, err, c.want)
		}
	}
}

// TestClientTLS: the client port accepts everything that etcd accepts, from flags and from a file. This includes an
// http and an https URL for one port.
func TestClientTLS(t *testing.T) {
	const file = "config_test.go"
	flags := []string{
		"cert-file=" + file, "key-file=" + file, "trusted-ca-file=" + file, "client-crl-file=" + file, "tls-max-version=TLS1.3",
		"listen-client-urls=https://127.0.0.1:1,http://127.0.0.1:1",
		"cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
	}
	got, err := Load(inputs(flags, []string{"OKAPI_CONFIG_FILE=f.yaml"}, "client-cert-auth: true\n"))
	if err != nil || !got.ClientCertAuth {
		t.Fatalf("client-cert-auth is %v, error %v", got.ClientCertAuth, err)
	}
	want := &tls.Config{
		MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS13,
		CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256},
	}
	if have := got.ClientTLS(); have.MinVersion != want.MinVersion || have.MaxVersion != want.MaxVersion || !slices.Equal(have.CipherSuites, want.CipherSuites) {
		t.Errorf("TLS is %x to %x with %x, want %x to %x with %x",
			have.MinVersion, have.MaxVersion, have.CipherSuites, want.MinVersion, want.MaxVersion, want.CipherSuites)
	}
}

func TestFileIsStrict(t *testing.T) {
	for _, c := range []struct{ file, want string }{
		{"nmae: x\n", `unknown setting "nmae": remove it or correct its name (did you mean name?)`},
		{"data_dri: x\n", "(did you mean data-dir?)"},
		{"name: a\nname: b\n", "is not a YAML file"},
		{"name: {a: b}\n", "name: want a string"},
		{"config-file: other.yaml\n", "unknown setting"},
		{"snapshot-count: 5\nunheard-of: 1\n", "f.yaml has snapshot-count and so seems to be etcd's: start it with okapi etcd --config-file f.yaml"},
		{"client-transport-security:\n  cert-file: c\n", "okapi etcd --config-file f.yaml"},
		{"- a\n", "is not a YAML file"},
		{"max-txn-ops: 1.5\n", `max-txn-ops in the configuration file: "1.5": want a whole number`},
	} {
		_, err := Load(inputs(nil, []string{"OKAPI_CONFIG_FILE=f.yaml"}, c.file))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: error %v, want one line with %q", c.file, err, c.want)
		}
	}
}

func TestKeyWithNothingBehindIt(t *testing.T) {
	cfg, err := Load(inputs(nil, []string{"OKAPI_CONFIG_FILE=f.yaml"}, "name: \nmax-txn-ops: null\ntree-history: 1m\n"))
	if err != nil || cfg.Name != "default" || cfg.MaxTxnOps != 128 || cfg.TreeHistory != time.Minute {
		t.Errorf("%v, settings\n%s", err, cfg.String())
	}
}

// TestSettingsCanBeReadBack: a file with the printed values gives the same configuration.
func TestSettingsCanBeReadBack(t *testing.T) {
	c := Default()
	flags := []string{}
	for _, s := range c.Settings() {
		flags = append(flags, s.Flag+"="+s.Value)
	}
	got, err := Load(inputs(flags, nil, ""))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(c, got, cmpopts.IgnoreUnexported(Config{}), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("read back (-default +got):\n%s", diff)
	}
}

// TestAutoCompaction: a number without a unit is in hours, or is a number of revisions.
func TestAutoCompaction(t *testing.T) {
	for _, c := range []struct {
		mode, retention string
		period          time.Duration
		revisions       int64
	}{
		{CompactPeriodic, "0", 0, 0}, {CompactPeriodic, "8", 8 * time.Hour, 0}, {CompactPeriodic, "90m", 90 * time.Minute, 0},
		{CompactRevision, "0", 0, 0}, {CompactRevision, "1000", 0, 1000}, {CompactRevision, "5000000000", 0, 5_000_000_000},
	} {
		cfg := Config{AutoCompactionMode: c.mode, AutoCompactionRetention: c.retention}
		if period, revisions, err := cfg.AutoCompaction(); period != c.period || revisions != c.revisions || err != nil {
			t.Errorf("%s %s: %v, %d (%v), want %v, %d", c.mode, c.retention, period, revisions, err, c.period, c.revisions)
		}
	}
}

// A secret is not shown.
func TestSecretsAreHidden(t *testing.T) {
	c, err := Load(inputs([]string{"zookeeper-super-digest=" + digest}, nil, ""))
	if err != nil {
		t.Fatal(err)
	}
	if printed := c.String(); strings.Contains(printed, digest) || !strings.Contains(printed, "zookeeper-super-digest=(hidden) (flag)\n") {
		t.Errorf("printed back:\n%s", printed)
	}
}

// TestEveryFieldHasASetting: every exported field has exactly one setting.
func TestEveryFieldHasASetting(t *testing.T) {
	var c Config
	bound := map[any]string{}
	for _, r := range c.rows() {
		to := reflect.ValueOf(r.value).FieldByName("to").Pointer()
		if other, taken := bound[to]; taken {
			t.Errorf("%s and %s are bound to one field", other, r.flag)
		}
		bound[to] = r.flag
	}
	for _, v := range []reflect.Value{reflect.ValueOf(&c).Elem(), reflect.ValueOf(&c.AdminServer).Elem(), reflect.ValueOf(&c.Follow).Elem()} {
		for i := range v.NumField() {
			field := v.Type().Field(i)
			if !field.IsExported() || field.Type.Kind() == reflect.Struct {
				continue
			}
			if _, ok := bound[v.Field(i).Addr().Pointer()]; !ok {
				t.Errorf("field %s has no setting", field.Name)
			}
			delete(bound, v.Field(i).Addr().Pointer())
		}
	}
	for _, flag := range bound {
		t.Errorf("setting %s is bound to no field", flag)
	}
}

// TestDocument keeps docs/operating/config.md equal to the table of settings. "go generate" runs it to write the page.
func TestDocument(t *testing.T) {
	goldenfile.Compare(t, filepath.Join("..", "..", "docs", "operating", "config.md"), document(), "The page is made from the table of settings.")
}

const documentHead = `# Configuration

<!-- Made from the table of settings in internal/config by "go generate ./internal/config". -->

Every setting of ` + "`okapi serve`" + ` has a flag, an environment variable, and a key in a YAML file, which is the
name of the flag without dashes in front. A flag overrides the environment, and the environment overrides
the file. okapi checks the settings before it starts, and reports their problems together. For most numbers that are
out of range, it logs a warning and uses the nearest allowed value or the default.

An empty environment variable counts as unset, with three exceptions. An empty OKAPI_LISTEN_CLIENT_URLS or
OKAPI_LISTEN_ZOOKEEPER closes that port, unless no client port would remain. An empty OKAPI_TREE_PREFIX sets an empty prefix.
The server log warns about each of the three.

An unknown key in the file is an error. An environment variable that looks like a misspelled setting causes a warning.
If an unknown OKAPI_ variable seems to limit access, such as OKAPI_CLIENT_CERT_AUHT=true, the member does not start.

Lists are separated by commas; in the file they may be YAML lists. Numbers of bytes may have a unit: KiB, MiB
or GiB, or KB, MB or GB for powers of ten. Durations have the units ms, s, m, h, d (24 hours) and w, as in 7d or 1h30m.

A path may begin with ~/ for $HOME, except in a zoo.cfg. If $HOME is not set, okapi refuses ~/ in data-dir and backup-to, unless the files are already in a directory named ~.
Text in a YAML file stays as typed: 007, 1.50 and yes need no quotes.
Text needs quotes if it is null, begins with one of YAML's signs such as #, ! or &, or has a # after a blank.

Some 0.1.0 builds read 007 as 7, and ~ as the name of a directory. If you have started a cluster with such a value:

| setting | what applies |
|---|---|
| a path | the earlier reading, if that path exists. A data-dir or backup-to with ~ is refused if the home directory has files there too |
| name | the earlier reading, if initial-cluster has only that. Otherwise the member gets the name as typed |
| initial-cluster-token | the text as typed. Members with data start as before, and the log names the earlier value |
| root-password | the password that the cluster has stored, such as 7, until you change it |

` + "```yaml" + `
# okapi serve --config-file okapi.yaml
name: n1
data-dir: /var/lib/okapi
listen-client-urls: [http://127.0.0.1:2379]
listen-zookeeper: 127.0.0.1:2181
tree-history: 30m
` + "```" + `

## Settings that all members have in common

` + "`--quota-backend-bytes`, `--tree-quota-bytes`, `--tree-history`, `--zookeeper-enforce-quota` and `--zookeeper-skip-acl`" + ` belong to the cluster. To change one, write the new value into the files or flags of all
members, and restart them one at a time, in any order. The value takes effect once all voters that set it agree, and each member logs that.
Until then, a member with another value logs a warning that lists each voter's value. Members that do not set it, learners and observers have no say.

- Raising the quota clears the NOSPACE alarm if the keys then fit. A quota below the current size refuses writes that need space.
- Shortening the history drops older changes from memory at once. A longer history builds up from then on.
- ` + "`--zookeeper-enforce-quota` and `--zookeeper-skip-acl`" + ` differ: a voter that does not set them counts as false. ACLs are checked as soon as one voter does not skip them.
- ` + "`--tree-prefix`" + ` stays what it was when the cluster was bootstrapped.
`

func document() string {
	var out strings.Builder
	out.WriteString(documentHead)
	group := ""
	c := Default()
	for _, s := range c.Settings() {
		if s.Group != group {
			group = s.Group
			fmt.Fprintf(&out, "\n## %s\n\n| flag | environment | type | default | meaning |\n|---|---|---|---|---|\n", group)
		}
		shown := s.DefaultNote
		if shown == "" && s.Default != "" {
			shown = "`" + s.Default + "`"
		}
		fmt.Fprintf(&out, "| `--%s` | `%s` | %s | %s | %s |\n", s.Flag, s.Env, s.Kind, shown, strings.ReplaceAll(s.Doc, "|", `\|`))
	}
	return out.String()
}
