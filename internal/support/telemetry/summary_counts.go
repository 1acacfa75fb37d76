package telemetry

import "time"

// Counts is a copy of a Summary at one moment, or the sum of several. The difference of two has the durations in
// between.
type Counts struct {
	Count   int64
	Total   time.Duration
	buckets [summaryBuckets]int64
}

// Add adds what a Summary has now. It does nothing for nil.
func (c *Counts) Add(s *Summary) {
	if s == nil {
		return
	}
	for i := range c.buckets {
		n := s.buckets[i].Load()
		c.buckets[i] += n
		c.Count += n
	}
	c.Total += s.Total()
}

// AddSince adds the durations that now has, and an earlier copy of the same Summary has not. If the Summary was reset
// in between, these are all of now.
func (c *Counts) AddSince(earlier, now *Counts) {
	for i := range now.buckets {
		if now.buckets[i] < earlier.buckets[i] {
			earlier = &Counts{}
			break
		}
	}
	for i := range c.buckets {
		c.buckets[i] += now.buckets[i] - earlier.buckets[i]
	}
	c.Count += now.Count - earlier.Count
	c.Total += now.Total - earlier.Total
}

// Mean returns the mean duration, or 0 if there is none.
func (c *Counts) Mean() time.Duration {
	if c.Count == 0 {
		return 0
	}
	return c.Total / time.Duration(c.Count)
}

// Quantile estimates the duration that a share of all did not exceed, or returns 0 if there is none. It assumes that
// the durations of a bucket are spread evenly. So it is wrong by at most 1 ms, or an eighth if that is more.
func (c *Counts) Quantile(share float64) time.Duration {
	wanted, begin := share*float64(c.Count), time.Duration(0)
	for i, n := range &c.buckets {
		end := bucketEnd(i) + time.Millisecond
		if n > 0 && wanted <= float64(n) {
			return begin + time.Duration(float64(end-begin)*wanted/float64(n))
		}
		wanted, begin = wanted-float64(n), end
	}
	return 0
}
