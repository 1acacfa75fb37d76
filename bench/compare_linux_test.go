package bench

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"
)

var (
	compareRounds   = flag.Int("compare.rounds", 5, "rounds of the comparison with etcd and ZooKeeper")
	compareLarge    = flag.Int("compare.large", 0, "rounds of the rows about a million keys or more; 0 means -compare.rounds")
	compareRows     = flag.String("compare.rows", "", "pattern of the rows to run, such as '^etcd: put'; all if empty")
	compareJSON     = flag.String("compare.json", "", "file for the figures of the comparison, as JSON lines")
	compareMarkdown = flag.String("compare.markdown", "", "file for the table of the comparison")
	comparePlot     = flag.String("compare.plot", "", "file for a picture of the comparison, as SVG")
)

// TestCompare makes the same requests to okapi, etcd and ZooKeeper, with three members each, and prints their costs. It
// has no limits; TestSpeedLimits has.
func TestCompare(t *testing.T) {
	wanted(t)
	compare(t, pairs(t), chosenRows(t))
}

// TestTargets is TestCompare for the rows that have a target.
func TestTargets(t *testing.T) {
	wanted(t)
	chosen := chosenRows(t)
	compare(t, pairs(t), func(row string) bool {
		return chosen(row) && slices.ContainsFunc(targets(), func(g target) bool { return g.row == row })
	})
}

// largeRounds returns the number of rounds for a large pair.
func largeRounds() int { return min(*compareRounds, cmp.Or(*compareLarge, *compareRounds)) }

// chosenRows returns the function that says whether a row was chosen.
func chosenRows(t *testing.T) func(row string) bool {
	pattern, err := regexp.Compile(*compareRows)
	if err != nil {
		t.Fatal(err)
	}
	return pattern.MatchString
}

// TestSpeedLimits measures the rows of TestCompare for which okapi makes a promise, and checks it.
func TestSpeedLimits(t *testing.T) {
	wanted(t)
	limits := []limit{
		{"etcd: put", perSecond, 2}, {"etcd: get, linearizable", perSecond, 1.5}, {"etcd: put", serverCPU, 3},
		{"ZooKeeper: create", perSecond, 3}, {"ZooKeeper: get", perSecond, 1.8}, {"ZooKeeper: create", serverCPU, 3},
	}
	c := compare(t, pairs(t), func(row string) bool { return slices.ContainsFunc(limits, func(l limit) bool { return l.row == row }) })
	for _, l := range limits {
		l.hold(c)
	}
}

const compareMembers = 3

// contestant is one of the measured clusters.
type contestant struct {
	name      string
	members   []*member
	zooKeeper bool // the protocol to measure
	// How a cluster differs from the others of the same kind; 0 for the values of the row.
	keys, connections int
	about             string // version and settings of a peer
	stockClient       string // the program test/stockclient, if the rows need it
	// meet is set if both contestants are measured at once. It waits until the other one is ready too.
	meet func()
}

// pair is okapi and a peer, or okapi twice with different settings.
type pair struct {
	name  string // beginning of its rows' names
	start func(t *testing.T) [2]*contestant
	// awake means that both clusters run while one is measured. Otherwise all clusters except the measured one are
	// paused: they keep their memory and use no processor time.
	awake bool
	// together means that both are measured at once, so that the machine is equally fast for them. It needs awake.
	together bool
	large    bool // Its clusters have a million keys or more, and a round takes long.
	rows     []row
}

// row is one comparison.
type row struct {
	name string
	// measure measures a contestant. Round 0 is for preparation and warm-up, and does not count.
	measure func(t *testing.T, c *contestant, round int) sample
}

// compare measures every row for every contestant in each round. Both clusters of a pair take turns, row by row, so
// that other load on the machine affects both.
func compare(t *testing.T, all []pair, chosen func(row string) bool) *comparison {
	if largeRounds() < 1 {
		t.Fatalf("%d rounds: want at least one", largeRounds())
	}
	c := &comparison{t: t, machine: showMachine(t)}
	for _, p := range all {
		p.rows = slices.DeleteFunc(slices.Clone(p.rows), func(r row) bool { return !chosen(p.name + ": " + r.name) })
		if len(p.rows) > 0 {
			t.Run(p.name, func(t *testing.T) { c.play(t, &p) })
		}
	}
	c.show()
	return c
}

// play measures all rows of a pair.
func (c *comparison) play(t *testing.T, p *pair) {
	both := p.start(t)
	if about := both[1].about; about != "" && !slices.Contains(c.peers, about) {
		c.peers = append(c.peers, about)
	}
	if !p.awake {
		for _, who := range both {
			pause(who.members)
		}
	}
	last := *compareRounds
	if p.large {
		last = largeRounds()
	}
	for round := range last + 1 {
		for _, r := range p.rows {
			samples := p.measure(t, r, both, round)
			if round == 0 {
				t.Logf("compare: %s: %s is ready", p.name, r.name)
			} else {
				c.add(p.name+": "+r.name, both, samples)
			}
		}
	}
}

// measure measures one round of a row.
func (p *pair) measure(t *testing.T, r row, both [2]*contestant, round int) [2]sample {
	if p.together {
		return measureTogether(t, r, both, round)
	}
	var samples [2]sample
	for i, who := range both {
		if !p.awake {
			resume(who.members)
			wake(t, who)
		}
		samples[i] = r.measure(t, who, round)
		if !p.awake {
			pause(who.members)
		}
	}
	return samples
}

// showMachine prints the properties of the machine that affect the figures. It fails the test on a tmpfs, where syncing
// costs nothing.
func showMachine(t *testing.T) string {
	t.Helper()
	const tmpfs = 0x01021994 // TMPFS_MAGIC
	dir := t.TempDir()
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		t.Fatal(err)
	}
	if fs.Type == tmpfs {
		t.Fatalf("%s is in memory: set TMPDIR to a folder on a disk", os.TempDir())
	}
	cpus, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		t.Fatal(err)
	}
	model := regexp.MustCompile(`(?m)^model name\s*: (.*)$`).FindSubmatch(cpus)
	if model == nil {
		model = [][]byte{nil, []byte(runtime.GOARCH)}
	}
	text := fmt.Sprintf("%d processors (%s), a random read of memory takes %v, a sync of 4 KiB %v in the median", runtime.NumCPU(), model[1],
		memoryLatency(), syncLatency(t, dir).Round(10*time.Microsecond))
	t.Log("compare: " + text)
	return text
}

// syncLatency returns the median time to append 4 KiB to a file and sync it.
func syncLatency(t *testing.T, dir string) time.Duration {
	t.Helper()
	f, err := os.Create(filepath.Join(dir, "sync"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	all := make([]time.Duration, 200)
	for i := range all {
		start := time.Now()
		if _, err := f.Write(make([]byte, 4<<10)); err != nil {
			t.Fatal(err)
		}
		if err := syscall.Fdatasync(int(f.Fd())); err != nil {
			t.Fatal(err)
		}
		all[i] = time.Since(start)
	}
	slices.Sort(all)
	return all[len(all)/2]
}
