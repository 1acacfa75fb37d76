package telemetry

import (
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"github.com/prometheus/client_golang/prometheus"
)

// runtimeAsJVM shows metrics of the Go runtime with the names of the Java runtime's
// (io.prometheus.client.hotspot.DefaultExports). Alerts and dashboards for ZooKeeper read these.
type runtimeAsJVM struct{}

// Describe implements prometheus.Collector.
func (runtimeAsJVM) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (runtimeAsJVM) Collect(to chan<- prometheus.Metric) {
	const help = "The nearest value of the Go runtime, for JVM dashboards; 0 if Go has none."
	show := func(name string, value float64, label ...string) { // label has a name and a value, or is empty
		var names, values []string
		if len(label) > 0 {
			names, values = label[:1], label[1:]
		}
		to <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, names, nil), prometheus.GaugeValue, value, values...)
	}
	read := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"}}
	metrics.Read(read)
	heap, all := float64(read[0].Value.Uint64()), float64(read[1].Value.Uint64())
	most := float64(-1) // This stands for no limit, as in Java.
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 {
		most = float64(limit)
	}
	show("jvm_memory_bytes_used", heap, "area", "heap")
	show("jvm_memory_bytes_used", all-heap, "area", "nonheap")
	show("jvm_memory_bytes_max", most, "area", "heap")
	show("jvm_memory_pool_bytes_used", heap, "pool", "heap")
	threads, _ := runtime.ThreadCreateProfile(nil)
	show("jvm_threads_current", float64(threads))
	show("jvm_threads_deadlocked", 0)
	show("jvm_threads_state", float64(runtime.NumGoroutine()), "state", "goroutines")
	show("jvm_classes_loaded", 0)
	var gc debug.GCStats
	debug.ReadGCStats(&gc)
	to <- prometheus.MustNewConstSummary(prometheus.NewDesc("jvm_gc_collection_seconds", help, []string{"gc"}, nil),
		uint64(gc.NumGC), gc.PauseTotal.Seconds(), nil, "go")
	to <- prometheus.MustNewConstSummary(prometheus.NewDesc("jvm_pause_time_ms", help, nil, nil), uint64(gc.NumGC), gc.PauseTotal.Seconds()*1000, nil)
}
