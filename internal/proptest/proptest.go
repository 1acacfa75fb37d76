// Package proptest runs property tests with a fixed seed. rapid alone takes a random seed, so a test could pass for its
// author and fail for the next person.
package proptest

import (
	"flag"
	"strconv"
	"sync"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/effort"
)

// Check is rapid.Check with the seed that OKAPI_DRAW selects. The flag -rapid.seed overrides it.
func Check(t rapid.TB, property func(*rapid.T)) {
	t.Helper()
	setSeed()
	rapid.Check(t, property)
}

// setSeed sets the flag once, because parallel tests read it. rapid counts up from the seed, so the seeds of two draws
// are far apart.
var setSeed = sync.OnceFunc(func() {
	if seed := flag.Lookup("rapid.seed").Value; seed.String() == "0" {
		_ = seed.Set(strconv.FormatUint(effort.Seed()<<32, 10)) // It accepts each uint64.
	}
})
