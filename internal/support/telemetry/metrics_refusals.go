package telemetry

import (
	"github.com/prometheus/client_golang/prometheus"
)

// refusalVec counts refused clients. tooMany and unsecured are older metrics, for etcd clients only.
type refusalVec struct {
	all                *prometheus.CounterVec
	tooMany, unsecured prometheus.Counter
}

func newRefusalVec(f factory) refusalVec {
	return refusalVec{
		all: f.counterVec("okapi_clients_refused_total", "Clients that were refused, by protocol (etcd or zookeeper) and cause.", "protocol", "cause"),
		tooMany: f.counter("okapi_client_connections_refused_total",
			"Connections of etcd clients that were closed when accepted, because there were --max-client-connections."),
		unsecured: f.counter("okapi_client_handshakes_failed_total",
			"Connections of etcd clients whose TLS handshake failed, or that use plaintext at a TLS port, or the reverse."),
	}
}

// EtcdRefused counts a refused etcd client.
func (m *Metrics) EtcdRefused(cause Cause) {
	m.refusals.all.WithLabelValues("etcd", string(cause)).Inc()
	switch cause {
	case TooManyClients:
		m.refusals.tooMany.Inc()
	case TLSFailed, ClearText, UnexpectedTLS:
		m.refusals.unsecured.Inc()
	}
}

// ZooKeeperRefused counts a refused ZooKeeper client.
func (m *Metrics) ZooKeeperRefused(cause Cause) {
	m.refusals.all.WithLabelValues("zookeeper", string(cause)).Inc()
}
