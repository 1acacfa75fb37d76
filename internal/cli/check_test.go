package cli

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
)

// TestCheck: each command that starts a server can also check it, with the same flags, files and variables. Then it
// starts none.
func TestCheck(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("zoo.cfg", []byte("dataDir=/data\nclientPort=1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("OKAPI_MAX_LEASES", "7")
	for _, c := range []struct{ line, dataDir string }{
		{"serve --check --data-dir a", "a"},
		{"serve --data-dir a --check", "a"},
		{"zookeeper zoo.cfg --check", "/data/okapi"},
		{"etcd --check --data-dir a", "a"},
		{"etcd --data-dir a --check", "a"},
		{"doctor -- serve --data-dir=a", "a"},
		{"doctor -- /usr/bin/okapi serve --data-dir a", "a"},
		{"doctor -- /usr/bin/etcd --data-dir a", "a"},
		{"doctor -- zookeeper zoo.cfg", "/data/okapi"},
	} {
		for severity, want := range map[string]int{"": 0, api.Note: 0, api.Warning: 7, api.Critical: 1} {
			var out, errs bytes.Buffer
			looked := ""
			status := Main(strings.Fields(c.line), &out, &errs, Program{Check: func(cfg config.Config) (found []api.Finding, well []string) {
				if looked = cfg.DataDir; cfg.MaxLeases != 7 {
					t.Errorf("%s: the environment does not count", c.line)
				}
				if severity != "" {
					found = append(found, api.Finding{Severity: severity, What: "the port is taken", Do: "free it"})
				}
				return found, []string{"The disk has room."}
			}})
			if status != want || looked != c.dataDir || errs.Len() > 0 || !strings.Contains(out.String(), "ok        The disk has room.\n") || strings.Contains(out.String(), "the port is taken\n          free it\n") != (severity != "") {
				t.Errorf("%s with %q: status %d, looked at %q, prints\n%s%s", c.line, severity, status, looked, &out, &errs)
			}
		}
	}
	if status, _, errs := call(never, "doctor", "--", "ls"); status != 1 || !strings.Contains(errs, "okapi doctor -- serve --name n1") {
		t.Errorf("a command that starts no server: status %d, %s", status, errs)
	}
}

// TestCheckBesideOldData: the data of a ZooKeeper that must be imported first are a finding. All other checks are made
// too.
func TestCheckBesideOldData(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.MkdirAll("data/version-2/snapshot.0", 0o700), os.WriteFile("zoo.cfg", []byte("dataDir=data\nclientPort=1\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"zookeeper zoo.cfg --check", "doctor -- zookeeper zoo.cfg", "doctor -- container zkServer.sh start-foreground zoo.cfg"} {
		var out, errs bytes.Buffer
		status := Main(strings.Fields(line), &out, &errs, Program{Check: func(cfg config.Config) ([]api.Finding, []string) {
			return []api.Finding{{Severity: api.Warning, What: cfg.ListenZooKeeper[0] + " is taken"}}, []string{"The disk has room."}
		}})
		for _, want := range []string{"The server would not start: data has data of ZooKeeper (version-2)", ":1 is taken", "The disk has room."} {
			if status != 1 || errs.Len() > 0 || !strings.Contains(out.String(), want) {
				t.Errorf("%s: status %d, want %q, prints\n%s%s", line, status, want, &out, &errs)
			}
		}
	}
	if status, _, errs := call(never, "zookeeper", "zoo.cfg"); status != 1 || !strings.Contains(errs, "has data of ZooKeeper") {
		t.Errorf("a start: status %d, %s", status, errs)
	}
}
