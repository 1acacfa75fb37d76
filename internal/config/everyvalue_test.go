package config

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// Values that some settings of a kind accept and others refuse.
var (
	numberProbes   = []string{"0", "1", "3", "4", "9", "20", "21", "25", "99999", "100001", "3000000000", "-1", "1s"}
	byteProbes     = []string{"0", "1", "1KiB", "1MiB", "65MiB", "2GB", "-1", "1.5"}
	durationProbes = []string{"0", "1ns", "1ms", "50ms", "100ms", "999ms", "1s", "-1s", "5"}
	textProbes     = []string{
		"", "x", "x y", "a=b", "*", "none", "0", "-1", "1h", "50ms", "/x", "/x/../y", "//x", "/x/", "h:1", "h:0", "h y:1", "127.0.0.1:1", "127.0.0.1:1,127.0.0.1:1", "http://127.0.0.1:1", "https://127.0.0.1:1",
		"http://127.0.0.1:1/x", "http://127.0.0.1:1?x", "http://127.0.0.1:1#x", "http://u@127.0.0.1:1", "ftp://127.0.0.1:1", "http://h:1", "http://0.0.0.0:1", "http://127.0.0.1", "unix:///x", "TLS1.2", "TLS1.1", "jwt", "jwt,x",
	}
)

// probesOf returns values for a setting.
func probesOf(s *Setting) []string {
	if _, err := strconv.Atoi(s.Default); err == nil && s.Kind != (size{}).kind() && s.Kind != (text{}).kind() {
		return numberProbes
	}
	switch s.Kind {
	case KindToggle:
		return []string{"no", "x"}
	case (size{}).kind():
		return byteProbes
	case (duration{}).kind():
		return durationProbes
	}
	if strings.HasSuffix(s.Flag, "password") || strings.HasSuffix(s.Flag, "-file") || strings.HasSuffix(s.Flag, "-location") {
		return textProbes[:3]
	}
	return textProbes
}

