package bench

import (
	"encoding/json"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/cgrouptest"
)

// readBesideWriters restarts a member with a memory limit of 1.5 times its size. It compares the p99 of writers in 5 s
// with ten commands at once, and without them. The commands' own processes get only idle CPU, as if they ran elsewhere.
func readBesideWriters(t *testing.T, m *member, binary string, size int64, command func(i int) string) {
	group, err := cgrouptest.NewMemory(size * 3 / 2)
	if err != nil {
		t.Fatalf("a memory limit needs root: %v", err)
	}
	m.stop()
	line := slices.Concat(group.Wrapper(), m.cmd.Args)
	t.Cleanup(func() { _ = group.Remove() }) // cgrouptest.Try removes it if this is too early.
	m.start(line[0], line[1:]...)
	m.waitReady()
	m.settle()
	var alone, beside, seconds []float64
	for round := range 7 {
		alone = append(alone, writersP99(t, m, binary))
		var all sync.WaitGroup
		took := make([]float64, 10)
		for i := range took {
			all.Go(func() {
				began := <-time.After(3 * time.Second)
				if out, err := exec.Command("chrt", strings.Fields("--idle 0 "+binary+" "+command(10*round+i)+" --endpoints "+m.client)...).CombinedOutput(); err != nil {
					t.Errorf("okapi %s: %v\n%s", command(10*round+i), err, out)
				}
				took[i] = time.Since(began).Seconds()
			})
		}
		beside = append(beside, writersP99(t, m, binary))
		all.Wait()
		seconds = append(seconds, slices.Max(took))
	}
	middle := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	peak, _ := m.memory()
	t.Logf("history: ten commands at once take %.2f s; writers' p99 is %.2f ms beside them and %.2f ms alone (medians of %.2f and %.2f); the peak is %d of %d MiB",
		middle(seconds), middle(beside), middle(alone), beside, alone, peak>>20, size*3/2>>20)
	if middle(beside) > 2*middle(alone) {
		t.Error("the commands more than double the writers' p99")
	}
}

// writersP99 makes 500 writes a second, and returns their p99 in ms.
func writersP99(t *testing.T, m *member, binary string) float64 {
	out, err := exec.Command(binary, strings.Fields("bench set --rate 500 --keys 100 -o jsonl --zookeeper "+m.zooKeeper)...).Output()
	var figures struct {
		P99MS  float64 `json:"p99_ms"`
		Errors map[string]int64
	}
	if err != nil || json.Unmarshal(out, &figures) != nil || len(figures.Errors) > 0 {
		t.Fatalf("okapi bench: %v\n%s", err, out)
	}
	return figures.P99MS
}
