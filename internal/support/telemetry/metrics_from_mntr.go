package telemetry

import (
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// ShowMntr adds the values of ZooKeeper's four-letter word mntr as metrics, with the names of ZooKeeper's Prometheus
// provider. So ZooKeeper's dashboards and alerts find them. mntr returns the answer to the word. A further call
// replaces mntr: a member makes it when it starts its protocol servers again, for health checks only.
func (m *Metrics) ShowMntr(mntr func() string) {
	if m.monitor.Swap(&mntr) != nil {
		return
	}
	ask := func() string { return (*m.monitor.Load())() }
	m.registry.MustRegister(mntrCollector(ask), runtimeAsJVM{}, prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "digest_mismatches_count", Help: "Comparisons of this member's state with that of the voters that found a difference.",
	}, func() float64 { return float64(m.mismatches.Load()) }))
	showAbsentInZooKeeper(factory{m.registry})
}

// mntrCollector is the collector for ShowMntr.
type mntrCollector func() string

// Describe implements prometheus.Collector. It describes nothing, because the metrics depend on what the member does.
func (mntrCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. Values that have a count in mntr become summaries. Prometheus has no metrics
// for their mean and extremes.
func (ask mntrCollector) Collect(to chan<- prometheus.Metric) {
	all := map[string]float64{}
	for line := range strings.Lines(ask()) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), "\t")
		name, is := strings.CutPrefix(name, "zk_")
		if value, err := strconv.ParseFloat(text, 64); is && err == nil { // Otherwise it is a version or the role.
			all[name] = value
		}
	}
	for name, value := range all { // The order does not matter: they are sorted later.
		part, of, _ := strings.Cut(name, "_")
		count, summed := all["cnt_"+of]
		switch {
		case part == "cnt":
			quantiles := map[float64]float64{}
			for _, q := range quantileNames {
				if at, there := all[q.name+of]; there {
					quantiles[q.share] = at
				}
			}
			to <- prometheus.MustNewConstSummary(prometheus.NewDesc(of, mntrHelp(of)+" From mntr.", nil, nil),
				uint64(count), all["sum_"+of], quantiles)
		case !summed:
			to <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, mntrHelp(name)+" From mntr.", nil, nil), prometheus.UntypedValue, value)
		}
	}
}

// quantileNames are the prefixes of quantiles in mntr.
var quantileNames = []struct {
	name  string
	share float64
}{{"p50_", 0.5}, {"p95_", 0.95}, {"p99_", 0.99}, {"p999_", 0.999}}