// combinations are settings that need each other, or exclude each other. FILE is a readable file.
var combinations = []string{
	"listen-client-urls=https://127.0.0.1:1", "listen-client-urls=https://127.0.0.1:1 auto-tls=true", "listen-client-urls=https://127.0.0.1:1 cert-file=FILE", "listen-client-urls=https://127.0.0.1:1 cert-file=FILE key-file=FILE",
	"listen-client-urls=https://127.0.0.1:1 cert-file=FILE key-file=none", "listen-client-urls=https://127.0.0.1:1 auto-tls=true client-cert-auth=true",
	"listen-client-urls=https://127.0.0.1:1 auto-tls=true client-crl-file=FILE", "listen-client-urls=https://127.0.0.1:1 auto-tls=true client-crl-file=FILE trusted-ca-file=FILE",
	"listen-client-urls=https://127.0.0.1:1 auto-tls=true client-cert-allowed-cn=a", "listen-client-urls=https://127.0.0.1:1 auto-tls=true client-cert-allowed-hostname=a", "listen-client-urls=https://127.0.0.1:1 auto-tls=true trusted-ca-file=none",
	"listen-client-urls=http://127.0.0.1:1,https://127.0.0.1:1 auto-tls=true", "listen-client-urls=http://127.0.0.1:1 listen-metrics-urls=http://127.0.0.1:1", "listen-metrics-urls=https://127.0.0.1:1", "listen-client-urls= listen-zookeeper=",
	"listen-peer-urls=https://127.0.0.1:1", "listen-peer-urls=https://127.0.0.1:1 peer-auto-tls=true", "listen-peer-urls=https://127.0.0.1:1 peer-cert-file=FILE", "listen-peer-urls=https://127.0.0.1:1 peer-cert-file=FILE peer-key-file=FILE",
	"listen-peer-urls=https://127.0.0.1:1 peer-cert-file=FILE peer-key-file=FILE peer-trusted-ca-file=FILE", "listen-peer-urls=https://127.0.0.1:1 peer-auto-tls=true peer-trusted-ca-file=FILE",
	"listen-peer-urls=https://127.0.0.1:1 peer-auto-tls=true peer-client-cert-file=FILE", "listen-peer-urls=https://127.0.0.1:1 peer-auto-tls=true peer-cert-allowed-cn=a", "listen-peer-urls=https://127.0.0.1:1 peer-auto-tls=true peer-cert-allowed-hostname=a",
	"listen-peer-urls=https://127.0.0.1:1 peer-auto-tls=true peer-crl-file=FILE", "listen-peer-urls=http://127.0.0.1:1,https://127.0.0.1:1 peer-cert-file=FILE peer-key-file=FILE peer-trusted-ca-file=FILE", "peer-auto-tls=true", "peer-cert-file=FILE",
	"listen-zookeeper-secure=127.0.0.1:1", "listen-zookeeper-secure=127.0.0.1:1 cert-file=FILE", "listen-zookeeper-secure=127.0.0.1:1 cert-file=FILE key-file=FILE", "listen-zookeeper-secure=127.0.0.1:1 zookeeper-ssl-keystore-location=FILE",
	"listen-zookeeper-secure=127.0.0.1:1 zookeeper-ssl-keystore-location=FILE zookeeper-ssl-client-auth=none", "listen-zookeeper-secure=127.0.0.1:1 zookeeper-ssl-keystore-location=FILE zookeeper-ssl-truststore-location=FILE",
	"listen-zookeeper-secure=127.0.0.1:1 zookeeper-ssl-keystore-location=none", "listen-zookeeper-secure=127.0.0.1:2181 zookeeper-ssl-keystore-location=FILE zookeeper-ssl-truststore-location=FILE",
	"tls-min-version=TLS1.3 tls-max-version=TLS1.2", "tls-min-version=TLS1.3 cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
	"listen-zookeeper-admin=127.0.0.1:1 zookeeper-admin-tls=only", "listen-zookeeper-admin=127.0.0.1:1 zookeeper-admin-tls=only zookeeper-admin-keystore-location=a", "listen-zookeeper-admin=127.0.0.1:1 zookeeper-admin-tls=on",
	"listen-zookeeper-admin=127.0.0.1:1 zookeeper-admin-client-auth=true", "listen-zookeeper-admin=127.0.0.1:1 zookeeper-admin-client-auth=true trusted-ca-file=a", "listen-zookeeper-admin=127.0.0.1:1 zookeeper-admin-url=commands",
	"listen-zookeeper-admin=127.0.0.1:1 zookeeper-admin-url=/", "listen-zookeeper-admin=127.0.0.1:1 zookeeper-admin-url=/a?b",
	"zookeeper-local-sessions=true", "zookeeper-local-sessions=true zookeeper-local-sessions-upgrading=true", "zookeeper-min-session-timeout=9000 zookeeper-max-session-timeout=8000",
	"zookeeper-jaas-file=FILE", "zookeeper-jaas-file=testdata/jaas.conf zookeeper-super-user=ann,nobody", "zookeeper-enforce-auth-schemes=sasl", "zookeeper-enforce-auth-schemes=sasl zookeeper-jaas-file=testdata/jaas.conf",
	"heartbeat-interval=300", "heartbeat-interval=300 election-timeout=1500", "election-timeout=50001", "grpc-keepalive-timeout=0", "enable-log-rotation=true log-rotation-config-json=x", "auto-compaction-mode=revision auto-compaction-retention=-5",
	"auto-compaction-mode=revision auto-compaction-retention=1h", "auto-compaction-retention=99ms", "auto-compaction-retention=2",
	"initial-cluster=a=http://10.0.0.1:1", "initial-cluster=a=http://10.0.0.1:1 auto-join=true", "initial-cluster=default=http://10.0.0.1:1", "initial-cluster=default=http://127.0.0.1:2380,a=http://127.0.0.1:2380", "initial-cluster=default=http://127.0.0.1:2380,a=http://10.0.0.1:1 initial-observers=a",
	"initial-cluster=default=http://127.0.0.1:2380,a=http://10.0.0.1:1 initial-observers=b", "initial-cluster=default=http://127.0.0.1:2380,=http://10.0.0.1:1", "initial-cluster=default=http://127.0.0.1:2380,=http://10.0.0.1:1 initial-cluster-state=existing",
	"initial-cluster=default=https://127.0.0.1:2380", "initial-advertise-peer-urls=https://10.0.0.1:1", "initial-advertise-peer-urls=http://0.0.0.0:1", "listen-peer-urls=http://0.0.0.0:2380", "listen-client-urls=http://0.0.0.0:2379",
	"discovery-token=t", "discovery-endpoints=h:1", "discovery-token=t discovery-endpoints=h:1", "discovery-token=t discovery-endpoints=ftp://h:1", "discovery-token=t discovery-endpoints=h:1 discovery-srv=x", "discovery-token=t discovery-endpoints=h:1 initial-cluster=default=http://127.0.0.1:2380",
	"discovery-token=t discovery-endpoints=h:1 statefulset=default", "discovery-token=t discovery-endpoints=h:1 listen-peer-urls=http://0.0.0.0:2380", "discovery-token=t discovery-endpoints=h:1 discovery-cert=FILE", "discovery-token=t discovery-endpoints=h:1 discovery-cacert=none",
	"discovery-token=t discovery-endpoints=h:1 discovery-dial-timeout=0 discovery-request-timeout=0", "discovery-srv=x", "statefulset=okapi", "statefulset=okapi name=okapi-0", "statefulset=okapi name=okapi-0 initial-advertise-peer-urls=http://okapi-0.okapi:2380",
	"statefulset=okapi name=okapi-x initial-advertise-peer-urls=http://okapi-x.okapi:2380", "statefulset=okapi name=okapi-0 initial-advertise-peer-urls=http://okapi-0.okapi:2380 initial-cluster=okapi-0=http://okapi-0.okapi:2380",
}

