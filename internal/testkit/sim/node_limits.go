package sim

import (
	"cmp"
	"math"
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// drawSizes draws the limits that all members of a run have. Most runs have low ones, so that they reach every limit;
// tiny values are as likely as medium ones. Some runs have the limits of production.
func drawSizes(rng *rand.Rand, cfg *Config) {
	if rng.IntN(5) == 0 {
		return
	}
	little := func(least, most float64) int {
		return int(math.Exp(math.Log(least) + rng.Float64()*(math.Log(most+1)-math.Log(least))))
	}
	// The slower the links, the more must be in flight.
	message, trips := little(100, 4000), int(cfg.DelayHi/(10*millisecond))
	cfg.Sizes = consensus.Limits{
		TailBytes: uint64(little(100, 16<<10)), KeptEntries: uint64(little(1, 100)),
		HeldBytes: uint64(little(16<<10, 1<<20)), HeldTimeouts: little(1, 20),
		BatchBytes: little(100, 4000), BatchCommands: little(1, 20),
		MessageBytes: uint64(message), InflightMessages: little(1, 20) + trips, InflightBytes: uint64(message * (little(1, 10) + trips)),
		ApplyBytes: uint64(little(100, 8000)), ForwardWindow: little(1, 8) + trips/2, ForwardedBytes: little(500, 20_000),
		Questions: little(1, 20), Expiries: little(1, 10), CaughtUpEntries: uint64(little(5, 1000)),
	}
	cfg.Sizes.WindowBytes = int64(cfg.Sizes.BatchBytes)
	cfg.Steps = state.Bounds{StepKeys: little(1, 100), StepBytes: little(100, 10_000), RecordBytes: little(100, 10_000), LargeKeys: 1}
	cfg.SegmentBytes = int64(little(32<<10, 128<<10))
	cfg.SnapshotBytes = uint64(little(1500, 60_000))
}

// snapshotTime returns the longest time that writing or sending a snapshot may take. Sometimes that is longer than the
// log behind the snapshot is kept.
func (w *World) snapshotTime() int64 {
	if w.healed {
		return 200 * millisecond
	}
	return 200*millisecond + w.cfg.SnapshotTime
}

// keptEntries returns how many entries of the log are kept behind a snapshot.
func (c *Config) keptEntries() uint64 { return cmp.Or(c.Sizes.KeptEntries, 5000) }
