package telemetry

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Traffic records the requests of clients while somebody watches them, and logs slow requests. Any other request costs
// one read of a pointer. The zero value is ready, and logs nothing.
type Traffic struct {
	slow *slowRequests // set before clients are served
	// OnNotable is called with each slow or large request. It may be nil. Set it before clients are served.
	OnNotable func(r Request)
	mu        sync.Mutex // for Begin and End
	// samples are the open samples, or nil if there are none. The list is replaced as a whole, and never changed.
	samples atomic.Pointer[[]*TrafficSample]
}

// The protocols of requests.
const (
	ProtocolEtcd      = "etcd"
	ProtocolZooKeeper = "ZooKeeper"
)

// Request is a request that was answered.
type Request struct {
	// Protocol is ProtocolEtcd or ProtocolZooKeeper. Kind is the name of the request in the protocol. Name is its znode
	// or key, if it has one. Client is the address of the client.
	Protocol, Kind, Name, Client string
	// User is the etcd user, if there is one.
	User string
	// End is the end of the range, if the request has one. Then Name is its beginning.
	End  string
	Took time.Duration
	// Bytes is the size of the request, AnswerBytes the size of the answer.
	Bytes, AnswerBytes int
}

// The sizes from which a request or its answer is large.
const (
	largeRequestBytes = 100_000
	largeAnswerBytes  = 4 << 20
)

// IsLarge reports whether a request with these sizes should be passed to Note, however fast it was.
func IsLarge(bytes, answerBytes int) bool {
	return bytes >= largeRequestBytes || answerBytes >= largeAnswerBytes
}

// Wants reports whether a request with this duration should be passed to Note. If not, the caller need not find out its
// details.
func (t *Traffic) Wants(took time.Duration) bool {
	return t != nil && (t.samples.Load() != nil || t.slow != nil && took > t.slow.over)
}

// Note adds a request to all open samples, and logs it if it was slow.
func (t *Traffic) Note(r Request) {
	if t == nil {
		return
	}
	isSlow := t.slow != nil && r.Took > t.slow.over
	if isSlow {
		t.slow.log(&r)
	}
	if t.OnNotable != nil && (isSlow || IsLarge(r.Bytes, r.AnswerBytes)) {
		t.OnNotable(r)
	}
	looks := t.samples.Load()
	if looks == nil {
		return // The last sample has just ended.
	}
	for _, l := range *looks {
		l.note(&r)
	}
}

// Begin opens a sample. Call End to close it.
func (t *Traffic) Begin() *TrafficSample {
	l := &TrafficSample{Kinds: tallies{}, Names: tallies{}, Clients: tallies{}}
	t.change(func(all []*TrafficSample) []*TrafficSample { return append(all, l) })
	return l
}

// End closes a sample. Its counts do not change any more.
func (t *Traffic) End(l *TrafficSample) {
	t.change(func(all []*TrafficSample) []*TrafficSample {
		return slices.DeleteFunc(all, func(other *TrafficSample) bool { return other == l })
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended = true
}

func (t *Traffic) change(how func(all []*TrafficSample) []*TrafficSample) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []*TrafficSample
	if now := t.samples.Load(); now != nil {
		all = slices.Clone(*now)
	}
	if all = how(all); len(all) == 0 {
		t.samples.Store(nil)
		return
	}
	t.samples.Store(&all)
}

// TrafficSample has the requests between Begin and End. Read it after End.
type TrafficSample struct {
	mu    sync.Mutex
	ended bool
	// Kinds, Names and Clients count requests by kind, by znode or key, and by client.
	Kinds, Names, Clients tallies
	// Slowest has the slowest requests, the slowest first.
	Slowest []Request
}

// Tally has the number and size of the requests of a group, and the sum and maximum of their durations.
type Tally struct {
	Count, Bytes   int64
	Total, Longest time.Duration
}

// TallyKey is a group of requests.
type TallyKey struct{ Protocol, Name string }

type tallies map[TallyKey]*Tally

const (
	// talliesMax limits the memory of a sample. Further names and clients are counted together, as Others.
	talliesMax = 20_000
	slowestMax = 10
	// Others is the name of the group for names and clients beyond talliesMax.
	Others = "(others)"
)

func (l *TrafficSample) note(r *Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return
	}
	l.Kinds.add(r.Kind, r)
	l.Clients.add(r.Client, r)
	if r.Name != "" {
		l.Names.add(r.Name, r)
	}
	if len(l.Slowest) == slowestMax && r.Took <= l.Slowest[slowestMax-1].Took {
		return
	}
	at, _ := slices.BinarySearchFunc(l.Slowest, r.Took, func(one Request, took time.Duration) int { return cmp.Compare(took, one.Took) })
	slow := *r
	slow.Name = strings.Clone(Short(r.Name)) // It is a part of a request, which should not stay in memory.
	l.Slowest = slices.Insert(l.Slowest, at, slow)[:min(len(l.Slowest)+1, slowestMax)]
}

func (t tallies) add(name string, r *Request) {
	one := t[TallyKey{r.Protocol, name}]
	if one == nil {
		if len(t) >= talliesMax {
			name = Others
		}
		key := TallyKey{r.Protocol, strings.Clone(name)}
		if one = t[key]; one == nil {
			one = &Tally{}
			t[key] = one
		}
	}
	one.Count++
	one.Bytes += int64(r.Bytes + r.AnswerBytes)
	one.Total += r.Took
	one.Longest = max(one.Longest, r.Took)
}
