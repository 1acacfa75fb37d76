package server

import (
	"slices"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// A removed member deletes its old data only if the cluster has all of them, whether it ran at its removal or not.
func TestRemovedMemberNeedsProof(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	for _, event := range []string{"removed while it runs", "removed while it is down", "removed again by older copies"} {
		simulate(t, func(t *testing.T) {
			s := newSite(t, "serve", 3)
			s.env = []string{"OKAPI_AUTO_JOIN=true", smallSnapshots}
			a, b, c := s.machines[0], s.machines[1], s.machines[2]
			links := newPartitions(t, s.seekers()...)
			s.serve(a, b, c)
			a.lead()
			copyA, copyB := a.copyDisk(), b.copyDisk()
			c.write()
			if event == "removed while it is down" {
				s.down(c)
			}
			a.remove(c)
			time.Sleep(5 * time.Second)
			s.down(c)
			var want []string
			if event == "removed again by older copies" {
				want = []string{cluster.FormerFolder}
				a.mount(copyA)
				b.mount(copyB)
				s.serve(a, b)
				a.remove(c)
				links.cutOneWay(a.seeker, c.seeker) // So they do not see the fork.
				links.cutOneWay(b.seeker, c.seeker)
				c.up()
				time.Sleep(10 * time.Second)
				links.heal()
			}
			s.serve(c)
			if got := statusAt(t, c.client).Member.Disk.Former; !slices.Equal(got, want) {
				t.Errorf("%s: the former data are %q, want %q", event, got, want)
			}
		})
	}
}
