package config

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

var updateTable = flag.Bool("update-table", false, "write what okapi does into testdata/settings.txt, to be read through")

// TestSettingsOfOthers compares testdata/settings.txt with what okapi does. The file has a row for each flag of etcd
// 3.4 to 3.7, each setting of a ZooKeeper's file, and each property of its JVM, from 3.4 to 3.9. A row has the place
// where the setting is written, a typical value, and what okapi does:
//
//	has it, as --flag value
//	is silent, since it makes no difference
//	warns: REASON
//	refuses: REASON
func TestSettingsOfOthers(t *testing.T) {
	effort.Slow(t)
	const name = "testdata/settings.txt"
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for row := range strings.Lines(string(content)) {
		row = strings.TrimSuffix(row, "\n")
		parts := strings.SplitN(row, " | ", 3)
		if strings.HasPrefix(row, "#") || len(parts) < 2 {
			out.WriteString(row + "\n")
			continue
		}
		got := fate(parts[0], parts[1])
		if len(parts) < 3 || parts[2] != got {
			t.Logf("%s: okapi %s", row, got)
			if !*updateTable {
				t.Errorf("the table says otherwise")
			}
		}
		fmt.Fprintf(&out, "%s | %s | %s\n", parts[0], parts[1], got)
	}
	if *updateTable {
		if err := os.WriteFile(name, []byte(out.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// fate returns what okapi does with one setting.
func fate(where, setting string) string {
	load := func(setting string) (Config, error) {
		switch where {
		case "etcd":
			var args []string
			if setting != "" {
				args = []string{"--" + setting}
			}
			return LoadEtcd(args, nil, os.ReadFile)
		case "zoo.cfg with TLS":
			key, _, _ := strings.Cut(setting, "=")
			return loadZooKeeper(map[string]string{"/d/myid": "1", "zoo.cfg": strings.Replace(`
dataDir=/d
server.1=a:2888:3888
server.2=b:2888:3888
secureClientPort=1
sslQuorum=true
ssl.keyStore.location=testdata/jaas.conf
ssl.trustStore.location=testdata/jaas.conf
ssl.quorum.keyStore.location=testdata/jaas.conf
ssl.quorum.trustStore.location=testdata/jaas.conf
`, "\n"+key+"=testdata/jaas.conf\n", "\n#\n", 1) + setting})
		case "zoo.cfg":
			return loadZooKeeper(map[string]string{"zoo.cfg": "dataDir=/d\nclientPort=1\n" + setting})
		default:
			return loadZooKeeper(map[string]string{"zoo.cfg": "dataDir=/d\nclientPort=1\n"}, "JVMFLAGS=-D"+setting)
		}
	}
	plain, _ := load("")
	cfg, err := load(setting)
	if err == nil {
		err = cfg.FoundingProblems()
	}
	if problems := (Problems{}); errors.As(err, &problems) {
		return "refuses: " + strings.Join(problems, "; ")
	}
	var does []string
	before := plain.Settings()
	for i, s := range cfg.Settings() {
		if s.Value != before[i].Value {
			does = append(does, "has it, as --"+s.Flag+" "+s.Value)
		}
	}
	for _, n := range cfg.Notes() {
		if !slices.ContainsFunc(plain.Notes(), func(other Note) bool { return n == other }) {
			does = append(does, "warns: "+n.Reason)
		}
	}
	if len(does) == 0 {
		return "is silent"
	}
	return strings.Join(does, "; ")
}
