package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// Files of ZooKeeper with settings that depend on each other, one file a line. Semicolons separate the lines of a file,
// and @ is a readable file. All begin with dataDir=/d and clientPort=1, and the server has the number 2.
const zooFilesTogether = `
clientPortAddress=[::1]; maxClientCnxns=-5; minSessionTimeout=-1; maxSessionTimeout=90000; tickTime=1000
jute.maxbuffer=0x100000; maxCnxns=-1; znode.container.checkIntervalMs=010; admin.idleTimeout=5000; admin.rateLimiterIntervalInMS=0
maxCnxns=many; admin.rateLimiterIntervalInMS=7
4lw.commands.whitelist=ruok, mntr,nono
4lw.commands.whitelist=*
admin.serverAddress=10.0.0.1
admin.serverPort=0x1F90
admin.serverPort=9; admin.serverAddress=[::1]
admin.enableServer=False; admin.serverPort=9
admin.commandURL=/zk; admin.snapshot.enabled=TRUE; admin.restore.enabled=no
admin.forceHttps=true
admin.portUnification=true
admin.forceHttps=true; ssl.quorum.keyStore.location=@; ssl.quorum.keyStore.password=key; ssl.quorum.trustStore.location=@; ssl.quorum.trustStore.password=trust; admin.needClientAuth=true
admin.portUnification=true; ssl.quorum.keyStore.location=@; ssl.quorum.keyStore.password=key
admin.forceHttps=true; ssl.quorum.keyStore.location=@; admin.needClientAuth=true
metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider; metricsProvider.httpPort=7070; metricsProvider.httpHost=::1
metricsProvider.className=org.apache.zookeeper.metrics.impl.DefaultMetricsProvider
secureClientPort=2; secureClientPortAddress=10.0.0.1; ssl.keyStore.location=@; ssl.keyStore.password=key; ssl.trustStore.location=@; ssl.trustStore.password=trust; ssl.clientAuth=WANT
secureClientPort=2; ssl.keyStore.location=@; ssl.trustStore.location=@; ssl.keyStore.passwordPath=PASSWORD
secureClientPort=2; ssl.keyStore.location=@; ssl.trustStore.location=@; ssl.protocol=TLSv1.2; ssl.ciphersuites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_DHE_RSA_WITH_AES_128_GCM_SHA256
secureClientPort=2; ssl.keyStore.location=@; ssl.trustStore.location=@; ssl.enabledProtocols=TLSv1.3; ssl.protocol=TLSv1.2; ssl.ciphersuites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
secureClientPort=2; ssl.keyStore.location=@; ssl.trustStore.location=@; ssl.enabledProtocols=TLSv1.1,TLSv1; ssl.clientHostnameVerification=true
secureClientPort=2; ssl.keyStore.location=@; ssl.trustStore.location=@; ssl.enabledProtocols=TLSv1.2,TLSv1.3; ssl.clientHostnameVerification=true; ssl.hostnameVerification=false
secureClientPort=2; ssl.keyStore.location=@; ssl.trustStore.location=@; ssl.ciphersuites=TLS_DHE_RSA_WITH_AES_128_GCM_SHA256
ssl.enabledProtocols=TLSv1.3; ssl.clientHostnameVerification=true; ssl.keyStore.password=unused
client.portUnification=true
client.portUnification=true; secureClientPort=2; ssl.keyStore.location=@; ssl.trustStore.location=@
server.1=a:2888:3888; server.2=10.0.0.2:2888:3889:participant; server.3=c:2888:3888:observer
server.1=a:2888:3888; server.2=b:2888:3888; server.3=c:2888:3888; weight.3=0; weight.1=2; quorumListenOnAllIPs=true
server.1=[::1]:2888:3888|10.0.0.1:2889:3889; server.2=[fe80::2]:2888:3888|10.0.0.2:2889:3889
server.1=a:2888:3888;server.2=b:2888:3888;localSessionsEnabled=true;localSessionsUpgradingEnabled=true
server.2=b:2888:3888; standaloneEnabled=false
server.2=b:2888:3888; standaloneEnabled=true; sslQuorum=true
server.1=a:2888:3888; server.3=b:2888:3888
server.1=a:2888:3888; server.x=b:2888:3888
server.1=a:2888:3888; server.2=b:2888:3888; sslQuorum=true; ssl.quorum.keyStore.location=@; ssl.quorum.keyStore.password=key; ssl.quorum.trustStore.location=@; ssl.quorum.trustStore.password=trust; ssl.quorum.hostnameVerification=false
server.1=a:2888:3888; server.2=b:2888:3888; portUnification=true; ssl.quorum.keyStore.location=@; ssl.quorum.trustStore.location=@; ssl.quorum.clientHostnameVerification=false
server.1=a:2888:3888; server.2=b:2888:3888; portUnification=true
enforce.auth.enabled=true; enforce.auth.schemes=digest x509; superUser=ann; superUser.1=bob
enforce.auth.schemes=sasl
authProvider.1=org.apache.zookeeper.server.auth.EnsembleAuthenticationProvider; ensembleAuthName=one, two
authProvider.1=org.apache.zookeeper.server.auth.EnsembleAuthenticationProvider
authProvider.1=org.apache.zookeeper.server.auth.X509AuthenticationProvider; authProvider.2=com.example.Own
DigestAuthenticationProvider.enabled=false; DigestAuthenticationProvider.superDigest=super:x; DigestAuthenticationProvider.digestAlg=SHA-256
DigestAuthenticationProvider.digestAlg=SHA-256; enforceQuota=true; skipACL=yes
skipACL=true; kerberos.removeHostFromPrincipal=True; kerberos.removeRealmFromPrincipal=true
audit.enable=true
audit.enable=true; auditlog.dir=/logs; auditlog.file=a.log
audit.enable=true; auditlog.file=a.log
audit.enable=false; auditlog.dir=/logs
dataLogDir=/logs; datadir.autocreate=false
readonlymode.enabled=True; allowSaslFailedClients=no; sasl.serverconfig=Section; letAnySaslUserDoX=ann; X509AuthenticationProvider.superUser=CN=root
`

