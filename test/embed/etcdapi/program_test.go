package etcdapi

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/okapi-kv/okapi/embed/etcd/embed"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func urls(scheme, host string) []url.URL { return []url.URL{{Scheme: scheme, Host: host}} }

// newConfig returns the settings of a single member on free ports.
func newConfig(t *testing.T) *embed.Config {
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir = "one", filepath.Join(t.TempDir(), "data")
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = urls("http", "127.0.0.1:0"), urls("http", "127.0.0.1:0")
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = urls("http", "127.0.0.1:0"), urls("http", "127.0.0.1:0")
	cfg.InitialCluster, cfg.ClusterState = cfg.InitialClusterFromName(cfg.Name), embed.ClusterStateFlagNew
	cfg.Logger, cfg.LogLevel, cfg.LogOutputs = "zap", "fatal", []string{embed.StdErrLogOutput}
	cfg.UnsafeNoFsync, cfg.SnapshotCount = true, 1000
	return cfg
}

func start(t *testing.T, cfg *embed.Config) *embed.Etcd {
	t.Helper()
	e, err := embed.StartEtcd(cfg)
	must(t, err)
	t.Cleanup(e.Close)
	return e
}

// connect waits until the member is ready, and returns a client.
func connect(t *testing.T, e *embed.Etcd, secure *tls.Config) *clientv3.Client {
	t.Helper()
	select {
	case <-e.Server.ReadyNotify():
	case err := <-e.Err():
		t.Fatal(err)
	case <-time.After(time.Minute):
		t.Fatal("the member is not ready")
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{e.Clients[0].Addr().String()}, TLS: secure, Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func wantValue(t *testing.T, c *clientv3.Client, key, want string) {
	t.Helper()
	got, err := c.Get(t.Context(), key)
	if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != want {
		t.Errorf("%s: got %v, %v, want %q", key, got, err, want)
	}
}

func TestProgramDefaults(t *testing.T) {
	cfg := embed.NewConfig()
	t.Log("package:", reflect.TypeOf(cfg).Elem().PkgPath())
	must(t, cfg.Validate())
	got := fmt.Sprintln(cfg.Name, cfg.InitialCluster, &cfg.ListenClientUrls[0], cfg.IsNewCluster(), cfg.ElectionTicks(),
		cfg.MaxTxnOps, cfg.MaxRequestBytes, cfg.AutoCompactionMode, cfg.LogLevel, cfg.InitialClusterToken, cfg.AuthTokenTTL)
	if want := "default default=http://localhost:2380 http://localhost:2379 true 10 128 1572864 periodic info etcd-cluster 300\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestProgramRestarts(t *testing.T) {
	t.Setenv("ETCD_MAX_TXN_OPS", "not a number")
	t.Setenv("OKAPI_LISTEN_ZOOKEEPER", "not an address")
	cfg := newConfig(t)
	e, err := embed.StartEtcd(cfg) // etcd's Close must not be called twice.
	must(t, err)
	c := connect(t, e, nil)
	put, err := c.Put(t.Context(), "/zk/a", "1") // a plain key, although okapi keeps znodes there by default
	must(t, err)
	id := e.Server.MemberID()
	if uint64(id) != put.Header.MemberId || e.Server.Leader() != id || e.Server.Lead() != uint64(id) || id.String() != fmt.Sprintf("%x", uint64(id)) {
		t.Errorf("got member %v and leader %v, want %x", id, e.Server.Leader(), put.Header.MemberId)
	}
	if e.Config().Dir != cfg.Dir || e.Peers[0].Addr().(*net.TCPAddr).Port == 0 {
		t.Errorf("got folder %s and peer port %v, want %s and a real port", e.Config().Dir, e.Peers[0].Addr(), cfg.Dir)
	}

	c.Close()
	e.Server.Stop()
	<-e.Server.StopNotify()
	e.Close()
	for range e.Err() { // Close closes it.
	}
	wantValue(t, connect(t, start(t, cfg), nil), "/zk/a", "1")
}

func TestProgramLimits(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	cfg.MaxTxnOps, cfg.MaxRequestBytes, cfg.QuotaBackendBytes = 1, 100_000, 1<<20
	cfg.TickMs, cfg.ElectionMs = 200, 2000
	cfg.AutoCompactionMode, cfg.AutoCompactionRetention = embed.CompactorModePeriodic, "1s"
	c, ctx := connect(t, start(t, cfg), nil), t.Context()
	if _, err := c.Txn(ctx).Then(clientv3.OpPut("a", ""), clientv3.OpPut("b", "")).Commit(); !errors.Is(err, rpctypes.ErrTooManyOps) {
		t.Errorf("MaxTxnOps: got %v", err)
	}
	if _, err := c.Put(ctx, "a", strings.Repeat("x", 100_001)); !errors.Is(err, rpctypes.ErrRequestTooLarge) {
		t.Errorf("MaxRequestBytes: got %v", err)
	}
	if lease, err := c.Grant(ctx, 1); err != nil || lease.TTL != 3 {
		t.Errorf("ElectionMs: got %v, %v, want the shortest TTL to be 3 s", lease, err)
	}
	for _, step := range []struct {
		setting string
		want    error
		try     func(i int) error
	}{
		{"AutoCompactionRetention", rpctypes.ErrCompacted, func(int) error {
			_, err := c.Put(ctx, "a", "")
			must(t, err)
			_, err = c.Get(ctx, "a", clientv3.WithRev(1))
			return err
		}},
		{"QuotaBackendBytes", rpctypes.ErrNoSpace, func(i int) error {
			_, err := c.Put(ctx, fmt.Sprint(i), strings.Repeat("x", 90_000))
			return err
		}},
	} {
		var err error
		for i := 0; err == nil && i < 1000; i++ {
			err = step.try(i)
			time.Sleep(20 * time.Millisecond)
		}
		if !errors.Is(err, step.want) {
			t.Errorf("%s: got %v, want %v", step.setting, err, step.want)
		}
	}
}

func TestProgramCannotStart(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer busy.Close()
	for name, spoil := range map[string]func(*embed.Config){
		"port in use":    func(cfg *embed.Config) { cfg.ListenClientUrls = urls("http", busy.Addr().String()) },
		"short election": func(cfg *embed.Config) { cfg.ElectionMs = cfg.TickMs },
		"other name":     func(cfg *embed.Config) { cfg.Name = "two" },
		"unknown state":  func(cfg *embed.Config) { cfg.ClusterState = "old" },
	} {
		cfg := newConfig(t)
		spoil(cfg)
		if e, err := embed.StartEtcd(cfg); err == nil {
			e.Close()
			t.Errorf("%s: got no error", name)
		}
	}
}

func TestProgramLogs(t *testing.T) {
	t.Parallel()
	core, lines := observer.New(zap.InfoLevel)
	cfg := newConfig(t)
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.New(core))
	e := start(t, cfg)
	c := connect(t, e, nil)
	_, err := c.Put(t.Context(), "a", "")
	must(t, err)
	if lines.FilterMessage("ready to serve client requests").Len() == 0 {
		t.Errorf("the log does not say that the member is ready: %v", lines.All())
	}
}

// StartEtcd must not wait for the other members, because one goroutine starts them all.
func TestProgramCluster(t *testing.T) {
	t.Parallel()
	var configs []*embed.Config
	var list []string
	for i := range 3 {
		// Other tests use 127.0.0.1, so they cannot take this port before the member does.
		free, err := net.Listen("tcp", fmt.Sprintf("127.0.0.%d:0", 71+i))
		if err != nil {
			free, err = net.Listen("tcp", "127.0.0.1:0")
		}
		must(t, err)
		cfg := newConfig(t)
		cfg.Name = fmt.Sprint("m", i)
		cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = urls("http", free.Addr().String()), urls("http", free.Addr().String())
		must(t, free.Close())
		configs, list = append(configs, cfg), append(list, cfg.InitialClusterFromName(cfg.Name))
	}
	var members []*embed.Etcd
	for _, cfg := range configs {
		cfg.InitialCluster = strings.Join(list, ",")
		members = append(members, start(t, cfg))
	}
	first, _, last := connect(t, members[0], nil), connect(t, members[1], nil), connect(t, members[2], nil)
	_, err := first.Put(t.Context(), "a", "1")
	must(t, err)
	wantValue(t, last, "a", "1")
}

func TestProgramTLS(t *testing.T) {
	t.Parallel()
	certFile, keyFile := selfSigned(t)
	cfg := newConfig(t)
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = urls("https", "127.0.0.1:0"), urls("https", "127.0.0.1:0")
	cfg.ClientTLSInfo.CertFile, cfg.ClientTLSInfo.KeyFile = certFile, keyFile
	cfg.ClientTLSInfo.TrustedCAFile, cfg.ClientTLSInfo.ClientCertAuth = certFile, true
	e := start(t, cfg)

	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	must(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(cert.Leaf)
	_, err = connect(t, e, &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{cert}}).Put(t.Context(), "a", "1")
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if _, err := connect(t, e, &tls.Config{RootCAs: roots}).Put(ctx, "a", "2"); err == nil {
		t.Error("a client without a certificate has written")
	}
}

// selfSigned writes a certificate for 127.0.0.1 that is its own authority, and its key.
func selfSigned(t *testing.T) (certFile, keyFile string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().AddDate(1, 0, 0), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true,
	}
	template.Subject.CommonName = "test"
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	certFile, keyFile = filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	must(t, os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600))
	must(t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600))
	return certFile, keyFile
}
