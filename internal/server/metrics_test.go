package server

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// Alarms of unknown types are shown separately, and do not damage the other metrics.
func TestMetricsOfUnknownAlarms(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	flags := []string{"data-dir=" + t.TempDir(), "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t)}
	runMember(t, address, flags, func(conn *grpc.ClientConn) {
		for _, unknown := range []pb.AlarmType{7, 8} {
			if _, err := pb.NewMaintenanceClient(conn).Alarm(t.Context(), &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: unknown}); err != nil {
				t.Fatal(err)
			}
		}
		if text := scrape(t, address); !strings.Contains(text, `alarm_type="7"`) || !strings.Contains(text, `alarm_type="8"`) {
			t.Errorf("the alarms are not in %.300s", text)
		}
	})
}

// scrape returns the metrics of a member.
func scrape(t *testing.T, address string) string {
	t.Helper()
	answer, err := httpClient(t).Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("%s, %v: %.300s", answer.Status, err, text)
	}
	return string(text)
}

// TestCountVoters: learners and silent members are not present voters.
func TestCountVoters(t *testing.T) {
	s := consensus.Status{Members: state.NewMembership([]state.Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4, Role: command.Learner}})}
	s.Following.Members = []consensus.Progress{{ID: 1, Present: true}, {ID: 2, Present: true}, {ID: 3}, {ID: 4, Present: true}}
	if all, present := countVoters(&s); all != 3 || present != 2 {
		t.Errorf("%d of %d voters are present, want 2 of 3", present, all)
	}
}

// The metrics show what clients of both kinds use, and the limits from the flags.
func TestMetricsOfClients(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	flags := []string{
		"data-dir=" + t.TempDir(), "listen-client-urls=http://" + address, "listen-zookeeper=" + freeAddress(t), "listen-peer-urls=http://" + freeAddress(t),
		"max-leases=7", "zookeeper-max-cnxns=8",
	}
	runMember(t, address, flags, func(conn *grpc.ClientConn) {
		if _, err := pb.NewLeaseClient(conn).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 60}); err != nil {
			t.Fatal(err)
		}
		watch, err := pb.NewWatchClient(conn).Watch(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}}); err != nil {
			t.Fatal(err)
		}
		if _, err := watch.Recv(); err != nil {
			t.Fatal(err)
		}
		wanted := []string{
			`okapi_limit_used{flag="max-leases"} 1`, `okapi_limit_max{flag="max-leases"} 7`, `okapi_limit_max{flag="zookeeper-max-cnxns"} 8`,
			`okapi_limit_used{flag="max-client-connections"} 2`, `etcd_debugging_mvcc_watcher_total 1`, `okapi_serves_clients 1`, `okapi_voters 1`, `okapi_voters_present 1`,
		}
		waittest.Eventually(t, "the metrics show the clients", func() string { // A new leader counts the voters at its next tick.
			text := scrape(t, address)
			for _, want := range wanted {
				if !strings.Contains(text, want+"\n") {
					return "no line " + want
				}
			}
			return ""
		})
	})
}

// Each metric of etcd that has something to count here changes when that happens. Metrics without a meaning here are
// left out.
func TestMetricsMove(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	flags := []string{
		"data-dir=" + t.TempDir(), "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t), "warning-apply-duration=0",
	}
	runMember(t, address, flags, func(conn *grpc.ClientConn) {
		ctx := t.Context()
		kv, leases, upkeep := pb.NewKVClient(conn), pb.NewLeaseClient(conn), pb.NewMaintenanceClient(conn)
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: 7, TTL: 60}))
		alive, err := leases.LeaseKeepAlive(ctx)
		must(nil, err)
		must(nil, alive.Send(&pb.LeaseKeepAliveRequest{ID: 7}))
		must(alive.Recv())
		must(leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: 7}))
		watch, err := pb.NewWatchClient(conn).Watch(ctx)
		must(nil, err)
		must(nil, watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}}))
		must(watch.Recv())
		must(kv.Put(ctx, &pb.PutRequest{Key: []byte("k"), Value: []byte("v")}))
		must(watch.Recv())
		must(kv.Range(ctx, &pb.RangeRequest{Key: []byte("k")}))
		must(kv.Range(ctx, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}))
		must(kv.Compact(ctx, &pb.CompactionRequest{Revision: 2}))
		must(upkeep.Defragment(ctx, &pb.DefragmentRequest{}))
		// Then everything that was applied is counted.
		must(pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true}))
		text := scrape(t, address)
		for _, name := range []string{
			"etcd_disk_wal_write_duration_seconds_count", "etcd_disk_wal_fsync_duration_seconds_count", "etcd_disk_backend_commit_duration_seconds_count",
			`etcd_server_apply_duration_seconds_count{op="batch",success="true",version="v3"}`, "etcd_server_slow_apply_total",
			`etcd_network_known_peers{`, "os_fd_used", "os_fd_limit",
			"etcd_debugging_mvcc_db_compaction_last", "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count", "etcd_debugging_auth_revision",
		} {
			if _, rest, _ := strings.Cut(text, "\n"+name); rest == "" || strings.HasPrefix(rest, " 0\n") {
				t.Errorf("%s does not move: %.40q", name, rest)
			}
		}
		for _, want := range []string{
			"etcd_debugging_lease_granted_total 1", "etcd_debugging_lease_renewed_total 1", "etcd_debugging_lease_revoked_total 1", `etcd_debugging_lease_ttl_total_bucket{le="64"} 1`,
			"etcd_debugging_mvcc_watch_stream_total 1", "etcd_debugging_mvcc_events_total 1", "etcd_debugging_mvcc_slow_watcher_total 0", "etcd_debugging_mvcc_total_put_size_in_bytes 2",
			"etcd_debugging_mvcc_db_compaction_keys_total 2", "etcd_disk_backend_defrag_duration_seconds_count 1", "etcd_disk_defrag_inflight 0",
			`etcd_server_range_duration_seconds_count{success="true"} 2`,
		} {
			if !strings.Contains(text, "\n"+want+"\n") {
				t.Errorf("no line %s", want)
			}
		}
	})
}

