package zk

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// monitoringTools has the figures that each tool reads by name, from mntr or from the AdminServer's command monitor,
// which has the same ones.
var monitoringTools = map[string]string{
	"Zabbix": `server_state uptime version approximate_data_size max_file_descriptor_count open_file_descriptor_count outstanding_requests commit_count diff_count snap_count
		looking_count num_alive_connections global_sessions local_sessions connection_drop_count connection_rejected connection_revalidate_count revalidate_count
		max_latency min_latency avg_latency znode_count ephemerals_count watch_count packets_sent packets_received bytes_received_count
		avg_election_time cnt_election_time avg_fsynctime cnt_fsynctime avg_snapshottime cnt_snapshottime
		pending_syncs quorum_size synced_followers synced_non_voting_followers synced_observers learners`,
	"OpenTelemetry": `version server_state avg_latency max_latency min_latency packets_received packets_sent num_alive_connections outstanding_requests znode_count watch_count
		ephemerals_count approximate_data_size open_file_descriptor_count max_file_descriptor_count fsync_threshold_exceed_count followers synced_followers pending_syncs`,
	"Metricbeat": `version avg_latency min_latency max_latency packets_received packets_sent num_alive_connections outstanding_requests server_state znode_count watch_count
		ephemerals_count approximate_data_size followers synced_followers pending_syncs open_file_descriptor_count max_file_descriptor_count`,
	"Datadog": `approximate_data_size avg_latency bytes_received_count commit_count connection_drop_count connection_rejected connection_request_count connection_revalidate_count
		diff_count ephemerals_count global_sessions last_client_response_size learner_commit_received_count learner_proposal_received_count local_sessions looking_count
		max_client_response_size max_file_descriptor_count max_latency min_client_response_size min_latency num_alive_connections open_file_descriptor_count outstanding_requests
		packets_received packets_sent proposal_count revalidate_count server_state sessionless_connections_expired snap_count uptime watch_count znode_count`,
	"Telegraf": `avg_latency max_latency min_latency packets_received packets_sent outstanding_requests znode_count watch_count ephemerals_count approximate_data_size
		open_file_descriptor_count max_file_descriptor_count followers synced_followers pending_syncs version`,
}

// TestMntrNames keeps the list of all names of mntr, from which docs/operating/metrics.md is made.
func TestMntrNames(t *testing.T) {
	options, empty := everyWord(), &telemetry.Summary{}
	options.Elections, options.Snapshots, options.LogSyncs, options.Loads = empty, empty, empty, empty
	var names strings.Builder
	inside(t, options, func(d *testServer) {
		d.setRole(RoleLeader)
		d.server.srv.stats.leadsSinceNS.Store(1)
		for line := range strings.Lines(d.word("mntr")) {
			names.WriteString(strings.Fields(line)[0] + "\n")
		}
	})
	goldenfile.Compare(t, "testdata/mntr_names.txt", names.String(), `"go generate ./internal/support/telemetry" writes it, and the page.`)
}

// TestMonitoringTools: a leader has all figures that monitoring tools read by name. A name that is missing makes an
// item of Zabbix "not supported", and its trigger never fires.
func TestMonitoringTools(t *testing.T) {
	options := everyWord()
	options.Elections, options.Snapshots, options.LogSyncs = &telemetry.Summary{}, &telemetry.Summary{}, &telemetry.Summary{}
	inside(t, options, func(d *testServer) {
		d.setRole(RoleLeader)
		got := d.word("mntr")
		for tool, names := range monitoringTools {
			for name := range strings.FieldsSeq(names) {
				if !strings.Contains(got, "zk_"+name+"\t") {
					t.Errorf("%s reads %s, which is missing", tool, name)
				}
			}
		}
	})
}
