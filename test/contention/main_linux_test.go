package contention

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/okapi-kv/okapi/test/harness"
)

var (
	handOvers   = flag.Int("contention.handovers", 100, "hand-overs at each place, at least")
	seedFlag    = harness.SeedFlag("contention.seed", "the seed of the faults")
	realServers = flag.Bool("contention.real", false, "run against three real ZooKeepers and three real etcds")
	secure      = flag.Bool("contention.secure", false, "our clients and etcd's use logins and TLS")
	only        = flag.String("contention.only", "", "a pattern for the places to use, such as curator/mutex")
)

const (
	// ttl is the timeout of all sessions and leases.
	ttl = 2 * time.Second
	// patience is how long the referee waits for something that must happen.
	patience = 60 * time.Second
	// envAgent makes the test binary run as an agent.
	envAgent = "OKAPI_CONTENTION_AGENT"
	// envCA makes an agent log in, and use TLS with the CA in this file.
	envCA                    = "OKAPI_CONTENTION_CA"
	loginUser, loginPassword = "worker", "secret"
)

// tools has the servers; TestMain sets it once.
var tools harness.Tools

func TestMain(m *testing.M) {
	if kind := os.Getenv(envAgent); kind != "" {
		runAgent(kind, os.Args[1], os.Args[2])
		return
	}
	flag.Parse()
	os.Exit(harness.Run(m, func(dir string, _ *harness.SharedServers) (err error) {
		if *realServers {
			tools, err = harness.PrepareOracle(dir)
		} else {
			tools, err = harness.PrepareServer(dir)
		}
		return err
	}))
}

// recipeTable has each recipe, with its counterpart in each family that is tested. "" is no counterpart: then our
// actors contend only with each other.
var recipeTable = []struct {
	name         string
	run          func(*place)
	counterparts map[string]string
}{
	{"mutex", runLock, map[string]string{curator: "InterProcessMutex", kazoo: "Lock", etcd: "concurrency.Mutex"}},
	{"election", runLock, map[string]string{curator: "LeaderLatch", kazoo: "Election", etcd: "concurrency.Election"}},
	{"rwmutex", runLock, map[string]string{curator: "InterProcessReadWriteLock", kazoo: "ReadLock, WriteLock", etcd: "RWMutex"}},
	{"semaphore", runLock, map[string]string{curator: "InterProcessSemaphoreV2", kazoo: "Semaphore", etcd: ""}},
	{"queue", runQueue, map[string]string{curator: "DistributedQueue", kazoo: "LockingQueue", etcd: "Queue.Enqueue"}},
	{"priority-queue", runQueue, map[string]string{curator: "DistributedPriorityQueue", kazoo: "LockingQueue", etcd: "PriorityQueue.Enqueue"}},
	{"barrier", runBarrier, map[string]string{curator: "DistributedBarrier", kazoo: "Barrier", etcd: "Barrier"}},
	{"double-barrier", runDoubleBarrier, map[string]string{curator: "DistributedDoubleBarrier", kazoo: "DoubleBarrier", etcd: "DoubleBarrier"}},
	{"counter", runNumbers, map[string]string{curator: "DistributedAtomicLong", kazoo: "Counter", etcd: ""}},
	{"ids", runNumbers, map[string]string{curator: "DistributedAtomicLong", kazoo: "Counter", etcd: ""}},
	{"group", runGroup, map[string]string{curator: "GroupMember", kazoo: "Party", etcd: ""}},
	{"config", runNumbers, map[string]string{curator: "SharedValue", etcd: ""}},
}

// The families, and the settings that all agents share.
const (
	curator, kazoo, etcd = "curator", "kazoo", "etcd"

	semaphoreLimit = 2
	participants   = 3
)

// TestContention uses all places at the same time, through all kinds of faults.
func TestContention(t *testing.T) {
	seed := seedFlag()
	t.Logf("the same faults again: go test ./contention -contention.seed=%d -contention.handovers=%d", seed, *handOvers)
	r := newReferee(t, seed)
	wanted := regexp.MustCompile(*only)
	for _, recipe := range recipeTable {
		for _, family := range []string{curator, kazoo, etcd} {
			if counterpart, ok := recipe.counterparts[family]; ok && wanted.MatchString(family+"/"+recipe.name) {
				r.addPlace(family, recipe.name, counterpart, recipe.run)
			}
		}
	}
	if len(r.places) == 0 {
		t.Fatalf("no place matches %q", *only)
	}
	defer report(t, r)
	r.run(drawFaults(seed, *handOvers), *handOvers)
}

// report ends the run, prints the table, and fails the test for each violation.
func report(t *testing.T, r *referee) {
	r.abort()
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "recipe\tfamily\tcounterpart\tours\tforeign\tfaults\tour holds lost\tstale writes refused\tforeign actors replaced\tviolations")
	for _, p := range r.places {
		counterpart := p.counterpart
		if counterpart == "" {
			counterpart = "(ours)"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%d\t%d\t%d\t%d\t%d\t%d\n", p.recipe, p.family, counterpart, p.count[ours].Load(),
			p.count[foreign].Load(), len(r.injected), p.lost.Load(), p.refused.Load(), p.replaced.Load(), len(p.violations))
		for _, violation := range p.violations[:min(3, len(p.violations))] {
			t.Errorf("%s: %s", p.path, violation)
		}
	}
	table.Flush()
	sorted := slices.Sorted(slices.Values(r.injected))
	for _, name := range slices.Compact(slices.Clone(sorted)) {
		n := len(slices.DeleteFunc(slices.Clone(sorted), func(other string) bool { return other != name }))
		fmt.Fprintf(&text, "%3d × %s\n", n, name)
	}
	t.Logf("hand-overs:\n%s", &text)
}
