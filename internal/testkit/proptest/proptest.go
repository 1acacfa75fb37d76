// Package proptest runs property tests with a fixed seed. rapid alone takes a random seed, so a test could pass for its
// author and fail for the next person.
package proptest

import (
	"flag"
	"strconv"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// Check is rapid.Check with the seed that OKAPI_DRAW selects. The flag -rapid.seed overrides it.
func Check(t rapid.TB, property func(*rapid.T)) {
	t.Helper()
	setSeed()
	rapid.Check(t, property)
}

// Slice lets the properties of a slow test run only n cases, unless tests run all their cases or -rapid.checks gives
// another number. The number is a flag of the process, so the test must not be parallel.
func Slice(t *testing.T, n int) {
	checks := flag.Lookup("rapid.checks")
	if effort.Long() || checks.Value.String() != checks.DefValue {
		return
	}
	t.Setenv("OKAPI_PROPTEST_SLICE", "1") // It fails a parallel test.
	_ = checks.Value.Set(strconv.Itoa(n)) // It accepts each int.
	t.Cleanup(func() { _ = checks.Value.Set(checks.DefValue) })
}

// setSeed sets the flag once, because parallel tests read it. rapid counts up from the seed, so the seeds of two draws
// are far apart.
var setSeed = sync.OnceFunc(func() {
	if seed := flag.Lookup("rapid.seed").Value; seed.String() == "0" {
		_ = seed.Set(strconv.FormatUint(effort.Seed()<<32, 10)) // It accepts each uint64.
	}
})
