package telemetry

import (
	"cmp"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// callVecs count gRPC calls, with the metric names that all gRPC servers in Go use (go-grpc-middleware).
type callVecs struct {
	started, received, sent *prometheus.CounterVec
	handled                 *handledVec
	times                   *callTimes
}

func newCallVecs(f factory) callVecs {
	labels := []string{"grpc_method", "grpc_service", "grpc_type"}
	times := &callTimes{
		byMethod: prometheus.NewDesc("grpc_server_handling_seconds", "Histogram of response latency (seconds) of unary RPCs.", labels, nil),
		byResult: prometheus.NewDesc("etcd_server_request_duration_seconds", "Time of requests of etcd clients, by type.", []string{"type", "success"}, nil),
	}
	handled := &handledVec{CounterVec: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "grpc_server_handled_total",
		Help: "Total number of RPCs completed on the server, regardless of success or failure.",
	}, append([]string{"grpc_code"}, labels...))}
	f.registry.MustRegister(times, handled)
	return callVecs{
		started:  f.counterVec("grpc_server_started_total", "Total number of RPCs started on the server.", labels...),
		received: f.counterVec("grpc_server_msg_received_total", "Total number of RPC stream messages received on the server.", labels...),
		sent:     f.counterVec("grpc_server_msg_sent_total", "Total number of gRPC stream messages sent by the server.", labels...),
		handled:  handled,
		times:    times,
	}
}

// Call has the metrics of one method.
type Call struct {
	// Started counts calls. Received and Sent count messages; a unary call that succeeds has one of each.
	Started, Received, Sent prometheus.Counter
	// Handled returns the counters of the calls that have ended, by status code.
	Handled func() []prometheus.Counter
	took    func() *callTime
}

// Call returns the metrics of a method. kind is the name that gRPC servers have for it: unary, client_stream,
// server_stream or bidi_stream. codes are the names of the status codes, by number.
func (m *Metrics) Call(service, method, kind string, codes []string) *Call {
	return &Call{
		Started:  m.calls.started.WithLabelValues(method, service, kind),
		Received: m.calls.received.WithLabelValues(method, service, kind),
		Sent:     m.calls.sent.WithLabelValues(method, service, kind),
		Handled:  m.calls.handled.add(method, service, kind, codes),
		took:     sync.OnceValue(func() *callTime { return m.calls.times.add(method, service, kind) }),
	}
}

// Took records the duration of a unary call, and whether it succeeded. A method has no such metric before its first
// call, because most methods are never called.
func (c *Call) Took(d time.Duration, ok bool) {
	if ok {
		c.took().done.Add(d)
	} else {
		c.took().failed.Add(d)
	}
}

// AddCalls adds the durations of all calls of etcd clients so far that read keys, and of those that write keys or
// leases. Each Txn counts as a write.
func (m *Metrics) AddCalls(reads, writes *Counts) {
	t := m.calls.times
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.called {
		switch c.method {
		case "Range":
			reads.Add(&c.done)
			reads.Add(&c.failed)
		case "Put", "DeleteRange", "Txn", "Compact", "LeaseGrant", "LeaseRevoke":
			writes.Add(&c.done)
			writes.Add(&c.failed)
		}
	}
}

// handledVec has a counter for each method and status code. That is nearly a thousand, and creating them would slow
// each start. So those of a method are created at its first call, or at the first scrape.
type handledVec struct {
	*prometheus.CounterVec

	mu      sync.Mutex
	methods []func() []prometheus.Counter
}

// add adds a method, and returns the function that gives its counters.
func (v *handledVec) add(method, service, kind string, codes []string) func() []prometheus.Counter {
	counters := sync.OnceValue(func() (all []prometheus.Counter) {
		for _, code := range codes {
			all = append(all, v.WithLabelValues(code, method, service, kind))
		}
		return all
	})
	v.mu.Lock()
	defer v.mu.Unlock()
	v.methods = append(v.methods, counters)
	return counters
}

// Collect implements prometheus.Collector. Methods that were never called have counters too, as in etcd.
func (v *handledVec) Collect(to chan<- prometheus.Metric) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, create := range v.methods {
		create()
	}
	v.CounterVec.Collect(to)
}

