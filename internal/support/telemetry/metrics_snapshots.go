package telemetry

import (
	"github.com/prometheus/client_golang/prometheus"
)

// snapshotVecs count the snapshots that members send each other. There are few, so the labels are looked up each time.
type snapshotVecs struct {
	sent, sendFailures, received, receiveFailures *prometheus.CounterVec
}

func newSnapshotVecs(f factory) snapshotVecs {
	return snapshotVecs{
		sent:            f.counterVec("etcd_network_snapshot_send_success", "Total number of successful snapshot sends", "To"),
		sendFailures:    f.counterVec("etcd_network_snapshot_send_failures", "Total number of snapshot send failures", "To"),
		received:        f.counterVec("etcd_network_snapshot_receive_success", "Total number of successful snapshot receives", "From"),
		receiveFailures: f.counterVec("etcd_network_snapshot_receive_failures", "Total number of snapshot receive failures", "From"),
	}
}

// SnapshotSent counts a snapshot to another member. ok says that the member has stored it.
func (m *Metrics) SnapshotSent(to uint64, ok bool) {
	if ok {
		m.snapshots.sent.WithLabelValues(memberLabel(to)).Inc()
	} else {
		m.snapshots.sendFailures.WithLabelValues(memberLabel(to)).Inc()
	}
}

// SnapshotReceived counts a snapshot from another member. ok says that it was stored here.
func (m *Metrics) SnapshotReceived(from uint64, ok bool) {
	if ok {
		m.snapshots.received.WithLabelValues(memberLabel(from)).Inc()
	} else {
		m.snapshots.receiveFailures.WithLabelValues(memberLabel(from)).Inc()
	}
}
