package foreign

import "time"

const (
	// zkRequestsFirst is how many requests may be under way at first.
	zkRequestsFirst = 16
	// zkRequestsMin and zkRequestsMax are the limits of this number. A server answers as many in a few milliseconds,
	// so no other client waits much longer.
	zkRequestsMin, zkRequestsMax = 8, 64
	// zkSlow is how much longer than the fastest answer one may take. If it takes longer, the server has enough to do.
	zkSlow = 10 * time.Millisecond
)

// zkPace decides how many requests may be under way: half as many when an answer is slow, and one more when as many
// answers in a row were not.
type zkPace struct {
	now     int // requests that may be under way; 0 at first
	good    int // answers in time since the last change
	fastest time.Duration
	// halved is when the number was last halved. Slow answers to earlier requests have the same reason, and do not
	// count.
	halved time.Time
}

// most returns how many requests may be under way.
func (p *zkPace) most() int {
	if p.now == 0 {
		return zkRequestsFirst
	}
	return p.now
}

// answered counts an answer.
func (p *zkPace) answered(sent, arrived time.Time) {
	took := arrived.Sub(sent)
	if p.fastest == 0 || took < p.fastest {
		p.fastest = took
	}
	switch {
	case took-p.fastest > zkSlow && sent.After(p.halved):
		p.now, p.good, p.halved = max(p.most()/2, zkRequestsMin), 0, arrived
	case took-p.fastest > zkSlow:
	case p.good < p.most():
		p.good++
	default:
		p.now, p.good = min(p.most()+1, zkRequestsMax), 0
	}
}
