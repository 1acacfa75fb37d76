package console

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/test/harness"
)

var baseline = flag.String("console.baseline", "", "the binary of another release, for BenchmarkIdle")

// BenchmarkIdle runs an idle cluster beside one of the baseline, and reports the ratios of their CPU time and memory.
// Each member has a day of samples and 200 events.
func BenchmarkIdle(b *testing.B) {
	if *baseline == "" {
		b.Skip("name another binary with -console.baseline")
	}
	var clusters [2]*harness.Cluster
	for i, program := range []string{tools.Okapi, *baseline} {
		c := harness.NewCluster(b, harness.Tools{Okapi: program}, 3, "--log-level=info")
		c.Start()
		c.Terminate()
		for _, m := range c.Members {
			if i == 0 {
				fillTimeline(b, filepath.Join(m.DataDir, ".okapi.timeline"))
			}
		}
		c.Start()
		clusters[i] = c
	}
	ratio := func(name string, before [2]float64) (now [2]float64) {
		for i, c := range clusters {
			now[i] = sumOf(b, c, name)
		}
		b.ReportMetric((now[0]-before[0])/(now[1]-before[1]), name+"-ratio")
		return now
	}
	time.Sleep(time.Minute)
	before := ratio("process_cpu_seconds_total", [2]float64{})
	time.Sleep(5 * time.Minute)
	b.Log(ratio("process_resident_memory_bytes", [2]float64{}), before, ratio("process_cpu_seconds_total", before))
}

func sumOf(b *testing.B, c *harness.Cluster, metric string) (sum float64) {
	for _, m := range c.Members {
		text, err := harness.Metrics(m)
		_, text, _ = strings.Cut(text, "\n"+metric+" ")
		var value float64
		if _, unread := fmt.Sscan(text, &value); unread != nil {
			b.Fatal(errors.Join(err, unread))
		}
		sum += value
	}
	return sum
}

func fillTimeline(b *testing.B, file string) {
	var line struct {
		Cluster string `json:"cluster"`
		api.Timeline
	}
	text, err := os.ReadFile(file)
	if err := errors.Join(err, json.NewDecoder(bytes.NewReader(text)).Decode(&line)); err != nil {
		b.Fatal(err)
	}
	var samples []api.RateSample
	now := time.Now().Truncate(time.Minute)
	for age := 24 * time.Hour; age > 0; age -= 10 * time.Second {
		if age <= time.Hour || age%(2*time.Minute) == 0 {
			samples = append(samples, api.RateSample{Time: now.Add(-age)})
		}
	}
	for _, s := range samples[100:300] {
		line.Events = append(line.Events, api.Event{Time: s.Time, Member: "n1", Text: "snapshot backed up", Details: map[string]string{"index": "1234"}})
	}
	line.Rates = map[string][]api.RateSample{"n1": samples, "n2": samples, "n3": samples}
	text, err = json.Marshal(line)
	if err := errors.Join(err, os.WriteFile(file, text, 0o600)); err != nil {
		b.Fatal(err)
	}
}
