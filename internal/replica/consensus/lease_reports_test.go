package consensus

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/replica/lessor"
)

// TestAnswersToOldReports: a member remembers its last 64 reports. The answer to an older one counts no more.
func TestAnswersToOldReports(t *testing.T) {
	r := newReporter(&Options{TickMS: 100, Incarnation: 1})
	const sent = 100
	first := r.last + 1
	for i := range int64(sent) {
		r.touch(Touched{UpToMS: i}, Time{})
		r.report(Time{MonotonicMS: i}, 1, lessor.New(100))
	}
	for i, want := range map[int64]int64{sent - reportsKept - 1: -1 << 62, sent - reportsKept: sent - reportsKept} {
		r.confirmedAt = -1 << 62
		r.confirmed(&touchAck{term: 1, report: first + uint64(i)})
		if r.confirmedAt != want {
			t.Errorf("the answer to report %d of %d confirms all up to %d ms, want %d", i+1, sent, r.confirmedAt, want)
		}
	}
	if len(r.sent) != reportsKept {
		t.Errorf("%d reports are remembered, want %d", len(r.sent), reportsKept)
	}
}
