package server

import (
	"bytes"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/server/upkeep"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// samples has valid values for settings for which sample finds none.
var samples = map[string]string{
	"auto-compaction-mode": "revision", "zookeeper-ssl-client-auth": "want", "zookeeper-digest-algorithm": "SHA-256", "zookeeper-super-digest": "super:D/InIHSb7yEEbrWz8b9l71RjZJU=",
	"zookeeper-enforce-auth-schemes": "digest,x509", "zookeeper-4lw-whitelist": "ruok,mntr", "cors": "http://a.example", "host-whitelist": "a.example",
	"tree-prefix": "/tree", "heartbeat-interval": "77", "election-timeout": "7000", "bcrypt-cost": "7", "initial-cluster-state": "existing",
	"tls-min-version": "TLS1.3", "tls-max-version": "TLS1.3", "cipher-suites": "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "grpc-keepalive-interval": "0",
	"trusted-proxies": "10.0.0.5", "listen-peer-urls": "http://127.0.0.1:1,https://127.0.0.1:1", "initial-advertise-peer-urls": "http://127.0.0.1:2",
	"zookeeper-max-client-cnxns": "0", "zookeeper-admin-url": "/path", "zookeeper-admin-tls": "either", "zookeeper-x509-super-user": "CN=ann",
}

// sample returns a value of a setting that is not the default.
func sample(s *config.Setting) string {
	if text, known := samples[s.Flag]; known {
		return text
	}
	switch s.Kind {
	case config.KindToggle:
		return map[string]string{"true": "false", "false": "true"}[s.Default]
	case "duration":
		return "7s"
	case "bytes":
		return "7MiB"
	}
	if strings.Trim(s.Default, "0123456789") == "" && s.Default != "" {
		return "7777"
	}
	return "ann"
}

// TestSettingsArrive gives each setting another value, and compares the options of the replica, the protocol servers
// and a new cluster. testdata/settings.txt has the expected changes. A setting without a change there has its effect
// elsewhere, or is refused alone.
func TestSettingsArrive(t *testing.T) {
	t.Parallel()
	base := []string{"data-dir=" + t.TempDir(), "listen-zookeeper=" + freeAddress(t), "listen-client-urls=http://" + freeAddress(t), "listen-peer-urls=http://" + freeAddress(t)}
	cfg := load(t, base...)
	m := built(t, cfg, listen.Network{})
	standard := optionsOf(m)
	var out bytes.Buffer
	for _, s := range cfg.Settings() {
		given := map[string]string{s.Flag: sample(&s)}
		for _, f := range base {
			if name, value, _ := strings.Cut(f, "="); name != s.Flag {
				given[name] = value
			}
		}
		other, err := config.Load(config.Inputs{Flags: given, ReadFile: os.ReadFile})
		if err != nil {
			continue // This setting needs another one.
		}
		m.Config = other
		now := optionsOf(m)
		for _, name := range slices.Sorted(maps.Keys(now)) {
			if now[name] != standard[name] {
				fmt.Fprintf(&out, "--%s=%s: %s is %s\n", s.Flag, given[s.Flag], name, now[name])
			}
		}
	}
	goldenfile.Compare(t, "testdata/settings.txt", out.String(),
		"Read the new lines: a setting must change the options that it is for, and no others.")
}

// optionsOf returns all numbers and texts in the options of a member's parts, by name.
func optionsOf(m *member) map[string]string {
	all := map[string]string{}
	for name, options := range map[string]any{"etcd": m.etcd(nil), "zk": m.zooKeeper(nil), "replica": m.replicaOptions(), "transport": m.transportOptions(), "cluster": upkeep.FoundingSettings(m.Member), "admin": m.adminOptions(), "users": m.authenticatorOptions(m.clusterAdmin()), "zkadmin": m.commandOptions(nil, znodes{}, nil)} {
		addOptions(all, name, reflect.ValueOf(options))
	}
	return all
}

func addOptions(to map[string]string, name string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				addOptions(to, name+"."+v.Type().Field(i).Name, v.Field(i))
			}
		}
	case reflect.Bool, reflect.String, reflect.Int, reflect.Int32, reflect.Int64, reflect.Uint8, reflect.Uint32, reflect.Uint64:
		to[name] = fmt.Sprint(v.Interface())
	case reflect.Slice:
		if kind := v.Type().Elem(); kind.Kind() == reflect.String || kind == reflect.TypeFor[netip.Prefix]() {
			to[name] = fmt.Sprint(v.Interface())
		}
	}
}