// Command lines of etcd. After a | they have variables, and after a second one a file.
const etcdLinesTogether = `
--listen-client-http-urls http://127.0.0.1:4001
--listen-client-urls http://127.0.0.1:1 --listen-client-http-urls http://127.0.0.1:4001
--debug --log-output stdout
--debug --log-level warn --log-outputs stderr --log-output stdout
--debug=false
--auth-token jwt,sign-method=RS256,ttl=90s
--auth-token jwt,ttl=1500ms
--auth-token simple --auth-token-ttl 0x10 --max-txn-ops 10_000
--enable-v2
--enable-v2=false --name n1
--name n1 --data-dir a --wal-dir b --listen-client-urls= --initial-cluster n1=http://localhost:2380
--experimental-watch-progress-notify-interval 1m --experimental-compact-hash-check-enabled
| ETCD_ENABLE_V2=true ETCD_NAME=n2 ETCD_HEARTBEAT_INTERVAL=200 ETCD_ELECTION_TIMEOUT=2000
--name n1 | ETCD_NAME=n2
--config-file f | ETCD_NAME=n2 | {name: n3, warning-unary-request-duration: 300000000, listen-client-urls: "http://127.0.0.1:1"}
--config-file f | | {listen-peer-urls: "https://127.0.0.1:2380", initial-advertise-peer-urls: "https://127.0.0.1:2380", peer-transport-security: {cert-file: @, key-file: @, trusted-ca-file: @, allowed-cn: [a, b], allowed-hostname: c, client-cert-auth: true}}
--config-file f | | {listen-client-urls: "https://127.0.0.1:2379", client-transport-security: {cert-file: @, key-file: @, trusted-ca-file: @, client-cert-auth: true, allowed-cn: a}}
--config-file f | | {discovery-config: {token: t, endpoints: ["http://h:1"], dial-timeout: 3000000000, secure: {insecure-transport: true, cacert: @}, auth: {username: ann, password: pw}}}
--config-file f | | {listen-client-urls: "http://192.168.12.3:2379,http://localhost:2379", advertise-client-urls: "http://192.168.12.3:2379"}
--config-file f | | {socket-options: {reuse-port: true, reuse-address: true}, snapshot-count: 5, self-signed-cert-validity: 2}
`

