package bench

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// environment is the network and the disk of a cluster. Both contestants get the same.
type environment struct {
	// mutualTLS is for the peers and the measured clients. The ports without TLS stay open for health checks.
	mutualTLS bool
	roundTrip time.Duration // added between members
	syncDelay time.Duration // added to each sync
}

// tlsFiles are the PEM files of a cluster. The keystore has the members' key and certificate.
type tlsFiles struct{ ca, cert, key, keystore, clientCert, clientKey string }

// The limits leave room for the writes of one measurement, and bound the disk space of a run.
const (
	productionQuota   = "--quota-backend-bytes=8589934592"
	productionHistory = "--history-bytes=1GiB"
	zooKeeperLogLimit = "-Dzookeeper.snapSizeLimitInKb=1048576"
)

func (e environment) besideEtcd(client func() string) func(t *testing.T) [2]*contestant {
	settings := slices.Concat(etcdBest(), patientEtcd(), []string{productionQuota})
	return func(t *testing.T) [2]*contestant {
		own, server := e.startOkapi(t, &contestant{stockClient: client()}), buildEtcd(t)
		members := e.newMembers(t)
		startEtcdMembers(t, server, members, settings...)
		return [2]*contestant{own, {name: "etcd", members: members, stockClient: client(), about: aboutEtcd(t, server, settings)}}
	}
}

func (e environment) besideZooKeeper(client func() string) func(t *testing.T) [2]*contestant {
	settings := append(zooKeeperBest(), patientZooKeeper, "-Xms1g", "-Xmx1g", zooKeeperLogLimit)
	return func(t *testing.T) [2]*contestant {
		own, jars := e.startOkapi(t, &contestant{stockClient: client(), zooKeeper: true}), zooKeeperJars(t)
		members := e.newMembers(t)
		startZooKeeperMembers(t, jars, members, settings...)
		return [2]*contestant{own, {name: "ZooKeeper", zooKeeper: true, members: members, stockClient: client(), about: aboutZooKeeper(t, jars, settings)}}
	}
}

// startOkapi gives the contestant its name and its members.
func (e environment) startOkapi(t *testing.T, who *contestant) *contestant {
	binary := build(t)
	who.name, who.members = "okapi", e.newMembers(t)
	for i, m := range who.members {
		secure := m.etcdTLSFlags()
		if who.zooKeeper && e.mutualTLS {
			secure = []string{"--listen-zookeeper-secure", m.secure, "--zookeeper-ssl-keystore-location", m.tls.keystore, "--zookeeper-ssl-truststore-location", m.tls.ca}
		}
		m.start(binary, slices.Concat([]string{"serve", "--listen-zookeeper", m.zooKeeper}, m.etcdFlags(fmt.Sprintf("n%d", i), initialCluster(who.members)),
			secure, manyConnections, []string{"--log-level", "error", productionQuota, productionHistory})...)
	}
	waitReady(who.members)
	return who
}

// newMembers returns members that are not started yet.
func (e environment) newMembers(t *testing.T) []*member {
	all, _ := newMembers(t, 2*compareMembers) // The second half only supplies more ports.
	members, files := all[:compareMembers], newTLSFiles(t)
	for i, m := range members {
		spare := all[compareMembers+i]
		m.syncDelay = e.syncDelay
		if e.mutualTLS {
			m.tls, m.secure = files, spare.client
		}
		if e.roundTrip > 0 {
			m.proxy = spare.peer
			startDelayProxy(t, m.proxy, m.peer, e.roundTrip)
		}
	}
	return members
}

func newTLSFiles(t *testing.T) *tlsFiles {
	issuer, until := certtest.NewIssuer(t), time.Now().AddDate(1, 0, 0)
	f := &tlsFiles{ca: filepath.Join(issuer.Dir, "ca.pem"), keystore: filepath.Join(issuer.Dir, "keystore.pem")}
	f.cert, f.key = issuer.Issue(t, "member", until)
	f.clientCert, f.clientKey = issuer.Issue(t, "client", until)
	own, err := tls.LoadX509KeyPair(f.cert, f.key)
	must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	must(t, err)
	must(t, os.WriteFile(f.keystore, slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: own.Certificate[0]})), 0o600))
	return f
}

// initialCluster returns the value for --initial-cluster.
func initialCluster(members []*member) string {
	var names []string
	for i, m := range members {
		names = append(names, fmt.Sprintf("n%d=%s", i, m.peerURL()))
	}
	return strings.Join(names, ",")
}

// peerURL returns the URL at which the other members reach this one.
func (m *member) peerURL() string {
	if m.tls != nil {
		return "https://" + cmp.Or(m.proxy, m.peer)
	}
	return "http://" + cmp.Or(m.proxy, m.peer)
}

// peerFlags returns the flags of etcd and okapi for the peer port. With a trusted CA, both require certificates.
func (m *member) peerFlags() []string {
	if m.tls == nil {
		return []string{"--listen-peer-urls", "http://" + m.peer}
	}
	return []string{
		"--listen-peer-urls", "https://" + m.peer,
		"--peer-cert-file", m.tls.cert, "--peer-key-file", m.tls.key, "--peer-trusted-ca-file", m.tls.ca,
	}
}

// etcdTLSFlags returns the flags of etcd and okapi for etcd clients with TLS, if the member has it.
func (m *member) etcdTLSFlags() []string {
	if m.tls == nil {
		return nil
	}
	return []string{
		"--listen-client-urls", "http://" + m.client + ",https://" + m.secure,
		"--cert-file", m.tls.cert, "--key-file", m.tls.key, "--trusted-ca-file", m.tls.ca,
	}
}

// zooKeeperTLSConfig returns the lines of zoo.cfg for TLS, if the member has it. Certificates are required by default.
func (m *member) zooKeeperTLSConfig() string {
	if m.tls == nil {
		return ""
	}
	return fmt.Sprintf(`secureClientPortAddress=127.0.0.1
secureClientPort=%s
serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory
sslQuorum=true
ssl.keyStore.location=%[2]s
ssl.trustStore.location=%[3]s
ssl.quorum.keyStore.location=%[2]s
ssl.quorum.trustStore.location=%[3]s
`, portOf(m.t, m.secure), m.tls.keystore, m.tls.ca)
}