// callTimes shows the durations of unary calls in two metrics: by method, as gRPC servers do, and by result, as etcd
// does. They are recorded once.
type callTimes struct {
	byMethod, byResult *prometheus.Desc

	mu     sync.Mutex
	called []*callTime
}

// callTime has the durations of the calls of one method.
type callTime struct {
	method, service, kind string
	done, failed          Summary
}

func (t *callTimes) add(method, service, kind string) *callTime {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := &callTime{method: method, service: service, kind: kind}
	t.called = append(t.called, c)
	return c
}

// Describe implements prometheus.Collector.
func (t *callTimes) Describe(to chan<- *prometheus.Desc) { to <- t.byMethod; to <- t.byResult }

// Collect implements prometheus.Collector.
func (t *callTimes) Collect(to chan<- prometheus.Metric) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.called {
		all, below := c.done.histogram()
		sum := c.done.Total()
		name := c.requestType()
		if all > 0 && name != "" {
			to <- prometheus.MustNewConstHistogram(t.byResult, all, sum.Seconds(), maps.Clone(below), name, "true")
		}
		if failed, failedBelow := c.failed.histogram(); failed > 0 {
			if name != "" {
				to <- prometheus.MustNewConstHistogram(t.byResult, failed, c.failed.Total().Seconds(), failedBelow, name, "false")
			}
			all, sum = all+failed, sum+c.failed.Total()
			for bound, n := range failedBelow {
				below[bound] += n
			}
		}
		to <- prometheus.MustNewConstHistogram(t.byMethod, all, sum.Seconds(), below, c.method, c.service, c.kind)
	}
}

// requestType returns etcd's name for the requests of a method (server/etcdserver/v3_server.go, getRequestType). It is
// empty if etcd does not measure them.
func (c *callTime) requestType() string {
	switch service, is := strings.CutPrefix(c.service, "etcdserverpb."); {
	case !is || service == "Maintenance" && c.method != "Alarm" || service == "Cluster":
		return ""
	case c.method == "Compact":
		return "Compaction"
	case service == "Auth" && !strings.HasPrefix(c.method, "Auth"):
		return "Auth" + c.method
	}
	return c.method
}

// versionsMax limits the number of versions that are counted separately, versionBytesMax their length: clients can send
// any text. All others are counted as "other".
const (
	versionsMax     = 64
	versionBytesMax = 32
)

// clientVec counts requests by the version of etcd's API that the client sends.
type clientVec struct {
	all *prometheus.CounterVec
	mu  sync.Mutex // to add a version
	// known is replaced as a whole, and its map is never changed.
	known atomic.Pointer[map[client]prometheus.Counter]
}

// client is a kind of request (unary or stream) and the version that the client sent.
type client struct{ kind, version string }

func newClientVec(f factory) *clientVec {
	v := &clientVec{
		all: f.counterVec("etcd_server_client_requests_total",
			"Requests of etcd clients, by the version of the API that they name. "+
				"From the 65th version on, the label is other.", "type", "client_api_version"),
	}
	v.known.Store(&map[client]prometheus.Counter{})
	return v
}

// Client returns the counter for requests of a kind (unary or stream) and an API version. An empty version is counted
// as "unknown".
func (m *Metrics) Client(kind, version string) prometheus.Counter {
	if c := (*m.clients.known.Load())[client{kind, version}]; c != nil {
		return c
	}
	return m.clients.learn(kind, version)
}

// learn adds another version, unless there are too many.
func (v *clientVec) learn(kind, version string) prometheus.Counter {
	v.mu.Lock()
	defer v.mu.Unlock()
	known := maps.Clone(*v.known.Load())
	if len(known) >= versionsMax || len(version) > versionBytesMax {
		return v.all.WithLabelValues(kind, "other")
	}
	version = strings.Clone(version) // It is a part of a request, which should not stay in memory.
	c := v.all.WithLabelValues(kind, cmp.Or(version, "unknown"))
	known[client{kind, version}] = c
	v.known.Store(&known)
	return c
}
