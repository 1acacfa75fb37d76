package telemetry

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// TestEveryMetric compares the names and labels of all metrics with testdata/metrics.txt, because dashboards and alerts
// depend on them. Each source of a metric gets its own number, and the file has the name of the source instead of the
// number.
func TestEveryMetric(t *testing.T) {
	m, out, names := NewMetrics(Labels{MemberID: 0xab, Version: "1.2.3", EtcdVersion: "3.7.3", ClusterVersion: "3.7"}), new(strings.Builder), map[float64]string{}
	v := reflect.ValueOf(m).Elem()
	for _, field := range reflect.VisibleFields(v.Type()) {
		if !field.IsExported() || field.Anonymous {
			continue
		}
		n := float64(len(names) + 100)
		names[n] = field.Name
		switch one := v.FieldByIndex(field.Index).Interface().(type) {
		case prometheus.Gauge:
			one.Set(n)
		case prometheus.Counter:
			one.Add(n)
		case prometheus.Observer:
			one.Observe(n)
		}
	}
	r := numbered(names)
	m.CollectFrom(func() Reading { return r })
	writeMetrics(t, out, m, names)
	plain := shownBy(t, Reading{MemberID: 1})
	for i := range reflect.TypeFor[Reading]().NumField() {
		field := reflect.TypeFor[Reading]().Field(i)
		if field.Type.Kind() != reflect.Bool {
			continue
		}
		one := Reading{MemberID: 1}
		reflect.ValueOf(&one).Elem().Field(i).SetBool(true)
		for line := range strings.Lines(shownBy(t, one)) {
			if !strings.Contains(plain, line) {
				fmt.Fprintf(out, "%s: %s", field.Name, line)
			}
		}
	}
	goldenfile.Compare(t, "testdata/metrics.txt", out.String(), "Accept it only if no dashboard or alert breaks.")
}

// numbered returns a Reading whose numbers are all different, and adds them to names.
func numbered(names map[float64]string) Reading {
	r := Reading{}
	v := reflect.ValueOf(&r).Elem()
	for i := range v.NumField() {
		n := int64(len(names) + 100)
		names[float64(n)] = v.Type().Field(i).Name
		switch f := v.Field(i); f.Kind() {
		case reflect.Int, reflect.Int64:
			f.SetInt(n)
		case reflect.Uint64:
			f.SetUint(uint64(n))
		}
	}
	r.MemberID, r.LeaderID = 0xab, 0xcd
	r.Limits, r.Certificates = []Limit{{Flag: "max-leases", Used: 1, Max: 2}}, []Certificate{{Port: "peers", Ends: time.Unix(3, 0)}}
	r.Alarms, r.Peers = []Alarm{{Member: 0xff, Type: "NOSPACE"}}, []Peer{{ID: 0xcd, BytesSent: 4, BytesReceived: 5, SendFailures: 6, ReceiveFailures: 7, Losses: 8}}
	r.WatchSends, r.ZooKeeperReads, r.ZooKeeperWrites = &WatchSends{}, &Summary{}, &Summary{}
	for i, s := range []*Summary{&r.WatchSends.Events, &r.WatchSends.Event, &r.WatchSends.Answers, &r.WatchSends.Progress, r.ZooKeeperReads, r.ZooKeeperWrites} {
		s.Add(time.Duration(i+1) * time.Second)
	}
	return r
}

// shownBy returns the metrics of a new member with this Reading.
func shownBy(t *testing.T, r Reading) string {
	t.Helper()
	m, out := NewMetrics(Labels{}), new(strings.Builder)
	m.CollectFrom(func() Reading { return r })
	writeMetrics(t, out, m, nil)
	return out.String()
}

// writeMetrics writes a line for each metric, with its labels and its value or the name of the value. For a histogram,
// the line has the sum, the number of buckets and the first and last bound.
func writeMetrics(t *testing.T, out *strings.Builder, m *Metrics, names map[float64]string) {
	t.Helper()
	families, err := m.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	named := func(n float64) string { return cmp.Or(names[n], fmt.Sprint(n)) }
	for _, f := range families {
		if name := f.GetName(); strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_") || name == "etcd_server_go_version" {
			continue
		}
		for _, one := range f.GetMetric() {
			out.WriteString(f.GetName())
			for _, l := range one.GetLabel() {
				fmt.Fprintf(out, " %s=%s", l.GetName(), l.GetValue())
			}
			if h := one.GetHistogram(); h != nil {
				b := h.GetBucket()
				fmt.Fprintf(out, " sums up to %s in %d buckets of %v to %v\n", named(h.GetSampleSum()), len(b), b[0].GetUpperBound(), b[len(b)-1].GetUpperBound())
			} else if c := one.GetCounter(); c != nil {
				fmt.Fprintf(out, " counts %s\n", named(c.GetValue()))
			} else {
				fmt.Fprintf(out, " is %s\n", named(one.GetGauge().GetValue()))
			}
		}
	}
}
