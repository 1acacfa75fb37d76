package conformance

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/okapi-kv/okapi/test/harness"
)

// use is what somebody does with a command of okapi.
type use struct {
	command string // as the documentation has it
	// lines are the arguments of okapi, one call each. ITEMS is where the items are, and FOLDER a folder with files.
	lines []string
	// wants is a part of what the last line prints. Where the command cannot work, zooKeeper or etcd is a part of the
	// reason that it gives.
	wants, zooKeeper, etcd string
}

// Parts of what commands say that cannot work at a server.
const (
	follow     = "see okapi follow --help"
	okapiAlone = "only an okapi server can do this"
	noUsers    = "not with a ZooKeeper"
)

// uses are done in this order. Each finds what those before it have made.
var uses = []use{
	{command: "get", lines: []string{"put ITEMS/config/web port:8080", "get ITEMS/config/web"}, wants: "port:8080"},
	{command: "put", lines: []string{"put ITEMS/config/web port:8081", "get ITEMS/config/web"}, wants: "port:8081"},
	{command: "create", lines: []string{"create ITEMS/config/db host:db1", "get ITEMS/config/db"}, wants: "host:db1"},
	{command: "edit", lines: []string{"edit ITEMS/config/db", "get ITEMS/config/db"}, wants: "host:db2"},
	{command: "import", lines: []string{"import FOLDER --to ITEMS/files --yes", "get ITEMS/files/motd"}, wants: "welcome"},
	{command: "export", lines: []string{"export ITEMS/files -r"}, wants: "welcome"},
	{command: "cp", lines: []string{"cp -r ITEMS/config ITEMS/copy", "get ITEMS/copy/db"}, wants: "host:db2"},
	{command: "mv", lines: []string{"mv ITEMS/copy ITEMS/moved --yes", "get ITEMS/moved/db"}, wants: "host:db2"},
	{command: "rm", lines: []string{"rm -r ITEMS/moved --yes", "ls ITEMS"}, wants: "files"},
	{command: "ls", lines: []string{"ls -l ITEMS/config"}, wants: "web"},
	{command: "tree", lines: []string{"tree ITEMS -L 2"}, wants: "web"},
	{command: "stat", lines: []string{"stat ITEMS/config/web"}, wants: "9"},
	{command: "find", lines: []string{"find ITEMS --name w*"}, wants: "config/web"},
	{command: "grep", lines: []string{"grep port:[0-9]+ ITEMS"}, wants: "config/web"},
	{command: "du", lines: []string{"du ITEMS"}, wants: "config"},
	{command: "watch", lines: []string{"watch ITEMS/config/web --timeout 5s"}, wants: "port:"},
	{command: "locks", lines: []string{"locks ITEMS"}, wants: "holds"},
	{command: "services", lines: []string{"services ITEMS", "services"}, wants: "10.0.0.5:80"},
	{command: "status", lines: []string{"status"}, wants: "leader"},
	{command: "doctor", lines: []string{"doctor"}, wants: "ok"},
	{command: "top", lines: []string{"top -n 1"}, wants: "REQUEST"},
	{command: "console", lines: []string{"console --no-browser --timeout 5s"}, wants: "/console/#key="},
	{command: "member list", lines: []string{"member list"}, wants: "127.0.0.1"},
	{command: "diff FROM TO", lines: []string{"diff ITEMS/config ITEMS/files --names"}, wants: "motd"},
	{command: "log", lines: []string{"log ITEMS/config/web"}, wants: "config/web", zooKeeper: follow},
	{command: "get --rev", lines: []string{"get ITEMS/config/web --rev 6"}, wants: "port:808", zooKeeper: follow},
	{command: "diff --from REVISION", lines: []string{"diff ITEMS/config/db --from 20"}, zooKeeper: follow},
	{command: "restore --rev", lines: []string{"rm ITEMS/config/web --yes", "restore ITEMS/config/web --rev 6 --yes", "get ITEMS/config/web"}, wants: "port:808", zooKeeper: follow},
	{command: "get --at", lines: []string{"get ITEMS/config/db --at 1s"}, wants: "host:db2", zooKeeper: follow, etcd: follow},
	{command: "diff --from TIME", lines: []string{"diff ITEMS/config/db --from 1s"}, zooKeeper: follow, etcd: follow},
	{command: "restore --at", lines: []string{"restore ITEMS/config/db --at 1s --yes"}, wants: "nothing", zooKeeper: follow, etcd: follow},
	{command: "sessions", lines: []string{"sessions"}, wants: "SESSION", etcd: "no sessions"},
	{command: "leases", lines: []string{"leases"}, wants: "LEASE", zooKeeper: "no leases"},
	{command: "user", lines: []string{"user list"}, zooKeeper: noUsers},
	{command: "role", lines: []string{"role list"}, zooKeeper: noUsers},
	{command: "alarm", lines: []string{"alarm list"}, zooKeeper: noUsers},
	{command: "compact", lines: []string{"compact 2 --yes"}, zooKeeper: noUsers},
	{command: "defrag", lines: []string{"defrag"}, wants: "BEFORE", zooKeeper: noUsers},
	{command: "snapshot save", lines: []string{"snapshot save FOLDER/backup"}, wants: "saved", zooKeeper: "copy the dataDir"},
	{command: "lock", lines: []string{"lock ITEMS/job -- echo done"}, wants: "done", zooKeeper: okapiAlone, etcd: okapiAlone},
	{command: "elect", lines: []string{"elect ITEMS/leader -- echo done"}, wants: "done", zooKeeper: okapiAlone, etcd: okapiAlone},
	{command: "events", lines: []string{"events"}, wants: "EVENT", zooKeeper: "records no events", etcd: "records no events"},
	{command: "forget", lines: []string{"forget ITEMS/config/web --dry-run"}, wants: "would forget", zooKeeper: okapiAlone, etcd: okapiAlone},
	{command: "rights", lines: []string{"rights ITEMS/config/web"}, wants: "ALLOWED", zooKeeper: okapiAlone, etcd: okapiAlone},
}

