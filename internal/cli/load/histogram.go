package load

import (
	"math/bits"
	"time"
)

const (
	// Each power of two is divided into this many steps, so a time is exact to 0.8 %.
	stepBits = 7
	steps    = 1 << stepBits
	// The largest power of two is more than an hour.
	powers = 36
)

// Histogram counts durations. The zero value is empty.
type Histogram struct {
	counts  [powers * steps]uint32
	total   int64
	sum     time.Duration
	longest time.Duration
}

// Add counts a duration.
func (h *Histogram) Add(d time.Duration) {
	d = max(d, 0)
	h.counts[stepOf(d)]++
	h.total++
	h.sum += d
	h.longest = max(h.longest, d)
}

// stepOf returns the step of a duration. Each duration below 2*steps nanoseconds has a step of its own.
func stepOf(d time.Duration) int {
	power := max(0, bits.Len64(uint64(d))-stepBits-1)
	return min(power*steps+int(d>>power), powers*steps-1)
}

// Merge adds all durations of another histogram.
func (h *Histogram) Merge(from *Histogram) {
	for i, n := range from.counts {
		h.counts[i] += n
	}
	h.total += from.total
	h.sum += from.sum
	h.longest = max(h.longest, from.longest)
}

// Count returns the number of durations.
func (h *Histogram) Count() int64 { return h.total }

// Mean returns the mean duration.
func (h *Histogram) Mean() time.Duration { return h.sum / time.Duration(max(1, h.total)) }

// Longest returns the longest duration.
func (h *Histogram) Longest() time.Duration { return h.longest }

// CountUpTo returns how many durations are at most d.
func (h *Histogram) CountUpTo(d time.Duration) (n int64) {
	for _, some := range h.counts[:stepOf(d)+1] {
		n += int64(some)
	}
	return n
}

// Quantile returns the duration that this share of all durations does not exceed. With 0.5 it is the median.
func (h *Histogram) Quantile(share float64) time.Duration {
	left := int64(share * float64(h.total))
	for i, n := range h.counts {
		if left -= int64(n); left < 0 {
			power := max(0, i/steps-1)
			return min(time.Duration(i-power*steps+1)<<power-1, h.longest)
		}
	}
	return h.longest
}
