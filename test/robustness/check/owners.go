package check

import (
	"cmp"
	"slices"
	"time"
)

// Fate says how a client ends its session or lease.
type Fate uint8

// The fates.
const (
	// Kept: the client keeps it alive until the end of the run.
	Kept Fate = iota
	// Abandoned: the client dies without a message.
	Abandoned
	// Closed: the client ended it, and got the answer.
	Closed
	// Left: it may have been closed, or it lived when the run ended. Nothing more is promised for it.
	Left
)

// Owner is a session or a lease, with the keys that are deleted when it ends.
type Owner struct {
	// Name is for messages.
	Name string
	// Session is true for a ZooKeeper session, and false for a lease.
	Session bool
	// Timeout is the timeout of the session, or the TTL of the lease.
	Timeout time.Duration
	Fate    Fate
	// Contacts are the answered requests of the client, in order.
	Contacts []Contact
	// Quit is when the client sent its last request, answered or not. Asked are the members to which it sent any.
	Quit  time.Duration
	Asked map[int]bool
	// Entered is when the client last sent its session to a member to resume it, answered or not.
	Entered time.Duration
	// Told is when the client learned that the session or lease had ended; 0 for never.
	Told time.Duration
}

// Contact is one request of an owner's client, by its beginning and its end.
type Contact struct {
	Call, Return time.Duration
	// Sure: the leader itself gave the owner its full time, because a session was opened or resumed, or a lease granted
	// or renewed.
	Sure bool
}

// Ask records that the client sends something to a member.
func (o *Owner) Ask(member int, at time.Duration) {
	if o.Asked == nil {
		o.Asked = map[int]bool{}
	}
	o.Quit, o.Asked[member] = at, true
}

// Enter records that the client sends its session to a member to resume it.
func (o *Owner) Enter(member int, at time.Duration) {
	o.Ask(member, at)
	o.Entered = at
}

// Meet records an answered request.
func (o *Owner) Meet(call, end time.Duration, sure bool) {
	o.Contacts = append(o.Contacts, Contact{call, end, sure})
}

// How long the keys of an owner may stay after its timeout.
const (
	// electionTimeout is the election timeout of the members. A new leader gives every session and lease its full time
	// and an election timeout.
	electionTimeout = time.Second
	// expirySlack covers rounded deadlines, reports of touches, a command and a watch on a busy machine.
	expirySlack = 2 * time.Second
	// stallMin is the shortest time without an acknowledged write that counts as a stall. Sessions and leases cannot
	// end then either.
	stallMin = 250 * time.Millisecond
)

// reportedPart: for this part of a session's timeout, a member answers the client without a confirmation by the leader.
// So an answer means that the leader knows of the answers that long before.
const reportedPart = 3

// alive returns until when an owner must live: its timeout after the last contact that the leader must know of.
func (o *Owner) alive() time.Duration {
	if len(o.Contacts) == 0 {
		return 0
	}
	known := o.Contacts[len(o.Contacts)-1].Call - o.Timeout/reportedPart
	last := time.Duration(0)
	for _, c := range o.Contacts {
		if c.Sure || c.Return <= known {
			last = max(last, c.Call)
		}
	}
	return last + o.Timeout
}

// OwnersLive checks that no session or lease ends while its client keeps it alive. It must not end before its timeout
// after the last contact has passed. The client itself may see the end, or a watch of its keys.
func OwnersLive(h *History) []error {
	var wrong complaints
	ends := h.ends()
	for _, o := range h.Owners {
		if o.Fate == Closed {
			continue
		}
		until := o.alive()
		if o.Told != 0 && o.Told < until {
			wrong.add("%s of %v, alive until %v at least, has ended at %v, contacts %v", o.Name, o.Timeout, until, o.Told, o.latest())
		}
		for _, e := range ends[o] {
			if e.Seen != 0 && e.Seen < until && o.Fate != Left {
				wrong.add("%s of %v, alive until %v at least, and %s is gone at %v, contacts %v", o.Name, o.Timeout, until, e.Key, e.Seen, o.latest())
			}
			if o.Fate == Kept && o.Told == 0 {
				wrong.add("%s of %v lives, and %s was deleted at revision %d", o.Name, o.Timeout, e.Key, e.Revision)
			}
		}
	}
	return wrong.all()
}

// latest returns the last contacts, for a finding.
func (o *Owner) latest() []Contact { return o.Contacts[max(0, len(o.Contacts)-5):] }