// TestAnyServer tries okapi's commands at an okapi, at real ZooKeepers and at a real etcd. docs/tool.md says what works
// where.
func TestAnyServer(t *testing.T) {
	harness.RequireClients(t, tools)
	t.Setenv("EDITOR", "sed -i s/db1/db2/")
	t.Run("servers", func(t *testing.T) {
		for name, jars := range map[string]string{"ZooKeeper": harness.RequireJars(t), "ZooKeeper 3.8": harness.DebianJar} {
			t.Run(name, func(t *testing.T) {
				if _, err := os.Stat(jars); err != nil {
					t.Skipf("skipped: there is no ZooKeeper of this version (apt-get install zookeeper): %v", err)
				}
				t.Parallel()
				m := harness.NewZooKeeper(t, jars)
				m.Start()
				m.WaitReady()
				tryUses(t, anyServer{m.ZooKeeper, "/app", znodeClient(t, m)}, func(u *use) string { return u.zooKeeper })
			})
		}
		eachServer(t, func(t *testing.T, m *harness.Member) {
			t.Parallel()
			tryUses(t, anyServer{m.Client, "key:app", keyClient(t, m)}, func(u *use) string {
				if m.ZooKeeper != "" {
					return "" // It is okapi.
				}
				return u.etcd
			})
		})
		t.Run("okapi with znodes", func(t *testing.T) {
			t.Parallel()
			m := startOkapi(t)
			tryUses(t, anyServer{m.Client, "/app", znodeClient(t, m)}, func(*use) string { return "" })
		})
	})
	page, err := os.ReadFile("../../docs/tool.md")
	if err != nil {
		t.Fatal(err)
	}
	if table := usesTable(); !strings.Contains(string(page), table) {
		t.Errorf("docs/tool.md does not have this table:\n%s", table)
	}
}

