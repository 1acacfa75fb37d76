package server

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/internal/zk"
	"github.com/okapi-kv/okapi/internal/zk/zkadmin"
)

// adminCommand sends a command to the AdminServer, as the superuser.
func adminCommand(t *testing.T, method, url string, body io.Reader) (status int, text string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, body)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "digest super:secret")
	answer, err := httpClient(t).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	b, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(b)
}

// TestExpiries: each session of a ZooKeeper client ends when its timeout is over. Leases of etcd clients are not shown.
func TestExpiries(t *testing.T) {
	t.Parallel()
	m := running(t)
	const timeout = 600_000
	for _, c := range []command.Command{&command.LeaseGrant{ID: 4, TTL: 600}, &command.OpenSession{ID: 5, Timeout: timeout}} {
		if r, err := m.replica.Propose(t.Context(), command.Caller{}, c); err != nil || r.Code != state.OK {
			t.Fatal(r.Code, err)
		}
	}
	before := time.Now().UnixMilli()
	ends, err := commandMember{m: m}.Expiries(t.Context())
	if after := time.Now().UnixMilli(); err != nil || len(ends) != 1 || ends[5] <= before || ends[5] > after+timeout {
		t.Errorf("%v, %v; want session 5 to end between %d and %d", ends, err, before, after+timeout)
	}
}

// TestEnsemble: the AdminServer shows each member with its addresses, and its own port for clients if none is
// published.
func TestEnsemble(t *testing.T) {
	cfg := load(t, "data-dir=/data", "name=n1", "listen-zookeeper=127.0.0.1:7", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4,n3=http://127.0.0.1:5", "initial-observers=n3")
	m := assembled(t, cfg, func(ids []uint64) []command.Command {
		return []command.Command{&command.PublishMember{ID: ids[1], Name: "n2", ZooKeeper: "b:1"}}
	})
	options := m.zooKeeper(nil)
	options.Listeners = []net.Listener{m.Ports.Peer} // It is not used.
	got := commandMember{zk.New(options), m}.Ensemble()
	for i := range got.Servers {
		if one := &got.Servers[i]; one.Since.IsZero() != (one.Number == 1) {
			t.Errorf("server %d has no link since %v", one.Number, one.Since)
		}
		got.Servers[i].Since = time.Time{}
	}
	slices.SortFunc(got.Servers, func(a, b zkadmin.Peer) int { return int(a.Number) - int(b.Number) })
	want := zkadmin.Ensemble{Self: 1, Zxid: got.Zxid, Servers: []zkadmin.Peer{
		{Number: 1, Votes: true, Addresses: []string{"127.0.0.1:3"}, Client: "127.0.0.1:7"}, {Number: 2, Votes: true, Addresses: []string{"127.0.0.1:4"}, Client: "b:1"}, {Number: 3, Addresses: []string{"127.0.0.1:5"}},
	}}
	if diff := cmp.Diff(want, got); diff != "" || got.Zxid == 0 {
		t.Errorf("at zxid %x (-want +got):\n%s", got.Zxid, diff)
	}
}

// TestNewestIn: only whole snapshots count, and the newest of them.
func TestNewestIn(t *testing.T) {
	dir := t.TempDir()
	if got := newestIn(dir, ".snap"); !got.IsZero() {
		t.Errorf("an empty folder has a file of %v", got)
	}
	for name, seconds := range map[string]int64{"a.snap": 100, "b.snap": 300, "c.snap": 200, "d.snap.tmp": 400} {
		if at := time.Unix(seconds, 0); os.Chtimes(writeFile(t, filepath.Join(dir, name), nil), at, at) != nil {
			t.Fatal("the time of a file cannot be set")
		}
	}
	if got := newestIn(dir, ".snap"); got.Unix() != 300 {
		t.Errorf("the newest one is of %v", got)
	}
}

// A snapshot from the AdminServer restores the former znodes. It is refused if a byte is wrong. The audit log has both.
func TestSnapshotAndRestoreByCommand(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		etcd, commands, audit := freeAddress(t), freeAddress(t), filepath.Join(t.TempDir(), "audit.log")
		flags := []string{
			"data-dir=" + t.TempDir(), "listen-client-urls=http://" + etcd, "listen-zookeeper=" + freeAddress(t), "listen-peer-urls=http://" + freeAddress(t), "listen-zookeeper-admin=" + commands,
			"zookeeper-super-digest=super:lK75jTNcA+U9vtVEw5vB51mj/w4=", "zookeeper-admin-rate-interval=0", "audit-log=" + audit,
		}
		runMember(t, etcd, flags, func(*grpc.ClientConn) {
			post(t, etcd, `{"parents":"persistent","items":[{"name":"/app/a","value":"1"},{"name":"/app/b","value":"2"}]}`)
			status, snapshot := adminCommand(t, "GET", "http://"+commands+"/commands/snapshot", nil)
			if status != http.StatusOK || !strings.HasPrefix(snapshot, "ZKSN") {
				t.Fatalf("status %d, %.99q", status, snapshot)
			}
			file := filepath.Join(t.TempDir(), "znodes.snapshot")
			if err := os.WriteFile(file, []byte(snapshot), 0o600); err != nil {
				t.Fatal(err)
			}
			if m, _, err := boot.ReadBackup(config.Backup{Path: file}); err != nil || m.View().Count().Nodes != 7 {
				t.Errorf("as a backup it is not what it should be: %v", err)
			}
			post(t, etcd, `{"parents":"persistent","items":[{"name":"/app/a","value":"9"},{"name":"/app/b","remove":true},{"name":"/new","value":""}]}`)
			damaged := strings.Replace(snapshot, "/app/a", "/app/c", 1)
			if status, text := adminCommand(t, "POST", "http://"+commands+"/commands/restore", strings.NewReader(damaged)); status != http.StatusInternalServerError || !strings.Contains(text, "nothing was changed: ") {
				t.Errorf("damaged: status %d, %s", status, text)
			}
			status, text := adminCommand(t, "POST", "http://"+commands+"/commands/restore", strings.NewReader(snapshot))
			if status != http.StatusOK || !strings.Contains(text, "\"created\" : 1,\n  \"changed\" : 1,\n  \"removed\" : 1,\n  \"left\" : 0") {
				t.Errorf("status %d, %s", status, text)
			}
			if !regexp.MustCompile(`"okapi restore -r / --before \d+ --through \d+ --history-id \w+"`).MatchString(text) {
				t.Errorf("the undo is not limited to the changes of the restore: %s", text)
			}
			for name, want := range map[string]string{"/app/a": `"value":"1"`, "/app/b": `"value":"2"`, "/new": `"code":"no-node"`} {
				if _, text := adminCommand(t, "GET", "http://"+etcd+"/okapi/v1/item?name="+name, nil); !strings.Contains(text, want) {
					t.Errorf("%s is %s, want %s", name, text, want)
				}
			}
		})
		lines, err := os.ReadFile(audit)
		for _, want := range []string{
			"user=super,super\tip=127.0.0.1\toperation=restore\tresult=failure\treason=nothing was changed: ", "user=super,super\tip=127.0.0.1\toperation=set\tznode=/app/a\tresult=success\n",
		} {
			if !strings.Contains(string(lines), want) {
				t.Errorf("the audit log lacks %q (%v):\n%s", want, err, lines)
			}
		}
	})
}

