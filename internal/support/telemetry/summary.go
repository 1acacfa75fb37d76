package telemetry

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// Summary has the number, sum, minimum, maximum and quantiles of durations, like ZooKeeper's
// org.apache.zookeeper.server.metric.AvgMinMaxPercentileCounter.
//
// Adding a duration takes three atomic additions and allocates nothing. The zero value is ready. A value that is read
// while others add may not include all parts of the latest durations.
type Summary struct {
	count, total, longest atomic.Int64
	// shortestPlusOne is 0 before the first duration.
	shortestPlusOne atomic.Int64
	buckets         [summaryBuckets]atomic.Int64
}

// Durations are sorted into buckets by whole milliseconds. Up to 1 << summaryExact, each millisecond has its own
// bucket. Above, each doubling has the same number of buckets. So a quantile is wrong by at most an eighth.
const (
	summaryExact   = 3
	summaryBuckets = 24 << summaryExact
)

// bucketOf returns the bucket of a duration.
func bucketOf(d time.Duration) int {
	ms := uint64(d / time.Millisecond)
	if ms < 1<<summaryExact {
		return int(ms)
	}
	doubling := bits.Len64(ms) - summaryExact - 1
	return min(doubling<<summaryExact+int(ms>>doubling), summaryBuckets-1)
}

// bucketEnd returns the longest duration of a bucket, in whole milliseconds.
func bucketEnd(bucket int) time.Duration {
	if bucket < 1<<summaryExact {
		return time.Duration(bucket) * time.Millisecond
	}
	doubling := bucket>>summaryExact - 1
	first := uint64(bucket-doubling<<summaryExact) << doubling
	return time.Duration(first+1<<doubling-1) * time.Millisecond
}

// Add adds a duration. A negative one counts as 0.
func (s *Summary) Add(d time.Duration) {
	d = max(d, 0)
	s.count.Add(1)
	s.total.Add(int64(d))
	s.buckets[bucketOf(d)].Add(1)
	for old := s.longest.Load(); int64(d) > old && !s.longest.CompareAndSwap(old, int64(d)); {
		old = s.longest.Load()
	}
	for old := s.shortestPlusOne.Load(); (old == 0 || int64(d) < old-1) && !s.shortestPlusOne.CompareAndSwap(old, int64(d)+1); {
		old = s.shortestPlusOne.Load()
	}
}

// Observe adds a duration in seconds. With this method, a Summary is an observer of Prometheus.
func (s *Summary) Observe(seconds float64) { s.Add(time.Duration(seconds * float64(time.Second))) }

// Reset removes all durations.
func (s *Summary) Reset() {
	s.count.Store(0)
	s.total.Store(0)
	s.longest.Store(0)
	s.shortestPlusOne.Store(0)
	for i := range s.buckets {
		s.buckets[i].Store(0)
	}
}

// Count returns the number of durations.
func (s *Summary) Count() int64 { return s.count.Load() }

// Total returns the sum of the durations.
func (s *Summary) Total() time.Duration { return time.Duration(s.total.Load()) }

// CountAbove returns the number of durations above a limit. Those up to an eighth above it may be missing.
func (s *Summary) CountAbove(limit time.Duration) (n int64) {
	for i := bucketOf(limit) + 1; i < summaryBuckets; i++ {
		n += s.buckets[i].Load()
	}
	return n
}

// Max returns the longest duration, or 0 if there is none.
func (s *Summary) Max() time.Duration { return time.Duration(s.longest.Load()) }

// Min returns the shortest duration, or 0 if there is none.
func (s *Summary) Min() time.Duration { return time.Duration(max(s.shortestPlusOne.Load()-1, 0)) }

// histogram returns the number of durations. below has the number of those below 1 ms, 2 ms, 4 ms and so on up to 8 s,
// with keys in seconds.
func (s *Summary) histogram() (all uint64, below map[float64]uint64) {
	below = make(map[float64]uint64)
	bound := time.Millisecond
	for i := range s.buckets {
		if bound <= 8192*time.Millisecond && i == bucketOf(bound) {
			below[bound.Seconds()] = all
			bound *= 2
		}
		all += uint64(s.buckets[i].Load())
	}
	return all, below
}

// Quantile returns a duration, in whole milliseconds, that the given share of all durations did not exceed. It is at
// most an eighth too long, and not above Max. It is 0 if there is no duration.
func (s *Summary) Quantile(share float64) time.Duration {
	var total, seen int64
	for i := range s.buckets {
		total += s.buckets[i].Load()
	}
	wanted := int64(math.Ceil(share * float64(total)))
	for i := range s.buckets {
		if seen += s.buckets[i].Load(); seen >= wanted && seen > 0 {
			return min(bucketEnd(i), s.Max().Truncate(time.Millisecond))
		}
	}
	return 0
}