// TestEveryValue gives each setting values of all kinds, and tries settings together that depend on each other.
// testdata/values.txt has the messages and the resulting values.
func TestEveryValue(t *testing.T) {
	var out bytes.Buffer
	standard := Default()
	for _, s := range standard.Settings() {
		var order []string
		values := map[string][]string{}
		for _, probe := range probesOf(&s) {
			said := saidOf(map[string]string{s.Flag: probe})
			if probe != "" {
				said = strings.ReplaceAll(said, strconv.Quote(probe), `"…"`)
			}
			if values[said] == nil {
				order = append(order, said)
			}
			values[said] = append(values[said], strconv.Quote(probe))
		}
		for _, said := range order {
			fmt.Fprintf(&out, "--%s %s: %s\n", s.Flag, strings.Join(values[said], " "), said)
		}
	}
	for _, one := range combinations {
		flags := map[string]string{}
		for setting := range strings.FieldsSeq(one) {
			name, value, _ := strings.Cut(setting, "=")
			flags[name] = strings.ReplaceAll(value, "FILE", "everyvalue_test.go")
		}
		fmt.Fprintf(&out, "%s: %s\n", one, saidOf(flags))
	}
	goldenfile.Compare(t, "testdata/values.txt", out.String(), "Read the new lines: each says whether a value is good, or what is wrong with it.")
}

// saidOf loads settings, and returns the messages and the resulting values.
func saidOf(flags map[string]string) string {
	c, err := Load(Inputs{Flags: flags, ReadFile: os.ReadFile})
	if err != nil {
		return strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	var said []string
	for _, r := range c.rows() {
		if given, is := flags[r.flag]; is && r.value.String() != given {
			said = append(said, "it is "+r.value.String())
		}
	}
	for _, n := range c.notes {
		said = append(said, n.Setting+" "+n.Reason)
	}
	if err := c.FoundingProblems(); err != nil {
		said = append(said, "at the first start: "+strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	if said == nil {
		return "good"
	}
	slices.Sort(said)
	return strings.Join(said, "; ")
}
