package consensus

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/replica/lessor"
)

// TestAnswers is what a leader says of ids, by what it knows and how far it has applied.
func TestAnswers(t *testing.T) {
	l := lessor.New(100)
	l.Promote(0)
	const known, frozen, unknown = 1, 2, 3
	l.Set(known, 1000, 1)
	l.Set(frozen, 0, 1)
	if due := l.Tick(); len(due) != 1 || due[0].ID != frozen {
		t.Fatalf("%v are due", due)
	}
	for name, c := range map[string]struct {
		report  touch
		applied uint64
		want    *touchAck
	}{
		"nothing": {touch{}, 4, &touchAck{}},
		"known":   {touch{renew: []agedID{{known, 0}}, look: []int64{known}}, 5, &touchAck{left: []timeLeft{{known, 800}}}},
		"frozen": {touch{renew: []agedID{{frozen, 0}, {known, 0}}, look: []int64{frozen}}, 5,
			&touchAck{open: []int64{frozen}, left: []timeLeft{{frozen, 0}}}},
		"unknown":             {touch{renew: []agedID{{unknown, 0}, {known, 0}}}, 5, &touchAck{gone: []int64{unknown}}},
		"unknown, look":       {touch{look: []int64{unknown}}, 6, &touchAck{gone: []int64{unknown}}},
		"may have ended":      {touch{renew: []agedID{{known, 0}}}, 4, nil},
		"may have ended,look": {touch{look: []int64{known}}, 4, nil},
		"unknown as yet":      {touch{renew: []agedID{{known, 0}, {unknown, 0}}}, 4, nil},
		"unknown as yet,look": {touch{look: []int64{unknown}}, 4, nil},
	} {
		k := &leaseLeader{lessor: l}
		c.report.term, c.report.report = 3, 9
		if c.want != nil {
			c.want.term, c.want.report, c.want.decided = 3, 9, true
		}
		if diff := cmp.Diff(c.want, k.answer(&c.report, 5, c.applied), cmp.AllowUnexported(touchAck{}, timeLeft{})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// TestCheckEndsOnce: a leadership check that has ended is open no more, so that the next one can begin at once.
func TestCheckEndsOnce(t *testing.T) {
	k := &leaseLeader{lessor: lessor.New(100), reports: map[uint64]*touch{2: {report: 5}}, deferred: map[uint64]deferredAnswer{}, wanted: true}
	first := k.beginCheck()
	k.wanted = true
	if again := k.beginCheck(); first == 0 || again != 0 {
		t.Fatalf("check %d begins beside check %d", again, first)
	}
	if all := k.checked(first, 1, 1); len(all) != 1 || all[0].member != 2 {
		t.Errorf("it confirms %+v, want the report of member 2", all)
	}
	if all := k.checked(first, 1, 1); len(all) != 0 {
		t.Errorf("it confirms %+v once more", all)
	}
	if next := k.beginCheck(); next == 0 {
		t.Error("the next check does not begin")
	}
}

// TestChecksOfLeadership: the newest report of each member counts. Questions have leadership checked at once, or with
// the next tick if another check is open.
func TestChecksOfLeadership(t *testing.T) {
	k := newLeaseLeader(100)
	k.receive(2, &touch{report: 5})
	if k.beginCheck() != 0 {
		t.Error("leadership is checked for a report without questions")
	}
	question := func(report uint64) *touch { return &touch{report: report, look: []int64{1}} }
	k.receive(2, question(4))
	first := k.beginCheck()
	if first == 0 || len(k.checks) != 1 || k.checks[0].id != first || len(k.checks[0].reports) != 1 || k.checks[0].reports[2].report != 5 {
		t.Errorf("check %d has %+v, want report 5 of member 2", first, k.checks)
	}
	k.receive(2, question(6))
	k.receive(2, question(7))
	if k.beginCheck() != 0 {
		t.Error("a second check begins in the same tick")
	}
	k.tick()
	second := k.beginCheck()
	if second == 0 || len(k.checks) != 2 || k.checks[1].reports[2].report != 7 {
		t.Errorf("check %d after a tick: %+v, want one of report 7", second, k.checks)
	}
	k.receive(2, question(8))
	if k.beginCheck() != 0 {
		t.Error("a third check begins in the same tick")
	}
	if all := k.checked(second, 9, 9); len(all) != 1 || all[0].ack.report != 7 || len(k.checks) != 1 {
		t.Errorf("the second check confirms %+v", all)
	}
}

// TestExpiriesAreReleasedOnce: what has run out may end when the check that began afterwards has succeeded, and once.
func TestExpiriesAreReleasedOnce(t *testing.T) {
	k := newLeaseLeader(100)
	k.lessor.Promote(0)
	k.lessor.Set(7, 0, 1)
	check := k.tick()
	if check == 0 || len(k.due) > 0 {
		t.Fatalf("check %d; %v may end before it", check, k.due)
	}
	for range 2 {
		k.checked(check, 1, 1)
	}
	if len(k.due) != 1 || k.due[0].ID != 7 || len(k.expiring) > 0 {
		t.Errorf("%v may end, want 7 once; %d checks are open", k.due, len(k.expiring))
	}
	if again := k.tick(); again != 0 {
		t.Errorf("check %d begins for nothing", again)
	}
	k.lessor.Set(8, 0, 1)
	if next := k.tick(); next == 0 || next == check {
		t.Errorf("check %d begins after check %d", next, check)
	}
}

// TestReportToAnotherLeader: a report that was meant for the leader of another term counts for nothing.
func TestReportToAnotherLeader(t *testing.T) {
	o := newLeader(t)
	for _, term := range []uint64{o.term() - 1, o.term()} {
		o.receiveTouch(2, &touch{term: term, report: 1, low: true})
		_, waits := o.leases.reports[2]
		if low, known := o.disks.isLow(2); waits != (term == o.term()) || known != waits || low != waits {
			t.Errorf("in term %d, a report to the leader of term %d waits for its answer: %v; the disk is low: %v", o.term(), term, waits, low)
		}
	}
}

func TestKeepAlivesAreAnsweredWhileTheApplierLags(t *testing.T) {
	k, answered := newLeaseLeader(100), 0
	for applied := range uint64(30) {
		answered += len(k.answerDeferred(applied))
		k.confirmReports(map[uint64]*touch{2: {report: applied, renew: []agedID{{id: 7}}}}, applied+3, applied)
	}
	if answered != 9 {
		t.Errorf("%d answers, want one for each three entries", answered)
	}
}
