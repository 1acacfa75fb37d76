// Package stock defines the messages between the benchmarks and "stockclient load" (test/stockclient). That program is
// in another module, so that okapi does not depend on the clients.
//
// The program gets a Job as its argument, in JSON. It connects and prints an empty line. The load begins with the first
// byte on its input, and ends with the end of the input. The program waits for the pending requests, and prints a
// Report. If any request fails, it prints the error and exits with status 1.
package stock

import "time"

// Workload is a kind of operation. Only Write works with ZooKeeper's protocol.
type Workload string

// The workloads.
const (
	Write      Workload = "write"      // put or set of random bytes
	Read       Workload = "read"       // linearizable get of one key
	Range      Workload = "range"      // linearizable get of all keys
	Scan       Workload = "scan"       // linearizable get of the key that was written last
	FanOut     Workload = "fan-out"    // put that ends when all watches have its event; for one caller
	Watched    Workload = "watched"    // put that does not wait for the watches
	Replay     Workload = "replay"     // watch of the newest key from the oldest revision, on a new stream
	Pods       Workload = "pods"       // put of the next version of a pod
	Kubernetes Workload = "kubernetes" // compare-and-put of pods and leases, beside watches, lists and compaction
)

// Job describes a load.
type Job struct {
	Workload      Workload
	ZooKeeper     bool     // the protocol
	Servers       []string // The connections are spread over them.
	CA, Cert, Key string   // PEM files for mutual TLS; empty for none

	Connections, Callers int
	// Rate is the operations a second, on a fixed schedule. A latency then counts from the scheduled time (open loop).
	// With 0, a caller begins an operation as soon as its last one has ended.
	Rate float64
	// Total, if not 0, ends the load after this many operations, and not at the end of the input.
	Total int

	Prefix           string // of the keys, which are Prefix-0, Prefix-1 and so on
	Keys, ValueBytes int
	Fill             bool          // whether to create the keys before the load
	Watches          int           // for FanOut and Watched
	Streams          int           // of those watches; 0 means one for each connection
	Objects          string        // directory with pod.value and lease.value, for Pods and Kubernetes
	Time             time.Duration // the expected length of the load; Kubernetes schedules lists and compaction by it
}

// Report is the result of a load.
type Report struct {
	Elapsed    time.Duration // until the last reply and the last event
	Operations Latencies
	Events     Latencies // from the beginning of a write to its event; only for Kubernetes
}

// Latencies summarizes a distribution.
type Latencies struct {
	Count               int
	Min, P50, P99, P999 time.Duration
}
