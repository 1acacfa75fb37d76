package monitoring

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// use is where etcd's dashboard and alerts use a metric.
type use string

const (
	rate     use = "sum(rate(%s%s[5m]))"
	quantile use = "histogram_quantile(0.99, sum by (instance, le) (rate(%s_bucket%s[5m])))"
	gauge    use = "min(%s%s)"
)

// etcdMetrics are the metrics in etcd's dashboard and alert rules (contrib/mixin in its repository), with the labels
// that they use.
var etcdMetrics = []struct {
	name, labels string
	use          use
}{
	{"etcd_server_has_leader", "", gauge},
	{"etcd_server_leader_changes_seen_total", "", rate},
	{"etcd_server_proposals_committed_total", "", rate},
	{"etcd_server_proposals_applied_total", "", rate},
	{"etcd_server_proposals_pending", "", gauge},
	{"etcd_server_proposals_failed_total", "", rate},
	{"etcd_mvcc_db_total_size_in_bytes", "", gauge},
	{"etcd_mvcc_db_total_size_in_use_in_bytes", "", gauge},
	{"etcd_disk_wal_fsync_duration_seconds", "", quantile},
	{"etcd_disk_backend_commit_duration_seconds", "", quantile},
	{"etcd_network_client_grpc_received_bytes_total", "", rate},
	{"etcd_network_client_grpc_sent_bytes_total", "", rate},
	{"etcd_network_peer_received_bytes_total", "", rate},
	{"etcd_network_peer_sent_bytes_total", "", rate},
	{"etcd_network_peer_sent_failures_total", `{To!=""}`, rate},
	{"etcd_network_peer_round_trip_time_seconds", `{To!=""}`, quantile},
	{"grpc_server_started_total", `{grpc_type="unary"}`, rate},
	{"grpc_server_started_total", `{grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"}`, rate},
	{"grpc_server_started_total", `{grpc_service="etcdserverpb.Lease",grpc_type="bidi_stream"}`, rate},
	{"grpc_server_handled_total", `{grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"}`, rate},
	{"grpc_server_handled_total", `{grpc_service="etcdserverpb.Lease",grpc_type="bidi_stream"}`, rate},
	{"grpc_server_handled_total", `{grpc_type="unary",grpc_code=~"Unknown|FailedPrecondition|Unavailable"}`, rate},
	{"grpc_server_handling_seconds", `{grpc_type="unary",grpc_method!="Defragment"}`, quantile},
	{"process_resident_memory_bytes", "", gauge},
}

// TestEtcdMetrics runs a cluster until everything has happened that etcd's dashboard and alerts show, and checks that
// the metrics show it.
func TestEtcdMetrics(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	p := watch(t, c.Members...)
	began := p.now
	client := dial(t, c.Members...)
	p.step(time.Minute)
	p.pass(3, func() {
		client.work(10)
		streams(t, client.etcd)
	})
	const pings = "etcd_network_peer_round_trip_time_seconds_count"
	answered := size(t, c.Members[0], pings)
	waittest.Eventually(t, "members ping each other once a second", func() string {
		if n := size(t, c.Members[0], pings); n <= answered {
			return fmt.Sprint(n, " pings were answered")
		}
		return ""
	})
	leader := c.Leader()
	moveLeader(t, client.etcd, c.Others(leader)[0])
	follower := dial(t, leader)
	if _, err := follower.etcd.MoveLeader(t.Context(), 1); err == nil {
		t.Fatal("a member that does not lead hands the office on")
	}
	p.step(time.Minute)

	last := c.Members[0]
	for _, m := range c.Others(last) {
		m.Kill()
	}
	shows(t, last, "etcd_server_has_leader 0")
	lonely := dial(t, last)
	ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := lonely.etcd.Put(ctx, "key", "value")
		ended <- err
	}()
	grows := func(name string) {
		t.Helper()
		waittest.Eventually(t, name, func() string {
			if n := size(t, last, name); n <= 0 {
				return fmt.Sprint("it is ", n)
			}
			return ""
		})
		p.step(time.Minute)
	}
	grows("etcd_server_proposals_pending")
	if err := <-ended; err == nil {
		t.Error("a write succeeded without a quorum")
	}
	grows("etcd_server_proposals_failed_total")

	for _, m := range etcdMetrics {
		expr := fmt.Sprintf(string(m.use), m.name, m.labels)
		var values []float64
		for _, series := range p.query(expr, began, p.now, time.Minute) {
			for _, point := range series.Floats {
				if !math.IsNaN(point.F) {
					values = append(values, point.F)
				}
			}
		}
		if len(values) == 0 || slices.Max(values) <= 0 || m.use == gauge && slices.Max(values) == slices.Min(values) {
			t.Errorf("%s does not move: %v", expr, values)
		}
	}
	if quota := p.query("min(etcd_server_quota_backend_bytes)", p.now, p.now, time.Minute); len(quota) != 1 || quota[0].Floats[0].F <= 0 {
		t.Errorf("the quota is %v", quota)
	}
}

// streams opens a watch and keeps a lease alive, and ends both.
func streams(t *testing.T, client *clientv3.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
	defer cancel()
	lease, err := client.Grant(ctx, 60)
	must(t, err)
	_, err = client.KeepAliveOnce(ctx, lease.ID)
	must(t, err)
	told := client.Watch(ctx, "key-1", clientv3.WithRev(1))
	if r := <-told; r.Err() != nil {
		t.Fatal(r.Err())
	}
}