// watchZooKeeper makes a ZooKeeper client leave a session with an ephemeral znode and watches. Each kind of watch gets
// an event.
func watchZooKeeper(t *testing.T, port, etcd string) (leave func() error) {
	t.Helper()
	conn, err := dial(t, port)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(waittest.Deadline))
	send := func(frame []byte) {
		if _, err := conn.Write(jute.EndFrame(frame, 0)); err != nil {
			t.Fatal(err)
		}
		receive(t, conn)
	}
	begin := func(op jute.OpCode) []byte { return (&jute.RequestHeader{Xid: 1, Op: op}).Append(jute.BeginFrame(nil)) }
	post(t, etcd, `{"parents":"persistent","items":[{"name":"/app/a","value":"1"},{"name":"/app/b","value":"2"}]}`)
	send((&jute.ConnectRequest{TimeoutMS: 30_000}).Append(jute.BeginFrame(nil)))
	send((&jute.CreateRequest{Path: "/mine", ACL: []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}, Flags: 1}).Append(begin(jute.OpCreate)))
	send((&jute.PathWatchRequest{Path: "/app/c", Watch: true}).Append(begin(jute.OpExists)))
	for _, path := range []string{"/app/a", "/app/b", "/mine"} {
		send((&jute.PathWatchRequest{Path: path, Watch: true}).Append(begin(jute.OpGetData)))
	}
	send((&jute.PathWatchRequest{Path: "/app", Watch: true}).Append(begin(jute.OpGetChildren)))
	post(t, etcd, `{"items":[{"name":"/app/a","value":"9"},{"name":"/app/b","remove":true},{"name":"/app/c","value":""}]}`)
	for range 4 {
		receive(t, conn)
	}
	return conn.Close
}

// The metrics that alert rules and dashboards for ZooKeeper read exist under ZooKeeper's names, and change.
func TestMetricsOfZooKeeper(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		address, port, metrics := freeAddress(t), freeAddress(t), freeAddress(t)
		flags := []string{"data-dir=" + t.TempDir(), "listen-client-urls=http://" + address, "listen-zookeeper=" + port, "listen-peer-urls=http://" + freeAddress(t), "listen-metrics-urls=http://" + metrics}
		list, err := os.ReadFile("testdata/zookeeper-metrics.txt")
		if err != nil {
			t.Fatal(err)
		}
		runMember(t, address, flags, func(*grpc.ClientConn) {
			leave := watchZooKeeper(t, port, address)
			defer leave()
			values := map[string]string{} // of the first series of each name
			for line := range strings.Lines(scrape(t, metrics)) {
				if end := strings.IndexAny(line, "{ "); end > 0 && values[line[:end]] == "" {
					values[line[:end]] = strings.TrimSpace(line[strings.LastIndex(line, " "):])
				}
			}
			for line := range strings.Lines(string(list)) {
				name, kind, _ := strings.Cut(strings.TrimSpace(line), " ")
				if name == "#" {
					continue
				}
				value := values[name]
				wrong := map[string]bool{"moves": value == "" || value == "0", "there": value == "", "never": value != "0", "ensemble": value != "", "missing": value != ""}
				if isWrong, known := wrong[kind]; isWrong || !known {
					t.Errorf("%s is %q: want one that is %s", name, value, kind)
				}
			}
		})
	})
}
