package harness

import (
	"cmp"
	"flag"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// seedsPerDraw is more than any test uses in one run, so two draws share no seed.
const seedsPerDraw = 1_000_000

// SeedFlag defines a flag for the seed of a test, and returns a function that reads it. Without the flag the seed is 1,
// or what effort.Draw selects. A test that needs more seeds takes the ones that follow.
func SeedFlag(name, usage string) (seed func() uint64) {
	given := flag.Uint64(name, 0, usage+" (default 1, or what OKAPI_DRAW selects)")
	return func() uint64 { return cmp.Or(*given, effort.Draw()*seedsPerDraw+1) }
}