// anyServer is a server at which okapi's commands are tried.
type anyServer struct {
	endpoint string
	items    string                      // a znode, or the beginning of keys
	write    func(context.Context) error // writes config/web below items, as a client of the server
}

// znodeClient has a lock and a service until the test ends. It returns a function that writes a znode.
func znodeClient(t *testing.T, m *harness.Member) (write func(context.Context) error) {
	t.Helper()
	c, _, _ := zk.Connect([]string{m.ZooKeeper}, 10*time.Second, zk.WithLogger(quiet{}))
	t.Cleanup(c.Close)
	if err := zk.NewLock(c, "/app/lock", zk.WorldACL(zk.PermAll)).Lock(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Create("/app/10.0.0.5:80", []byte("10.0.0.5:80"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
	return func(context.Context) error {
		_, err := c.Set("/app/config/web", []byte("port:8081"), -1)
		return err
	}
}

// keyClient has a lock and a service until the test ends. It returns a function that writes a key.
func keyClient(t *testing.T, m *harness.Member) (write func(context.Context) error) {
	t.Helper()
	c := etcdAt(t, "http://"+m.Client)
	session, err := concurrency.NewSession(c)
	if err == nil {
		err = concurrency.NewMutex(session, "app/lock").Lock(t.Context())
	}
	if err == nil {
		_, err = c.Put(t.Context(), "app/10.0.0.5:80", "10.0.0.5:80", clientv3.WithLease(session.Lease()))
	}
	if err != nil {
		t.Fatal(err)
	}
	return func(ctx context.Context) error {
		_, err := c.Put(ctx, "app/config/web", "port:8081")
		return err
	}
}

// tryUses tries all uses at a server. reason returns a part of the reason why a use cannot work there; "" if it can.
func tryUses(t *testing.T, s anyServer, reason func(*use) string) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "motd"), []byte("welcome"), 0o600); err != nil {
		t.Fatal(err)
	}
	words := strings.NewReplacer("ITEMS", s.items, "FOLDER", folder)
	for i := range uses {
		u, stop := &uses[i], func() {}
		if u.command == "watch" || u.command == "top" {
			stop = writeOften(t, s.write)
		}
		var last harness.Answer
		for _, line := range u.lines {
			args := slices.Insert(strings.Fields(words.Replace(line)), 1, "--endpoints="+s.endpoint)
			if last = tools.RunOkapi(t, args...); last.Failed() {
				break
			}
		}
		stop()
		switch why := reason(u); {
		case why == "" && (!strings.Contains(last.Out, u.wants) || u.wants == "" && last.Failed()):
			t.Errorf("%s does not work: %s", u.command, last)
		case why != "" && (!last.Failed() || !strings.Contains(last.Messages, why)):
			t.Errorf("%s does not say %q: %s", u.command, why, last)
		}
	}
}

// writeOften calls a function again and again until stop is called.
func writeOften(t *testing.T, write func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		for {
			if err := write(ctx); err != nil {
				ended <- err
				return
			}
			select {
			case <-time.After(time.Millisecond):
			case <-ctx.Done():
				ended <- nil
				return
			}
		}
	}()
	return func() {
		cancel()
		if err := <-ended; err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	}
}

// usesTable returns the table of the documentation.
func usesTable() string {
	var table strings.Builder
	table.WriteString("| command | okapi | ZooKeeper | etcd |\n|---|---|---|---|\n")
	rows := map[string][]string{}
	var order []string
	for _, u := range uses {
		row := "yes | " + yesIfNone(u.zooKeeper) + " | " + yesIfNone(u.etcd)
		if rows[row] == nil {
			order = append(order, row)
		}
		rows[row] = append(rows[row], "`"+u.command+"`")
	}
	for _, row := range order {
		fmt.Fprintf(&table, "| %s | %s |\n", strings.Join(rows[row], ", "), row)
	}
	return table.String()
}

func yesIfNone(reason string) string {
	if reason == "" {
		return "yes"
	}
	return "no"
}
