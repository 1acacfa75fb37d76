package server

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// runMember runs a member, and calls fn with its client port.
func runMember(t *testing.T, address string, flags []string, fn func(conn *grpc.ClientConn)) {
	t.Helper()
	runMemberLogging(t, io.Discard, address, flags, fn)
}

// runMemberLogging is runMember with a log.
func runMemberLogging(t *testing.T, log io.Writer, address string, flags []string, fn func(conn *grpc.ClientConn)) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ready, ended := make(greeting, 1), make(chan error, 1)
	cfg := load(t, flags...)
	go func() { ended <- RunOn(ctx, networkOf(t), cfg, slog.New(slog.NewTextHandler(log, nil)), ready) }()
	select {
	case <-ready:
	case err := <-ended:
		t.Fatalf("it ended instead of serving: %v", err)
	}
	conn := dialEtcd(t, address)
	defer conn.Close() // if fn ends the test
	fn(conn)
	conn.Close()
	stop()
	if err := <-ended; err != nil {
		t.Errorf("told to stop, it ended with %v", err)
	}
}

// A member publishes the URLs for its clients before they may connect. It publishes them again when they have changed,
// and only then.
func TestMemberIsPublished(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		address := freeAddress(t)
		flags := []string{
			"data-dir=" + t.TempDir(), "name=n1", "listen-client-urls=http://" + address,
			"listen-zookeeper=" + freeAddress(t), "listen-peer-urls=http://" + freeAddress(t),
		}
		index := uint64(0)
		for _, run := range []struct {
			advertise, want []string
			entries         uint64 // one of them begins the new term
		}{
			{nil, []string{"http://" + address}, 0},
			{nil, []string{"http://" + address}, 0}, // At a higher feature level, the member publishes more.
			{nil, []string{"http://" + address}, 1},
			{[]string{"http://b:2379", "http://a:2379"}, []string{"http://a:2379", "http://b:2379"}, 2},
			{[]string{"http://a:2379", "http://b:2379"}, []string{"http://a:2379", "http://b:2379"}, 1},
		} {
			given := flags
			if run.advertise != nil {
				given = append(given, "advertise-client-urls="+strings.Join(run.advertise, ","))
			}
			runMember(t, address, given, func(conn *grpc.ClientConn) {
				list, err := pb.NewClusterClient(conn).MemberList(t.Context(), &pb.MemberListRequest{Linearizable: true})
				if err != nil || len(list.GetMembers()) != 1 {
					t.Fatalf("members %v, %v", list, err)
				}
				if diff := cmp.Diff(run.want, list.GetMembers()[0].GetClientURLs()); diff != "" || list.GetMembers()[0].GetName() != "n1" {
					t.Errorf("advertising %v, the member is %v", run.advertise, list.GetMembers()[0])
				}
				awaitNewestLevel(t, address) // Raising it takes one entry, too.
				status, err := pb.NewMaintenanceClient(conn).Status(t.Context(), &pb.StatusRequest{})
				if err != nil {
					t.Fatal(err)
				}
				if n := status.GetRaftIndex() - index; run.entries != 0 && n != run.entries {
					t.Errorf("advertising %v, the log grew by %d entries, want %d", run.advertise, n, run.entries)
				}
				index = status.GetRaftIndex()
			})
		}
	})
}