// Variables of containers.
const containersTogether = `
ZOO_TLS_CLIENT_ENABLE=yes ZOO_TLS_CLIENT_KEYSTORE_FILE=@ ZOO_TLS_CLIENT_KEYSTORE_PASSWORD=key ZOO_TLS_CLIENT_TRUSTSTORE_FILE=@ ZOO_TLS_CLIENT_TRUSTSTORE_PASSWORD=trust ZOO_TLS_CLIENT_AUTH=want
ZOO_TLS_CLIENT_ENABLE=yes ZOO_TLS_PORT_NUMBER=3333 ZOO_TLS_CLIENT_KEYSTORE_FILE=@ ZOO_TLS_CLIENT_TRUSTSTORE_FILE=@
ZOO_TLS_CLIENT_ENABLE=no ZOO_TLS_CLIENT_KEYSTORE_FILE=@
ZOO_SERVER_ID=2 ZOO_SERVERS=a:2888:3888,b:2888:3888 ZOO_TLS_QUORUM_ENABLE=true ZOO_TLS_QUORUM_KEYSTORE_FILE=@ ZOO_TLS_QUORUM_KEYSTORE_PASSWORD=key ZOO_TLS_QUORUM_TRUSTSTORE_FILE=@ ZOO_TLS_QUORUM_TRUSTSTORE_PASSWORD=trust
ZOO_SERVER_ID=1 ZOO_SERVERS=10.0.0.1:2888:3888,b:2888:3888 ZOO_LISTEN_ALLIPS_ENABLED=yes ZOO_ADMIN_SERVER_PORT_NUMBER=9090
ZOO_ENABLE_PROMETHEUS_METRICS=yes
ZOO_ENABLE_PROMETHEUS_METRICS=yes ZOO_PROMETHEUS_METRICS_PORT_NUMBER=7777
ZOO_MAX_CNXNS=9 ZOO_MAX_SESSION_TIMEOUT=50000 ZOO_DATADIR_AUTOCREATE=false ZOO_DATA_DIR=/no/such/folder
ZOO_CFG_EXTRA=tickTime=1234 ZOO_TICK_TIME=99 ZOO_PORT=5
ZOOKEEPER_SSL_KEYSTORE_LOCATION=@ ZOOKEEPER_SECURE_CLIENT_PORT=2182 ZOOKEEPER_SSL_TRUSTSTORE_LOCATION=@ ZOOKEEPER_SSL_KEYSTORE_PASSWORD=key
ETCD_NAME=n1 ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:9999
OKAPI_LISTEN_CLIENT_URLS=http://0.0.0.0:9 OKAPI_LISTEN_PEER_URLS=http://0.0.0.0:8
`

// TestEveryFile compares with testdata/files.txt what okapi makes of files, flags and variables of other servers, in
// which several settings depend on each other. Single settings are in testdata/settings.txt.
func TestEveryFile(t *testing.T) {
	const file = "testdata/jaas.conf"
	var out strings.Builder
	each := func(name, lines string, load func(line string) (Config, error)) {
		usual := Default()
		plain, err := load("")
		fmt.Fprintf(&out, "%s\n%s", name, madeOf(&plain, &usual, err))
		for line := range strings.SplitSeq(strings.TrimSpace(lines), "\n") {
			cfg, err := load(strings.ReplaceAll(line, "@", file))
			fmt.Fprintf(&out, "%s\n%s", line, madeOf(&cfg, &plain, err))
		}
	}
	each("a plain zoo.cfg", zooFilesTogether, func(line string) (Config, error) {
		text := "dataDir=/d\nclientPort=1\n" + strings.ReplaceAll(line, ";", "\n")
		return loadZooKeeper(map[string]string{"zoo.cfg": text, "/d/myid": "2", "PASSWORD": "open sesame\n"})
	})
	each("a plain etcd", etcdLinesTogether, func(line string) (Config, error) {
		parts := append(strings.SplitN(line, "|", 3), "", "")
		return LoadEtcd(strings.Fields(parts[0]), strings.Fields(parts[1]), func(string) ([]byte, error) { return []byte(parts[2]), nil })
	})
	each("a plain container", containersTogether, func(line string) (Config, error) { return inContainer(t, nil, strings.Fields(line)...) })
	goldenfile.Compare(t, "testdata/files.txt", strings.ReplaceAll(out.String(), file, "@"), "Read the new lines: each says what okapi makes of a file.")
}

// madeOf describes a configuration: the values that differ from usual, with secrets, and all messages.
func madeOf(c, usual *Config, err error) string {
	if err == nil {
		err = c.FoundingProblems()
	}
	if err != nil {
		return "    refused: " + strings.ReplaceAll(err.Error(), "\n", "\n    refused: ") + "\n"
	}
	var out strings.Builder
	before := usual.rows()
	for i, r := range c.rows() {
		value := r.value.String()
		if s, is := r.value.(secret); is {
			value = *s.to
		}
		if value != before[i].value.String() {
			fmt.Fprintf(&out, "    --%s %s\n", r.flag, value)
		}
	}
	for _, number := range slices.Sorted(maps.Keys(c.elections)) {
		fmt.Fprintf(&out, "    server %d elects at port %d, and has clients at %q\n", number, ElectionPort(c, number), ZooKeeperClientAddresses(c)[number])
	}
	for _, n := range c.Notes() {
		fmt.Fprintf(&out, "    %s: %s (warning: %v)\n", n.Setting, n.Reason, n.Warning)
	}
	return out.String()
}
