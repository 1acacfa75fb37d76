package cli

import (
	"context"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
)

// TestConfigFileAsTyped: text stays as typed, unless an earlier release has left data under its own reading.
func TestConfigFileAsTyped(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	for _, c := range []struct{ command, file, existing, want string }{
		{"serve", "root-password: 012345", "", "password 012345\n"},
		{"serve", "root-password: yes", "", "password yes\n"},
		{"serve", "root-password: #abc", "", "does not turn authentication on"},
		{"serve", "initial-cluster-token: 1.50", "", "initial-cluster-token=1.50 "},
		{"serve", "initial-cluster-token: 1.50", "", `write \"1.5\" if an earlier release`},
		{"serve", "zookeeper-admin-tls: off", "", "zookeeper-admin-tls=off "},
		{"serve", "zookeeper-ensemble-names: [007, no]", "", "zookeeper-ensemble-names=007,no "},
		{"serve", "name: &n 007\nconsole-name: *n", "", "console-name=007 "},
		{"serve", "name: 007", "", "\nname=007 "},
		{"serve", "name: 007\ninitial-cluster: 7=http://127.0.0.1:2380", "", "\nname=7 "},
		{"serve", "data-dir: 007", "", "data-dir=007 "},
		{"serve", "data-dir: 007", "7/member", "data-dir=7 "},
		{"serve", "data-dir: 007", "7", "it can mean ./7 or 007"},
		{"serve", "data-dir: ~/d", "", "data-dir=/home/ann/d "},
		{"serve", "data-dir: ~/d", "~/d/member", "data-dir=~/d "},
		{"serve", "audit-log: ~/a", "", "audit-log=/home/ann/a "},
		{"serve", "max-txn-ops: 1_000\nenable-v2: y", "", "max-txn-ops=1000 "},
		{"serve", "max-txn-ops: 0100", "", "0100 is an octal number in YAML, and means 64"},
		{"serve", "auto-compaction-retention: 1e3", "", "auto-compaction-retention=1000 "},
		{"serve", "history: 1w1.5d\nauto-compaction-retention: 7d", "", "\nhistory=204h0m0s "},
		{"etcd", "name: 007", "", "data-dir=007.etcd "},
		{"etcd", "name: 007", "7.etcd/member", "data-dir=7.etcd "},
		{"etcd", "name: 007", "7.etcd", "it can mean ./7.etcd or 007.etcd"},
		{"etcd", "name: 007\ndata-dir: d", "7.etcd", "data-dir=d "},
	} {
		t.Chdir(t.TempDir())
		if err := os.MkdirAll("./"+c.existing, 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, "f.yaml", c.file)
		_, out, errs := call(func(_ context.Context, cfg config.Config, _ *slog.Logger, out io.Writer) error {
			_, err := io.WriteString(out, cfg.String()+"password "+cfg.RootPassword+"\n")
			return err
		}, c.command, "--config-file", "f.yaml")
		if !strings.Contains(out+errs, c.want) {
			t.Errorf("okapi %s with %q beside %q: want %q in the settings or in the log: %s", c.command, c.file, c.existing, c.want, errs)
		}
	}
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