// The metrics of a running member show its state.
func TestMetricsOfAMember(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	flags := []string{
		"data-dir=" + t.TempDir(), "listen-client-urls=http://" + address, "quota-backend-bytes=-1", "tree-quota-bytes=12345",
		"listen-zookeeper=" + freeAddress(t), "listen-peer-urls=http://" + freeAddress(t),
	}
	runMember(t, address, flags, func(conn *grpc.ClientConn) {
		kv := pb.NewKVClient(conn)
		for _, key := range []string{"a", "b", "/zk/x/y"} {
			if _, err := kv.Put(t.Context(), &pb.PutRequest{Key: []byte(key), Value: []byte("v")}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := kv.Compact(t.Context(), &pb.CompactionRequest{Revision: 2}); err != nil {
			t.Fatal(err)
		}
		_, err := pb.NewMaintenanceClient(conn).Alarm(t.Context(), &pb.AlarmRequest{
			Action: pb.AlarmRequest_ACTIVATE, MemberID: 0xabc, Alarm: pb.AlarmType_CORRUPT,
		})
		if err != nil {
			t.Fatal(err)
		}
		body := settledMetrics(t, address)
		for _, line := range []string{
			"etcd_server_has_leader 1", "etcd_server_is_leader 1", "etcd_server_is_learner 0", "etcd_server_leader_changes_seen_total 1",
			"etcd_server_quota_backend_bytes -1", "okapi_tree_quota_bytes 12345",
			"etcd_debugging_mvcc_keys_total 2", "okapi_tree_nodes 6", "etcd_debugging_mvcc_current_revision 4",
			"etcd_debugging_mvcc_compact_revision 2", "etcd_mvcc_put_total 3", "etcd_server_proposals_pending 0",
			`etcd_debugging_server_alarms{alarm_type="CORRUPT",server_id="abc"} 1`, `etcd_cluster_version{cluster_version="3.7"} 1`,
			`promhttp_metric_handler_requests_in_flight 1`,
		} {
			if !strings.Contains(body, "\n"+line+"\n") {
				t.Errorf("/metrics lacks %q", line)
			}
		}
		for _, name := range []string{"process_resident_memory_bytes ", "go_goroutines ", "etcd_disk_wal_fsync_duration_seconds_count "} {
			if !strings.Contains(body, "\n"+name) {
				t.Errorf("/metrics lacks %s", name)
			}
		}
	})
}

// settledMetrics reads the metrics of a member that has nothing to do. The number of pending proposals is updated at
// each step of the replica's loop. So the last answer may arrive before that number falls.
func settledMetrics(t *testing.T, address string) (body string) {
	t.Helper()
	waittest.Until(t, "no proposal is pending", func() bool {
		body = scrape(t, address)
		return strings.Contains(body, "\netcd_server_proposals_pending 0\n")
	})
	return body
}

// A member whose operator sets an empty address for clients keeps it, although the file of another member has an
// address for it. Then watches on the members see no more changes.
func TestMemberWithoutAddress(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		peers, client := []string{freeAddress(t), freeAddress(t)}, freeAddress(t)
		servers := fmt.Sprintf("admin.enableServer=false\nserver.1=%s:1;%s\nserver.2=%s:1;%s\n", peers[0], freeAddress(t), peers[1], freeAddress(t))
		// The file of server 2 has no address for server 1, so server 2 cannot publish one. So server 1 stops before
		// the cluster knows its address. That also happens if a member stops right after the founding.
		files := []string{servers, strings.Replace(servers, "server.1=127.0.0.1", "server.1=0.0.0.0", 1)}
		var cfgs [2]config.Config
		var dirs [2]string
		for i, environment := range [][]string{{"OKAPI_LISTEN_CLIENT_URLS=http://" + client}, nil} {
			dirs[i] = t.TempDir()
			for name, content := range map[string]string{"/zoo.cfg": "dataDir=" + dirs[i] + "\n" + files[i], "/myid": strconv.Itoa(i + 1)} {
				if err := os.WriteFile(dirs[i]+name, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var err error
			if cfgs[i], err = config.LoadZooKeeper(dirs[i]+"/zoo.cfg", environment, os.ReadFile); err != nil {
				t.Fatal(err)
			}
		}
		log := new(servertest.Log)
		run := func(cfg config.Config) (stop func()) {
			ctx, cancel := context.WithCancel(t.Context())
			ready, ended := make(greeting, 1), make(chan error, 1)
			go func() { ended <- RunOn(ctx, networkOf(t), cfg, slog.New(slog.NewTextHandler(log, nil)), ready) }()
			return func() {
				cancel()
				if err := <-ended; err != nil {
					t.Error(err)
				}
			}
		}
		defer run(cfgs[0])()
		stop := run(cfgs[1])
		log.Wait(t, "feature level raised")
		stop()
		defer run(load(t, "name=server.2", "data-dir="+dirs[1]+"/okapi", "listen-client-urls=", "listen-zookeeper="+freeAddress(t), "advertise-zookeeper=", "listen-peer-urls=http://"+peers[1]))()
		conn := dialEtcd(t, client)
		defer conn.Close()
		index := func() (index uint64) {
			waittest.Eventually(t, "there is a leader", func() string {
				status, err := pb.NewMaintenanceClient(conn).Status(t.Context(), &pb.StatusRequest{})
				if err != nil || status.GetLeader() == 0 {
					return fmt.Sprintf("%v; the members say\n%s", err, log)
				}
				index = status.GetRaftIndex()
				return ""
			})
			return index
		}
		index()
		time.Sleep(6 * time.Second)
		before := index()
		time.Sleep(2 * time.Second)
		if after := index(); after != before {
			t.Errorf("the members go on telling each other: the log grew by %d entries", after-before)
		}
	})
}
