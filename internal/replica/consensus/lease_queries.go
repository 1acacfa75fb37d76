package consensus

// questionsMax is how many sessions and leases one report may ask about, so that no step takes long. The rest goes with
// the next report.
const questionsMax = 16384

// Some questions only the leader can answer: whether a lease has been renewed, and how much time is left. Members ask
// with their reports, and the answers come with the leader's confirmation. So any number of clients share a round trip,
// and an answer is as certain as a confirmation. A report is sent at once if no other one with questions is open.
// Otherwise, new questions go with the next report.
//
// The end of a lease at this member answers nothing: the leader may have granted its id again since.

// leaseQuestion is one question about one id.
type leaseQuestion struct {
	number uint64
	at     int
	asked  Time
	id     int64
	renew  bool
	first  uint64 // the report that asked it first; 0: none yet, or none since the last answer
	open   bool   // the leader could not tell; it is asked again after the next tick
}

// leaseQueries has the questions of a member's clients. Every member has one, the leader too. A question always waits
// for the next report, even if an open one asks about the same id: the leader may have answered that with an older
// state.
type leaseQueries struct {
	most        int // questions in one report
	questions   []leaseQuestion
	fresh, said int    // questions that no report has yet, and that open reports have
	openReport  uint64 // the last report with questions that is not answered; 0: none
	cancelled   map[uint64]bool
}

// add adds the questions of a client.
func (a *leaseQueries) add(in LeaseQuery, now Time) {
	for i, id := range in.IDs {
		a.questions = append(a.questions, leaseQuestion{number: in.Number, at: i, asked: now, id: id, renew: in.Renew})
	}
	a.fresh += len(in.IDs)
}

// cancel drops the questions of a query at the next tick.
func (a *leaseQueries) cancel(number uint64) {
	if len(a.questions) == 0 {
		return
	}
	if a.cancelled == nil {
		a.cancelled = make(map[uint64]bool)
	}
	a.cancelled[number] = true
}

// ready tells whether a report should go out at once.
func (a *leaseQueries) ready() bool { return a.fresh > 0 && a.openReport == 0 }

// tick lets one tick pass. It drops the questions that were given up, and has the undecided ones asked again.
func (a *leaseQueries) tick() {
	a.keep(func(q *leaseQuestion) bool {
		q.open = false
		return !a.cancelled[q.number]
	})
	a.cancelled = nil
}

// restart has everything asked again, for a new leader.
func (a *leaseQueries) restart() {
	a.keep(func(q *leaseQuestion) bool {
		q.first, q.open = 0, false
		return true
	})
	a.openReport = 0
}

// report returns the questions for the report with that number: all unanswered ones, up to the limit of one report.
func (a *leaseQueries) report(number uint64, r tickEstimate) (renew []agedID, look []int64) {
	room := a.most - a.said
	for i := range a.questions {
		q := &a.questions[i]
		if q.open || q.first == 0 && room == 0 {
			continue
		}
		if q.first == 0 {
			q.first = number
			room--
			a.fresh--
			a.said++
		}
		if q.renew {
			renew = append(renew, agedID{q.id, r.age(q.asked)})
		} else {
			look = append(look, q.id)
		}
	}
	if a.said > 0 {
		a.openReport = number
	}
	return renew, look
}

// settle takes the leader's answers to questions that were first asked in that report or an earlier one.
func (a *leaseQueries) settle(ack *touchAck) (answers []LeaseAnswer) {
	if ack.decided && ack.report >= a.openReport {
		a.openReport = 0
	}
	gone, open := setOf(ack.gone), setOf(ack.open)
	left := make(map[int64]int64, len(ack.left))
	for _, l := range ack.left {
		left[l.id] = l.ms
	}
	a.keep(func(q *leaseQuestion) bool {
		if q.first == 0 || q.first > ack.report {
			return true
		}
		ms, looked := left[q.id]
		switch {
		case !ack.decided && !looked:
			return true
		case gone[q.id]:
			answers = append(answers, LeaseAnswer{Number: q.number, At: q.at})
		case q.renew && !open[q.id]:
			answers = append(answers, LeaseAnswer{Number: q.number, At: q.at, Known: true})
		case !q.renew && looked:
			answers = append(answers, LeaseAnswer{Number: q.number, At: q.at, Known: true, LeftMS: ms})
		default:
			q.first, q.open = 0, true
			return true
		}
		return false
	})
	return answers
}

// keep drops the questions for which fn returns false, and counts the others again.
func (a *leaseQueries) keep(fn func(*leaseQuestion) bool) {
	kept := a.questions[:0]
	a.fresh, a.said = 0, 0
	for i := range a.questions {
		q := a.questions[i]
		if !fn(&q) {
			continue
		}
		switch {
		case q.first != 0:
			a.said++
		case !q.open:
			a.fresh++
		}
		kept = append(kept, q)
	}
	a.questions = kept
	if len(kept) == 0 && cap(kept) > spareMax {
		a.questions = nil
	}
}

// setOf makes a set; nil for an empty list.
func setOf(ids []int64) map[int64]bool {
	if len(ids) == 0 {
		return nil
	}
	set := make(map[int64]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}
