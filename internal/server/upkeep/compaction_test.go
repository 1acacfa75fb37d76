package upkeep

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// minutely is the history of a store that gets one revision a minute, as seen by one of two members.
type minutely struct {
	began time.Time
	// leader is the number of the member that leads, and number that of this one.
	leader *atomic.Int64
	number int64
	// refused is the minute of a compaction that fails.
	refused int64
	done    chan<- compaction
}

type compaction struct{ leader, minute, at int64 }

func (m minutely) minute() int64 { return int64(time.Since(m.began) / time.Minute) }

func (m minutely) leads() bool { return m.leader.Load() == m.number }

func (m minutely) revision() int64 { return 1 + m.minute() }

func (m minutely) compact(_ context.Context, at int64) bool {
	if m.minute() == m.refused {
		return false
	}
	m.done <- compaction{m.number, m.minute(), at}
	return true
}

// TestHistoryOfAMember: a compactor sees the revision of its member, and compacts the history of the cluster. It counts
// as done if somebody else was faster.
func TestHistoryOfAMember(t *testing.T) {
	t.Parallel()
	m := running(t)
	for range 3 {
		if _, err := m.replica.Propose(t.Context(), command.Caller{}, &command.Put{Key: "a"}); err != nil {
			t.Fatal(err)
		}
	}
	h := memberHistory{m}
	if !h.leads() || h.revision() != 4 {
		t.Errorf("it leads: %v, and is at revision %d, want 4", h.leads(), h.revision())
	}
	for _, c := range []struct {
		at   int64
		want bool
	}{{3, true}, {2, true}, {99, false}} {
		if got := h.compact(t.Context(), c.at); got != c.want {
			t.Errorf("compacted at %d: %v, want %v", c.at, got, c.want)
		}
	}
	m.replica.Store().Read(func(v state.View) {
		if at := v.CompactRevision(); at != 3 {
			t.Errorf("the history is compacted at %d, want 3", at)
		}
	})
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if h.compact(stopped, 4) {
		t.Error("a member that stops has compacted")
	}
}

// TestCompactorRuns: a member with --auto-compaction-retention compacts until it stops, and another one never begins.
func TestCompactorRuns(t *testing.T) {
	for flag, runs := range map[string]bool{"auto-compaction-retention=1h": true, "auto-compaction-retention=0": false} {
		synctest.Test(t, func(t *testing.T) {
			m := assembled(t, load(t, "data-dir=/data", "listen-peer-urls=http://127.0.0.1:3", flag), nil)
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() { ended <- m.runCompactor(ctx) }()
			if synctest.Wait(); (len(ended) == 0) != runs {
				t.Errorf("%s: it runs: %v, want %v", flag, len(ended) == 0, runs)
			}
			stop()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
	}
}

// TestCompactor: in five hours, history is compacted at the same times and revisions as in etcd, and only by the
// leader.
func TestCompactor(t *testing.T) {
	for _, c := range []struct {
		name      string
		period    time.Duration
		revisions int64
		refused   int64
		until     int64 // the minute in which the second member becomes the leader
		want      []compaction
	}{
		{name: "half an hour", period: 30 * time.Minute, until: 100, want: []compaction{
			{0, 30, 1}, {0, 60, 28}, {0, 90, 58}, {1, 102, 70}, {1, 132, 100}, {1, 162, 130}, {1, 192, 160}, {1, 222, 190}, {1, 252, 220}, {1, 282, 250},
		}},
		{name: "an hour, once refused", period: time.Hour, refused: 120, until: 300, want: []compaction{{0, 60, 1}, {0, 126, 61}, {0, 186, 121}, {0, 246, 181}}},
		{name: "three hours, hourly from then on", period: 3 * time.Hour, until: 300, want: []compaction{{0, 180, 1}, {0, 240, 55}}},
		{name: "all but 285 revisions", revisions: 285, until: 292, want: []compaction{{0, 285, 1}, {0, 290, 6}, {1, 295, 11}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				var leader atomic.Int64
				done := make(chan compaction, 100)
				for number := range int64(2) {
					h := minutely{began: time.Now(), leader: &leader, number: number, refused: c.refused, done: done}
					go (&compactor{history: h, clock: clock.Real{}, period: c.period, revisions: c.revisions}).run(ctx)
				}
				time.Sleep(time.Duration(c.until)*time.Minute - time.Second)
				leader.Store(1)
				time.Sleep(time.Duration(300-c.until) * time.Minute)
				stop()
				synctest.Wait()
				close(done)
				var got []compaction
				for one := range done {
					got = append(got, one)
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("compacted by (leader, in minute, at revision) %v, want %v", got, c.want)
				}
			})
		})
	}
}
