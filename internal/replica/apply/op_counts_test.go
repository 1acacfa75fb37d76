package apply

import (
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// What was done is counted, inside txns too, and what was refused is not.
func TestCounts(t *testing.T) {
	f := newFeeder(t)
	put, del, get := &command.Put{Key: "k", Value: []byte("ab")}, &command.DeleteRange{Key: "k"}, &command.Range{Key: "k"}
	txn := func(operations ...command.Command) *command.Txn {
		return &command.Txn{Success: operations, Failure: []command.Command{&command.Put{Key: "never"}}}
	}
	unlike := txn(put, put)
	unlike.Compares = []command.Compare{{Key: "k", Target: command.CompareVersion, Number: 99}}
	for _, c := range []struct {
		name string
		cmd  command.Command
		want Counts
	}{
		{"put", put, Counts{Puts: 1, PutBytes: 3}},
		{"refused", &command.Put{Key: "k", Lease: 99}, Counts{}},
		{"delete", del, Counts{Deletes: 1}},
		{"empty txn", txn(), Counts{}},
		{"txn of one", txn(put), Counts{Puts: 1, PutBytes: 3}},
		{"txn", txn(put, get, get, del), Counts{Puts: 1, PutBytes: 3, Ranges: 2, Deletes: 1, Txns: 1}},
		{"nested", txn(txn(put, &command.Put{Key: "other"})), Counts{Puts: 2, PutBytes: 8, Txns: 1}},
		{"nested one", txn(txn(put)), Counts{Puts: 1, PutBytes: 3}},
		{"the other branch", unlike, Counts{Puts: 1, PutBytes: 5}},
		{"refused txn", txn(put, &command.Range{Key: "k", Revision: 999}), Counts{}},
		{"create", &command.Create{Path: "/n"}, Counts{}},
		{"lease", &command.LeaseGrant{ID: 7, TTL: 9}, Counts{Granted: 1, TTLs: []int64{9}}},
		{"the same lease", &command.LeaseGrant{ID: 7, TTL: 9}, Counts{}},
		{"expiry of another time", &command.Expire{ID: 7, Generation: 99, Term: 1}, Counts{}},
		{"revoke", &command.LeaseRevoke{ID: 7}, Counts{Revoked: 1}},
		{"compact", &command.Compact{Revision: 2}, Counts{Compactions: 1}},
		{"compact again", &command.Compact{Revision: 2}, Counts{}},
	} {
		f.apply(command.Caller{Protocol: command.Etcd}, c.cmd)
		if diff := cmp.Diff(c.want, f.applier.Counts); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}

// TestCountsOfMembers: a member that gets a vote later is counted, and no other change of members.
func TestCountsOfMembers(t *testing.T) {
	var c Counts
	for _, cmd := range []command.Command{
		&command.ChangeMembers{Changes: []command.MemberChange{
			{Action: command.SetRole, Role: command.Voter}, {Action: command.SetRole, Role: command.Observer}, {Action: command.AddMember, Role: command.Voter},
		}},
		&command.Expire{}, &command.Reap{}, &command.Reap{},
	} {
		c.add(cmd, &state.Result{})
	}
	if diff := cmp.Diff(Counts{Promoted: 1, Expired: 1, Reaped: 2}, c); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// metricValues has the values of the metrics that are not 0: of a histogram, the sum.
func metricValues(t *testing.T, m *telemetry.Metrics) map[string]float64 {
	t.Helper()
	families, err := m.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := make(map[string]float64)
	for _, f := range families {
		for _, one := range f.GetMetric() {
			if v := one.GetCounter().GetValue() + one.GetGauge().GetValue() + one.GetHistogram().GetSampleSum(); v != 0 {
				values[f.GetName()] += v
			}
		}
	}
	return values
}

// TestCountsInMetrics: each count is added to its metric.
func TestCountsInMetrics(t *testing.T) {
	m := telemetry.NewMetrics(telemetry.Labels{})
	before := metricValues(t, m)
	c := Counts{
		Puts: 1, Deletes: 2, Ranges: 3, Txns: 4, PutBytes: 5, Granted: 6, Revoked: 7, Expired: 8, Reaped: 9, TTLs: []int64{10, 11}, Promoted: 12, Compactions: 13,
	}
	c.AddTo(m)
	c.AddTo(m)
	got := metricValues(t, m)
	maps.DeleteFunc(got, func(name string, _ float64) bool {
		_, was := before[name]
		return was || !strings.HasPrefix(name, "etcd_")
	})
	want := map[string]float64{
		"etcd_mvcc_put_total": 2, "etcd_mvcc_delete_total": 4, "etcd_mvcc_range_total": 6, "etcd_mvcc_txn_total": 8,
		"etcd_debugging_mvcc_total_put_size_in_bytes": 10, "etcd_debugging_lease_granted_total": 12, "etcd_debugging_lease_revoked_total": 14,
		"etcd_debugging_server_lease_expired_total": 16, "etcd_debugging_store_expires_total": 34, "etcd_debugging_lease_ttl_total": 42,
		"etcd_server_learner_promote_successes": 24,
		// The names of older versions of etcd.
		"etcd_debugging_mvcc_put_total": 2, "etcd_debugging_mvcc_delete_total": 4, "etcd_debugging_mvcc_range_total": 6, "etcd_debugging_mvcc_txn_total": 8,
		"etcd_server_lease_expired_total": 16,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
