package robustness

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/test/harness"
)

var campaignMinutes = flag.Float64("campaign.minutes", 0, "how long TestCampaign goes on with new clusters, in minutes; 0 leaves it out")

const (
	// campaignFaults is the number of faults for each cluster: enough for all kinds, and few enough for a history that
	// can be checked.
	campaignFaults = 50
	// campaignRecoveryMax replaces recoveryMax. Among hundreds of kills there are elections that take several rounds.
	campaignRecoveryMax = 10 * time.Second
)

// TestCampaign runs TestFaults again and again, each time with a new cluster and the next seed, until its time is over.
// It continues after a failure, and sums up the results of all clusters.
func TestCampaign(t *testing.T) {
	if *campaignMinutes <= 0 {
		t.Skip("no -campaign.minutes")
	}
	if !harness.InMounts(t, tools) {
		return
	}
	kinds, length := possible(t), time.Duration(*campaignMinutes*float64(time.Minute))
	c := campaign{gaps: map[string][]time.Duration{}}
	for start, seed := time.Now(), faultSeed(); time.Since(start) < length; seed++ {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			c.clusters++
			r := newFaultRun(t, seed, draw(seed, kinds, campaignFaults))
			r.until = start.Add(length)
			defer c.add(r)
			r.run()
		})
		t.Logf("campaign: %v of %v: %s", time.Since(start).Round(time.Second), length, &c)
	}
	reportGaps(t, "campaign", c.gaps)
	judgeRecovery(t, "campaign", c.gaps[leaderKilled], campaignRecoveryMax)
	t.Logf("campaign: %s", &c)
}

// campaign sums up the results of its clusters.
type campaign struct {
	gaps                                                     map[string][]time.Duration // by kind of fault
	clusters, judged, faults, operations, writes, violations int
}

func (c *campaign) add(r *faultRun) {
	c.faults += len(r.faults)
	c.violations += len(r.complaints)
	for kind, gaps := range r.gaps() {
		c.gaps[kind] = append(c.gaps[kind], gaps...)
	}
	if !r.judged {
		return
	}
	c.judged++
	c.operations += len(r.operations)
	for _, o := range r.operations {
		if o.Write() {
			c.writes++
		}
	}
}

// String says what there is so far, in one line.
func (c *campaign) String() string {
	text := fmt.Sprintf("%d clusters, %d faults, %d operations checked (%d of them writes), violations %d",
		c.clusters, c.faults, c.operations, c.writes, c.violations)
	if broken := c.clusters - c.judged; broken > 0 {
		text += fmt.Sprintf("; %d clusters came to no end and were not checked", broken)
	}
	return text
}
