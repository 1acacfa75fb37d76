package console

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

var measure = flag.Bool("console.measure", false, "measure how long the first view and clicks take")

// rounds is how often each time is measured. The figure is the median.
const rounds = 5

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// click is a click at an address, and the text that answers it.
type click struct{ hash, control, selector, text string }

// TestSpeed measures the time to the first view, with an empty cache, and from a press of the mouse to the first frame
// with the data that it asks for.
func TestSpeed(t *testing.T) {
	if !*measure {
		t.Skip("skipped: it needs a quiet machine: dev/show console")
	}
	c := startCluster(t, 3)
	c.addMany()
	c.addApp("/app")
	startClients(t, c.Members...)
	var first []float64
	for i := range rounds {
		t.Run(fmt.Sprint("first view ", i), func(t *testing.T) {
			fresh := openPage(t, mouse, addressOf(c.Members[0], ""))
			fresh.awaitScript("probe.firstViewMS")
			first = append(first, evaluate[float64](fresh, "probe.firstViewMS"))
		})
	}
	p := openPage(t, mouse, addressOf(c.Members[0], ""))
	p.awaitScript("probe.firstViewMS")
	bytes := evaluate[int](p, `performance.getEntries().reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0)`)
	t.Logf("console: %d znodes; first view after %.0f ms, with %d KB", *znodes, median(first), bytes/1000)
	if effort.Timed() && median(first) > 1000 || bytes > 150_000 {
		t.Error("want the first view within 1000 ms and 150 KB")
	}
	for _, one := range []click{
		{"#/data/app/flags", "config", ".value", "refresh: 1s"},
		{"#/data/jobs", "queue", ".item", "job-0000001"},
		{"#/data/app/flags", "Hex", ".value", "7b 22"},
		{"#/data/app/flags", "Keys*", ".tree", "jobs/done/job-0000001"},
		{"#/data/app/config", "History", ".comparison", "refresh: 30s"},
		{"#/data/app", "History", ".comparison", "refresh: 30s"},
		{"#/data/app/config", "Access", ".access", "Because of"},
		{"#/data/app/config", "Edit", ".editor", "Nothing yet."},
		{"#/data/app/config?tab=history", "Restore…", "dialog", "To change: 1."},
		{"#/locks", "Cluster", ".members", "n3"},
		{"#/locks", "Data", ".tree", "jobs"},
		{"#/locks", "Changes", ".rows", "/app/config"},
		{"#/locks", "Sessions", ".rows", "Ends if silent for"},
		{"#/services", "Locks", ".rows", "orders-1"},
		{"#/locks", "Services", ".rows", "org.acme.Pay"},
	} {
		var took []float64
		for range rounds {
			took = append(took, p.time(one))
		}
		t.Logf("console: %-32s %-10s %4.0f ms, at most %.0f", one.hash, one.control, median(took), slices.Max(took))
		if effort.Timed() && median(took) > 100 {
			t.Errorf("%s: want an answer within 100 ms", one.control)
		}
	}
}

// time returns how many milliseconds a click takes.
func (p *page) time(one click) float64 {
	p.run("probe.root().querySelector('[data-first]')?.click()") // This closes a dialog.
	p.visit("#/data/app")
	p.visit("#/services")
	p.visit(one.hash)
	p.pointOf(one.control)
	p.run("new Promise((done) => setTimeout(done, 500))") // A person takes that long to aim.
	p.run(script("probe.timeTo(%s, %s)", one.selector, one.text))
	p.use(one.control)
	p.awaitScript("probe.tookMS")
	return evaluate[float64](p, "probe.tookMS")
}
