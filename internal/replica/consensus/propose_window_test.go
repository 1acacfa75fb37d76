package consensus

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// pipeline is a log with a rate and a delay. Each of its members has more commands than it can take.
type pipeline struct {
	PendingCommands
	windows        []window
	nowMS          int64
	submitted      []int64 // when, by the command's number
	served         []int64 // when it has passed the bottleneck
	applied        int
	cost, capacity int64
}

func (p *pipeline) Has(number uint64) bool { return int(number) >= p.applied }

// run lets half a minute pass. It returns the part of the rate that was used, and the mean time of a command.
func (p *pipeline) run(bytesPerMS, delayMS int64) (percent, tookMS int64) {
	const timeMS = 30_000
	first := p.applied
	for range timeMS {
		p.nowMS++
		for p.capacity += bytesPerMS; p.capacity >= p.cost && len(p.served) < len(p.submitted); p.capacity -= p.cost {
			p.served = append(p.served, p.nowMS)
		}
		if len(p.served) == len(p.submitted) {
			p.capacity = 0
		}
		logged := int64(0)
		for ; p.applied < len(p.served) && p.served[p.applied]+delayMS <= p.nowMS; p.applied++ {
			tookMS, logged = tookMS+p.nowMS-p.submitted[p.applied], logged+p.cost
		}
		for i := range p.windows {
			w := &p.windows[i]
			w.round.logged += logged
			for w.settle(p, 3, Time{WallMS: p.nowMS + 5*int64(i), MonotonicMS: p.nowMS}); w.admit(uint64(len(p.submitted)), p.cost, p.nowMS); {
				p.submitted = append(p.submitted, p.nowMS)
			}
		}
	}
	done := int64(p.applied - first)
	return 100 * done * p.cost / (bytesPerMS * timeMS), tookMS / done
}

// The window keeps the log busy and its queue short, while links and disks get slower and faster.
func TestWindowFollowsTheCluster(t *testing.T) {
	effort.Slow(t)
	for _, loud := range []int{1, 2, 3} {
		for _, cost := range []int64{8 << 10, 100_000, 1 << 20} {
			p := &pipeline{windows: make([]window, loud), cost: cost}
			for i := range p.windows {
				p.windows[i] = window{bytesMin: windowBytes, bytes: windowBytes, timeoutMS: 1000}
			}
			for _, c := range [][2]int64{{100_000, 1}, {100_000, 50}, {500_000, 10}, {50_000, 2}, {100_000, 1}} {
				rate, delayMS := c[0], c[1]
				limitMS := 2*max(delayMS, 4*(windowBytes+2*cost)/rate) + queueingMS
				if percent, tookMS := p.run(rate, delayMS); percent < 90 || tookMS > limitMS {
					t.Errorf("%d members, commands of %d, %d bytes/ms, %d ms: %d%% of the rate in %d ms, want 90%% in %d ms",
						loud, cost, rate, delayMS, percent, tookMS, limitMS)
				}
			}
		}
	}
}

func TestCommandWithoutOutcomeLeavesTheWindow(t *testing.T) {
	w := window{bytesMin: 100, bytes: 100, timeoutMS: 1000}
	w.admit(0, 500, 0)
	w.admit(1, 500, 0)
	for _, nowMS := range []int64{999, 1000} {
		if w.settle(new(pipeline), 1, Time{MonotonicMS: nowMS}); w.admit(2, 500, nowMS) != (nowMS == 1000) {
			t.Errorf("at %d ms, %d bytes are under way", nowMS, w.used)
		}
	}
}

func TestOnlyLargeCommandsLowerTheSmallestWindow(t *testing.T) {
	for cost, want := range map[int64]int64{1000: windowBytes, 100_000: windowBytes / 2} {
		w := window{bytesMin: windowBytes, bytes: windowBytes}
		w.admit(0, cost, 0)
		if w.settle(new(pipeline), 1, Time{MonotonicMS: roundMS}); w.bytes != want {
			t.Errorf("after a command of %d bytes, the window has %d, want %d", cost, w.bytes, want)
		}
	}
}