// OwnersGo checks that the keys of an ended owner are deleted once, all at one revision. If the client died, that must
// happen in time: after the timeout, an election timeout and a slack. The time starts again
//
//   - with each change of leaders in between;
//   - at the end of a pause of a member that the client had used, because the member then reads what the client had
//     sent;
//   - when members reach each other again, if the client had sent its session to one of them: it may resume the session
//     only then.
//
// The slack counts only while writes are acknowledged, because an end is a write too. That a member could not report
// its touches gives no more time.
func OwnersGo(h *History) []error {
	var wrong complaints
	keys, ends, vacancies := h.owned(), h.ends(), append(h.vacancies(), h.stalls()...)
	slices.SortFunc(vacancies, func(a, b vacancy) int { return cmp.Compare(a.from, b.from) })
	for _, o := range h.Owners {
		if o.Fate == Left || o.Fate == Kept && o.Told == 0 {
			continue
		}
		at := map[string]Event{}
		for _, e := range ends[o] {
			if _, twice := at[e.Key]; twice {
				wrong.add("%s: %s was deleted twice, at revision %d again", o.Name, e.Key, e.Revision)
			}
			if at[e.Key] = e; e.Revision != ends[o][0].Revision {
				wrong.add("%s: its keys went at two revisions, %d and %d", o.Name, ends[o][0].Revision, e.Revision)
			}
		}
		limit := o.deadline(vacancies, h.Pauses) + h.Grace
		for _, key := range keys[o] {
			e, gone := at[key]
			switch {
			case !gone:
				wrong.add("%s has ended and %s is still there", o.Name, key)
			case o.Fate == Abandoned && (e.Seen == 0 || e.Seen > limit):
				wrong.add("%s of %v was left at %v, and %s went at %v, want %v at most", o.Name, o.Timeout, o.Quit, key, e.Seen, limit)
			}
		}
	}
	return wrong.all()
}

// owned returns the keys of each owner, also those that its client never got an answer for.
func (h *History) owned() map[*Owner][]string {
	out := map[*Owner][]string{}
	sources := h.sources()
	for i, e := range h.Events {
		if by := sources[i].operation; by != nil && by.Owner != nil && e.Value != "" {
			out[by.Owner] = append(out[by.Owner], e.Key)
		}
	}
	return out
}

// ends returns the deletions of each owner's keys.
func (h *History) ends() map[*Owner][]Event {
	owners := map[string]*Owner{}
	for o, keys := range h.owned() {
		for _, key := range keys {
			owners[key] = o
		}
	}
	out := map[*Owner][]Event{}
	for _, e := range h.Events {
		if o := owners[e.Key]; o != nil && e.Value == "" {
			out[o] = append(out[o], e)
		}
	}
	return out
}

// vacancy is a time without a known leader: from the last answer in one term to the first in a later one.
type vacancy struct {
	from, to time.Duration
	// stall: the leader did not change, as far as clients know, but no write was acknowledged.
	stall bool
}

// vacancies returns the vacancies, by the terms in etcd's replies.
func (h *History) vacancies() []vacancy {
	first := map[uint64]time.Duration{}
	for _, o := range h.Operations {
		if o.Term == 0 || o.Outcome != Done || !o.Write() {
			continue
		}
		if at, known := first[o.Term]; !known || o.Return < at {
			first[o.Term] = o.Return
		}
	}
	last := map[uint64]time.Duration{}
	for _, o := range h.Operations {
		if o.Term != 0 && o.Outcome == Done && o.Write() {
			last[o.Term] = max(last[o.Term], o.Return)
		}
	}
	var out []vacancy
	before := uint64(0)
	for _, term := range sortedKeys(first) {
		if before != 0 {
			out = append(out, vacancy{from: min(last[before], first[term]), to: first[term]})
		}
		before = term
	}
	return out
}

// stalls returns the times when writes were pending and none was acknowledged.
func (h *History) stalls() (out []vacancy) {
	var writes []*Operation
	for _, o := range h.Operations {
		if o.Write() {
			writes = append(writes, o)
		}
	}
	slices.SortFunc(writes, func(a, b *Operation) int { return cmp.Compare(a.Return, b.Return) })
	last := time.Duration(0)
	for i, o := range writes {
		if o.Outcome != Done {
			continue
		}
		if o.Return-last >= stallMin {
			from := o.Call
			for j := i - 1; j >= 0 && writes[j].Return > last; j-- {
				from = min(from, writes[j].Call)
			}
			if from = max(from, last); o.Return-from >= stallMin {
				out = append(out, vacancy{from, o.Return, true})
			}
		}
		last = o.Return
	}
	return out
}

func sortedKeys(m map[uint64]time.Duration) []uint64 {
	var keys []uint64
	for k := range m {
		keys = append(keys, k)
	}
	return slices.SortedFunc(slices.Values(keys), cmp.Compare[uint64])
}

// Pause is a time when a member's process was stopped, or its network did not work.
type Pause struct {
	Member   int
	From, To time.Duration
	Network  bool
}

// deadline returns when the keys of an owner whose client died must be deleted. Vacancies must be in the order in which
// they begin.
func (o *Owner) deadline(vacancies []vacancy, pauses []Pause) time.Duration {
	limit := o.Quit + o.Timeout + expirySlack
	for _, p := range pauses {
		at, waits := o.Quit, o.Session && o.Asked[p.Member]
		if p.Network { // the leader may be behind it
			at, waits = o.Entered, o.Entered > 0
		}
		if waits && p.From <= at && p.To >= at {
			limit = max(limit, p.To+o.Timeout+expirySlack)
		}
	}
	for _, v := range vacancies {
		switch {
		case v.from > limit || v.to < o.Quit:
		case v.stall:
			limit += max(0, v.to-max(v.from, limit-expirySlack))
		default:
			limit = max(limit, v.to+o.Timeout+electionTimeout+expirySlack)
		}
	}
	return limit
}
