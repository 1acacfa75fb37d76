// Package differential runs random scripts against okapi and the real etcd, step by step, and compares every reply:
// etcd is the specification of etcd's API.
//
// A script is a list of steps that are drawn from one seed (script_test.go, kv_test.go, lease_test.go, watch_test.go).
// Requests use plain gRPC clients, so that every field can be set and every field of a reply is compared
// (side_test.go). Both servers start empty. During a script they are killed and started again (run_test.go), or start
// again from a backup of one of them (restore_test.go).
//
// compare_test.go has the comparison, the masked fields and the explained differences. Watch streams are recorded and
// compared when nothing is pending (stream_test.go). A script that finds a difference is shrunk (shrink_test.go).
package differential

import (
	"flag"
	"os"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

var (
	// seedFlag is the seed of the first script. The next script has the next seed.
	seedFlag = harness.SeedFlag("seed", "seed of the first script")
	// opsFlag is the total number of operations.
	opsFlag = flag.Int("ops", 0, "operations to run on okapi and on etcd (default 2000, or 5000 with OKAPI_LONG)")
	// selfOpsFlag is the total number for two etcds.
	selfOpsFlag = flag.Int("self-ops", 1000, "operations to run on two etcds")
	// shrinkFlag limits the runs for shrinking a script.
	shrinkFlag = flag.Int("shrink", 150, "runs that may be spent on making a failing script smaller")
	// verboseFlag shows what a script does.
	verboseFlag = flag.Bool("show", false, "print each step and its answer")
)

// tools has the servers; TestMain sets it once.
var tools harness.Tools

func TestMain(m *testing.M) {
	os.Exit(harness.Run(m, func(dir string, _ *harness.SharedServers) (err error) {
		tools, err = harness.PrepareOracle(dir)
		return err
	}))
}
