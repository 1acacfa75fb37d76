package zkdifferential

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/test/harness"
)

var (
	seedFlag     = harness.SeedFlag("zk.seed", "the seed of the first script; each script after it has the next one")
	opsFlag      = flag.Int("zk.ops", 10_000, "how many requests are sent to each server at least; a quarter of them where ZooKeeper is compared with itself, and in each special manner")
	movedOpsFlag = flag.Int("zk.moved-ops", 1000, "how many requests are sent at least in scripts that go on from a backup")
	keepFlag     = flag.Int("zk.keep", 1, "how many differences are looked for")
)

// tools has the server, and lasting the servers that several tests share. TestMain sets them once.
var (
	tools   harness.Tools
	lasting *harness.SharedServers
)

func TestMain(m *testing.M) {
	os.Exit(harness.Run(m, func(dir string, l *harness.SharedServers) (err error) {
		lasting = l
		tools, err = harness.PrepareServer(dir)
		return err
	}))
}

// pair are the two servers.
type pair struct {
	t     *testing.T
	fresh [2]func() *harness.Member
	// running are the processes; nil before the first script and after a difference.
	running [2]*harness.Member
	servers [2]*server
	// restore starts the second member with the files of the first; see stepMove.
	restore func(from, to *harness.Member) error
	// ready waits until a started member can be compared. If it is nil, a member that serves is ready.
	ready func(*harness.Member)
	// loose and reads are as in server.
	loose, reads bool
}

// start starts both servers with empty directories, unless they are running.
func (p *pair) start() {
	p.t.Helper()
	if p.servers[0] != nil {
		return
	}
	for i, fresh := range p.fresh {
		p.running[i] = fresh()
		p.running[i].Start()
	}
	for i, m := range p.running {
		m.WaitReady()
		if p.ready != nil {
			p.ready(m)
		}
		p.servers[i] = &server{name: m.Name, address: m.ZooKeeper, loose: p.loose, reads: p.reads}
	}
}

func (p *pair) stop() {
	for i, m := range p.running {
		if m != nil {
			m.Kill()
		}
		p.running[i], p.servers[i] = nil, nil
	}
}

// run runs a script at both servers at the same time, and compares the answers. After a difference it stops both,
// because their data may differ too.
func (p *pair) run(sc script) (*difference, *trace) {
	p.t.Helper()
	p.start()
	var traces [2]*trace
	var errs [2]error
	done := make(chan int)
	meeting := newMeeting(p)
	for i, s := range p.servers {
		s.move = meeting.come
		go func() {
			defer close(meeting.ended[i])
			traces[i], errs[i] = s.do(sc)
			done <- i
		}()
	}
	<-done
	<-done
	var d *difference
	if traces[0] != nil && traces[1] != nil {
		d = compare(sc, traces[0], traces[1])
	}
	if d == nil && (errs[0] != nil || errs[1] != nil) {
		d = &difference{step: len(sc), what: fmt.Sprintf("%v against %v", errs[0], errs[1])}
	}
	if d != nil {
		p.stop()
	}
	return d, traces[0]
}

// quiet is a testing.TB that never prints the servers' logs, to keep them out of the report of a difference.
type quiet struct{ testing.TB }

// Failed implements testing.TB.
func (quiet) Failed() bool { return false }

// zookeeperAndOkapi returns the two servers to compare.
func zookeeperAndOkapi(t *testing.T) *pair {
	p := &pair{t: t, fresh: [2]func() *harness.Member{newZooKeeper(t), func() *harness.Member {
		return harness.NewCluster(quiet{t}, tools, 1, harness.LikeZooKeeper...).Members[0]
	}}}
	t.Cleanup(p.stop)
	return p
}

func newZooKeeper(t *testing.T) func() *harness.Member {
	jars := harness.RequireJars(t)
	return func() *harness.Member { return harness.NewZooKeeper(t, jars) }
}

// TestRandom compares okapi with ZooKeeper.
func TestRandom(t *testing.T) { compareScripts(t, zookeeperAndOkapi(t), *opsFlag, generate) }

// TestZooKeeperWithItself compares ZooKeeper with ZooKeeper. What differs there is undefined, and the comparison must
// ignore it.
func TestZooKeeperWithItself(t *testing.T) {
	p := &pair{t: t, fresh: [2]func() *harness.Member{newZooKeeper(t), newZooKeeper(t)}}
	t.Cleanup(p.stop)
	compareScripts(t, p, *opsFlag/4, generate)
}

// compareScripts runs scripts until at least enough requests were sent.
func compareScripts(t *testing.T, p *pair, enough int, generate func(seed uint64) script) {
	start := time.Now()
	kinds, outcomes := map[string]int{}, map[string]int{}
	ops, scripts, found := 0, 0, 0
	for seed := seedFlag(); ops < enough && found < *keepFlag; seed++ {
		sc := generate(seed)
		d, tr := p.run(sc)
		tr.count(outcomes)
		ops += sc.ops()
		scripts++
		sc.count(kinds)
		if d != nil {
			found++
			p.report(t, seed, sc, d)
		}
	}
	t.Logf("seed %d: %d scripts, %d requests in %v, %d differences\nrequests: %s\nanswers: %s",
		seedFlag(), scripts, ops, time.Since(start).Round(time.Second), found, counts(kinds), counts(outcomes))
}

func counts(of map[string]int) string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(of)) {
		out = append(out, fmt.Sprintf("%s %d", name, of[name]))
	}
	return strings.Join(out, ", ")
}

// report shrinks a script that shows a difference, and fails the test.
func (p *pair) report(t *testing.T, seed uint64, sc script, d *difference) {
	t.Helper()
	t.Logf("seed %d: %s\nnow the script is made smaller", seed, d) // in case there is no time to shrink it
	small, smallD := shrink(sc, d, func(sc script) *difference { d, _ := p.run(sc); return d })
	t.Errorf("seed %d: a difference\n%s\nthe script, shrunk from %d requests to %d:\n%s\nto run it again: cd test && go test ./zkdifferential -run '^%s$' -zk.seed=%d -zk.ops=1",
		seed, smallD, sc.ops(), small.ops(), small, t.Name(), seed)
}
