// Package check checks the records of clients of both protocols against the promises of one cluster. It does not know
// the cluster: the input is a History, and the output are the findings. Each promise has its own file and function.
package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Outcome is what a client knows about an operation that it began.
type Outcome uint8

// The outcomes. If the client is not sure, the outcome is Unknown.
const (
	// Done: there was an answer, and a write has made its changes.
	Done Outcome = iota
	// Refused: there was an answer, the operation has its place in the order, and it changed nothing, because a
	// comparison failed or a znode was missing.
	Refused
	// NotDone: the operation was not applied and never will be. The server says so, or the client knows it.
	NotDone
	// Unknown: the operation may have been applied, or may still be.
	Unknown
)

// Operation is one call of one client. All times are from one monotonic clock, since the beginning of the run.
type Operation struct {
	// Client is the client, which makes one call at a time, and Member is where it called.
	Client, Member int
	// ZooKeeper is true for a call of ZooKeeper's protocol, and false for etcd's.
	ZooKeeper bool
	// Kind is the operation's name, for messages.
	Kind         string
	Call, Return time.Duration
	Outcome      Outcome
	// Revision is from etcd's reply, and Zxid from ZooKeeper's; 0 without a reply.
	Revision, Zxid int64
	// Term is the raft term in etcd's reply.
	Term uint64
	// Changes are the changes that a write makes at once, if it is done.
	Changes []Change
	// Expected is the value that a conditional write requires; "" for no key.
	Conditional bool
	Expected    string
	// Read is the answer to a read; nil for other operations, or without an answer.
	Read *Reading
	// Owner is the session or lease with which new keys are deleted; nil for keys that stay.
	Owner *Owner
}

// Write returns whether the operation may change something.
func (o *Operation) Write() bool { return len(o.Changes) > 0 }

// Answered returns whether the operation has its place in the order.
func (o *Operation) Answered() bool { return o.Outcome == Done || o.Outcome == Refused }

// String formats the operation for a finding.
func (o *Operation) String() string {
	return fmt.Sprintf("%s of client %d at member %d (%v to %v, revision %d, zxid %#x, changes %v, read %v)",
		o.Kind, o.Client, o.Member+1, o.Call.Round(time.Millisecond), o.Return.Round(time.Millisecond), o.Revision, o.Zxid, o.Changes, o.Read)
}

// Change is what a write does to one key. A znode has the key that etcd's clients see.
type Change struct {
	Key string
	// Value is unique among all changes; "" deletes the key.
	Value string
	// Sequential: the server appends a number to Key. Without a reply the client does not know it.
	Sequential bool
}

// Reading is the answer to a read of one key.
type Reading struct {
	Key string
	// Value is the value; "" if the key does not exist.
	Value string
	// Fresh: the read guarantees the newest value (a linearizable get, or a sync and a getData).
	Fresh bool
	// Mzxid is the Mzxid in the Stat.
	Mzxid int64
}

// String formats the reading for a finding.
func (r *Reading) String() string {
	if r == nil {
		return "nothing"
	}
	return fmt.Sprintf("%s=%q", r.Key, r.Value)
}

// Event is a change in the reference. A watch reads the reference from the first revision on, when the cluster is
// quiet.
type Event struct {
	Revision   int64
	Key, Value string // Value is "" for a deletion
	// Seen is when a watch first received the event during the load; 0 for never.
	Seen time.Duration
}

// History is everything that is known of a run.
type History struct {
	Operations []*Operation
	// Events are in the order of their revisions.
	Events []Event
	// Owners are the sessions and leases with keys.
	Owners []*Owner
	// Pauses are the times when a member was stopped or its network did not work.
	Pauses []Pause
	// Contents is the data of each member at the end.
	Contents []map[string]string
	// Grace is added to the time that the keys of an abandoned owner may stay. It is for a busy machine.
	Grace time.Duration
}

// Checkers has all checkers, by the promise that they check.
var Checkers = map[string]func(*History) []error{
	"nothing acknowledged is lost":            NothingLost,
	"numbers never go back":                   NeverBack,
	"one command has one number":              OneNumber,
	"reads are never stale":                   NeverStale,
	"clients see one register":                Linearizable,
	"owners live as long as they are alive":   OwnersLive,
	"what an owner leaves goes once, in time": OwnersGo,
}

// Names returns the promises, sorted.
func Names() []string {
	var names []string
	for name := range Checkers {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// complaints collects findings. After the first few, it only counts them.
type complaints struct {
	errs    []error
	dropped int
}

const complaintsMax = 10

func (c *complaints) add(format string, args ...any) {
	if len(c.errs) < complaintsMax {
		c.errs = append(c.errs, fmt.Errorf(format, args...))
		return
	}
	c.dropped++
}

func (c *complaints) all() []error {
	if c.dropped > 0 {
		c.errs = append(c.errs, fmt.Errorf("and %d more", c.dropped))
	}
	return c.errs
}

// source is what has made an event.
type source struct {
	operation *Operation
	owner     *Owner
}

// sources returns what has made each event; an empty source if that is not known. A put is found by its value, and a
// deletion by its key, and by its revision if a client knows that.
func (h *History) sources() []source {
	out := make([]source, len(h.Events))
	puts, deletions, owned := map[string]*Operation{}, map[string][]*Operation{}, map[string]*Owner{}
	for _, o := range h.Operations {
		for _, c := range o.Changes {
			if c.Value != "" {
				puts[c.Value] = o
			} else if o.Outcome == Done || o.Outcome == Unknown {
				deletions[c.Key] = append(deletions[c.Key], o)
			}
		}
	}
	for i, e := range h.Events {
		if e.Value != "" {
			if out[i].operation = puts[e.Value]; out[i].operation != nil {
				owned[e.Key] = out[i].operation.Owner
			}
			continue
		}
		if found := deletion(deletions[e.Key], e); found >= 0 {
			out[i].operation = deletions[e.Key][found]
			deletions[e.Key] = slices.Delete(deletions[e.Key], found, found+1)
		} else {
			out[i].owner = owned[e.Key]
		}
	}
	return out
}

// deletion returns the operation that has made a deletion, the most certain one first; -1 if there is none.
func deletion(by []*Operation, e Event) int {
	for _, fits := range []func(*Operation) bool{
		func(o *Operation) bool { return o.Outcome == Done && o.Revision == e.Revision && !o.ZooKeeper },
		func(o *Operation) bool { return o.Outcome == Done && o.ZooKeeper },
		func(o *Operation) bool { return o.Outcome == Unknown },
	} {
		if i := slices.IndexFunc(by, fits); i >= 0 {
			return i
		}
	}
	return -1
}

// revisions returns the revision of each write in the reference.
func (h *History) revisions(sources []source) map[*Operation]int64 {
	out := map[*Operation]int64{}
	for i, s := range sources {
		if s.operation != nil {
			out[s.operation] = h.Events[i].Revision
		}
	}
	return out
}

// byCall and byReturn return the operations in the order of their beginnings and ends.
func byCall(ops []*Operation) []*Operation {
	return slices.SortedFunc(slices.Values(ops), func(a, b *Operation) int { return cmp.Compare(a.Call, b.Call) })
}

func byReturn(ops []*Operation) []*Operation {
	return slices.SortedFunc(slices.Values(ops), func(a, b *Operation) int { return cmp.Compare(a.Return, b.Return) })
}

// names returns whether a key is the key of this change.
func (c Change) names(key string) bool {
	if c.Sequential {
		return strings.HasPrefix(key, c.Key)
	}
	return c.Key == key
}
