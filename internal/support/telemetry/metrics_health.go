package telemetry

import (
	"github.com/prometheus/client_golang/prometheus"
)

// checkVecs count the health checks of /livez and /readyz.
type checkVecs struct {
	last   *prometheus.GaugeVec
	counts *prometheus.CounterVec
}

func newCheckVecs(f factory) checkVecs {
	return checkVecs{
		last:   f.gaugeVec("etcd_server_healthcheck", "The result of each kind of healthcheck.", "type", "name"),
		counts: f.counterVec("etcd_server_healthchecks_total", "The total number of each kind of healthcheck.", "type", "name", "status"),
	}
}

// Checked counts a health check of a kind (livez or readyz), and its result.
func (m *Metrics) Checked(kind, name string, ok bool) {
	status, value := "error", 0.0
	if ok {
		status, value = "success", 1
	}
	m.checks.last.WithLabelValues(kind, name).Set(value)
	m.checks.counts.WithLabelValues(kind, name, status).Inc()
}