// A member that must stop finishes a restore first, because half of one would be worse than none.
func TestStopDuringRestore(t *testing.T) {
	t.Parallel()
	nodes := effort.Pick[int64](5_000, 20_000) // several steps of a restore
	in := state.NewImport(1)
	for i := range nodes {
		if err := in.Znode(fmt.Sprintf("/n%05d", i), &state.Znode{ACL: []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}}); err != nil {
			t.Fatal(err)
		}
	}
	var snapshot bytes.Buffer
	if _, err := zkfile.Encode(&snapshot, in.Done(-1, 1).View()); err != nil {
		t.Fatal(err)
	}
	etcd, commands := freeAddress(t), freeAddress(t)
	flags := []string{
		"data-dir=" + t.TempDir(), "listen-client-urls=http://" + etcd, "listen-zookeeper=" + freeAddress(t), "listen-peer-urls=http://" + freeAddress(t), "listen-zookeeper-admin=" + commands,
		"zookeeper-super-digest=super:lK75jTNcA+U9vtVEw5vB51mj/w4=",
	}
	count := func(conn *grpc.ClientConn) int64 {
		r, err := pb.NewKVClient(conn).Range(t.Context(), &pb.RangeRequest{Key: []byte("/zk/n"), RangeEnd: []byte("/zk/o"), CountOnly: true})
		if err != nil {
			t.Fatal(err)
		}
		return r.Count
	}
	var asking sync.WaitGroup
	runMember(t, etcd, flags, func(conn *grpc.ClientConn) {
		asking.Go(func() {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+commands+"/commands/restore", &snapshot)
			if err != nil {
				t.Error(err)
				return
			}
			r.Header.Set("Authorization", "digest super:secret")
			answer, err := httpClient(t).Do(r)
			if err != nil { // The member may stop before it answers.
				t.Log(err)
				return
			}
			defer answer.Body.Close()
			body, _ := io.ReadAll(answer.Body)
			t.Logf("%s: %s", answer.Status, body)
		})
		waittest.Until(t, "the restore begins", func() bool { return count(conn) > 0 })
	})
	asking.Wait()
	runMember(t, etcd, flags, func(conn *grpc.ClientConn) {
		if have := count(conn); have != nodes {
			t.Errorf("%d znodes are there after the stop, want %d", have, nodes)
		}
	})
}

// A member starts even if its port for commands or metrics is in use.
func TestBusySparePorts(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	etcd := freeAddress(t)
	flags := []string{"data-dir=" + t.TempDir(), "listen-client-urls=http://" + etcd, "listen-zookeeper=" + freeAddress(t), "listen-peer-urls=http://" + freeAddress(t), "listen-zookeeper-admin=" + busy.Addr().String(), "listen-metrics-urls=http://" + busy.Addr().String()}
	runMember(t, etcd, flags, func(*grpc.ClientConn) {})
}
