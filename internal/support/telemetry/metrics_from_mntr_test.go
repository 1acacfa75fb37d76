package telemetry

import (
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

func TestShowMntr(t *testing.T) {
	m := NewMetrics(Labels{})
	m.ShowMntr(func() string { return "zk_of_doors_that_are_closed\t1\n" })
	m.ShowMntr(func() string {
		return "zk_version\t3.9.4\nzk_server_state\tleader\nzk_avg_latency\t0.5\nzk_znode_count\t7\nzk_uptime\t4200\nzk_max_file_descriptor_count\t1024\n" +
			"zk_avg_fsynctime\t3.5\nzk_min_fsynctime\t3\nzk_max_fsynctime\t4\nzk_cnt_fsynctime\t2\nzk_sum_fsynctime\t7\nzk_cnt_readlatency\t3\nzk_sum_readlatency\t4\nzk_p50_readlatency\t1\nzk_p999_readlatency\t2\n"
	})
	families, err := m.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range families {
		one := f.GetMetric()[0]
		switch s := one.GetSummary(); {
		case !strings.Contains(f.GetHelp(), "mntr"):
		case s != nil:
			line := fmt.Sprint(f.GetName(), " ", s.GetSampleCount(), " ", s.GetSampleSum())
			for _, q := range s.GetQuantile() {
				line += fmt.Sprint(" ", q.GetQuantile(), "=", q.GetValue())
			}
			got = append(got, line)
		default:
			got = append(got, fmt.Sprint(f.GetName(), " ", one.GetUntyped().GetValue()))
		}
	}
	want := []string{"avg_latency 0.5", "fsynctime 2 7", "max_file_descriptor_count 1024", "readlatency 3 4 0.5=1 0.999=2", "uptime 4200", "znode_count 7"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestZooKeeperMetrics compares the metrics under ZooKeeper's names with testdata/zookeeper_metrics.txt. Those for
// parts that okapi does not have are 0.
func TestZooKeeperMetrics(t *testing.T) {
	m := NewMetrics(Labels{})
	before := valuesOf(t, m)
	m.ShowMntr(func() string { return "" })
	var names []string
	for name, value := range valuesOf(t, m) {
		if _, old := before[name]; old {
			continue
		}
		names = append(names, name)
		if value != 0 && !strings.Contains(name, " jvm_") {
			t.Errorf("%s has the value %v, want 0", name, value)
		}
	}
	slices.Sort(names)
	goldenfile.Compare(t, "testdata/zookeeper_metrics.txt", strings.Join(names, "\n")+"\n", "Accept it only if no dashboard or alert breaks.")
}

// valuesOf returns the values of all metrics, by their kinds, names and labels. The value of a summary is its count.
func valuesOf(t *testing.T, m *Metrics) map[string]float64 {
	t.Helper()
	families, err := m.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]float64{}
	for _, f := range families {
		for _, one := range f.GetMetric() {
			name := strings.ToLower(f.GetType().String()) + " " + f.GetName()
			for _, l := range one.GetLabel() {
				name += " " + l.GetName() + "=" + l.GetValue()
			}
			all[name] = one.GetGauge().GetValue() + one.GetCounter().GetValue() + float64(one.GetSummary().GetSampleCount())
		}
	}
	return all
}

// TestRuntimeAsJVM: the metrics under the names of Java's runtime have the values of Go's.
func TestRuntimeAsJVM(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	m := NewMetrics(Labels{})
	m.ShowMntr(func() string { return "" })
	runtime.GC()
	for limit, most := range map[int64]float64{math.MaxInt64: -1, 1 << 40: 1 << 40} {
		debug.SetMemoryLimit(limit)
		got := valuesOf(t, m)
		if got["gauge jvm_memory_bytes_max area=heap"] != most {
			t.Errorf("with a limit of %d bytes, the largest heap has %v", limit, got["gauge jvm_memory_bytes_max area=heap"])
		}
		for _, name := range []string{
			"gauge jvm_memory_bytes_used area=heap", "gauge jvm_memory_bytes_used area=nonheap", "gauge jvm_memory_pool_bytes_used pool=heap", "gauge jvm_threads_current",
			"gauge jvm_threads_state state=goroutines", "summary jvm_gc_collection_seconds gc=go", "summary jvm_pause_time_ms",
		} {
			if got[name] <= 0 {
				t.Errorf("%s is %v", name, got[name])
			}
		}
	}
}
