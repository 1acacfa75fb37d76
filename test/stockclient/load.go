package main

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	mathrand "math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/bench/stock"
)

// drainTimeout is how long requests and events may be pending after the end of a load.
const drainTimeout = time.Minute

// load is a running job.
type load struct {
	stock.Job
	began, stoppedAt time.Time
	stopped          chan struct{} // closed after stoppedAt is set
	next             atomic.Int64  // number of the next operation
}

// workload is a job whose clients are connected.
type workload struct {
	operate    func(op operation) error
	background func()                 // optional; runs until the load is stopped
	events     func() []time.Duration // optional; waits for the pending events and returns the latencies of all
}

// operation is one call of a workload.
type operation struct {
	caller, number int
	due            time.Time
}

// runLoad runs a job, as package stock describes.
func runLoad(job string) {
	l := &load{stopped: make(chan struct{})}
	check("parse job", json.Unmarshal([]byte(job), &l.Job))
	log.SetPrefix(fmt.Sprintf("stockclient: %s %s: ", l.Workload, l.Prefix))
	w := l.prepare()
	fmt.Println()
	_, err := os.Stdin.Read(make([]byte, 1))
	check("wait for start", err)

	l.began = time.Now()
	var report stock.Report
	latencies := make([][]time.Duration, l.Callers)
	var callers, background sync.WaitGroup
	for c := range l.Callers {
		callers.Go(func() { latencies[c] = l.call(w, c) })
	}
	if w.background != nil {
		background.Go(w.background)
	}
	if l.Total == 0 {
		l.waitForStop()
	}
	callers.Wait()
	if w.events != nil {
		report.Events = summarize(w.events())
	}
	report.Elapsed = time.Since(l.began)
	background.Wait()
	report.Operations = summarize(slices.Concat(latencies...))
	check("print report", json.NewEncoder(os.Stdout).Encode(report))
}

func (l *load) prepare() workload {
	workloads := map[stock.Workload]func() workload{
		stock.Write: l.puts, stock.Read: l.gets, stock.Range: l.ranges, stock.FanOut: l.fanOut,
		stock.Watched: l.watched, stock.Replay: l.replays, stock.Scan: l.scans, stock.Pods: l.pods, stock.Kubernetes: l.kubernetes,
	}
	if l.ZooKeeper {
		workloads = map[stock.Workload]func() workload{stock.Write: l.sets}
	}
	if workloads[l.Workload] == nil {
		log.Fatal("the protocol has no such workload")
	}
	return workloads[l.Workload]()
}

func (l *load) waitForStop() {
	_, err := io.Copy(io.Discard, os.Stdin)
	check("wait for stop", err)
	l.stoppedAt = time.Now()
	close(l.stopped)
	time.AfterFunc(drainTimeout, func() { log.Fatalf("replies or events are missing %v after the load", drainTimeout) })
}

// call makes the operations of one caller, and returns their latencies.
func (l *load) call(w workload, caller int) (latencies []time.Duration) {
	for slot := caller; ; slot += l.Callers {
		due := time.Now()
		if l.Rate > 0 {
			due = l.began.Add(time.Duration(float64(slot) / l.Rate * float64(time.Second)))
		}
		if !l.waitUntil(due) {
			return latencies
		}
		number := int(l.next.Add(1)) - 1
		if l.Total > 0 && number >= l.Total {
			return latencies
		}
		check("request", w.operate(operation{caller, number, due}))
		latencies = append(latencies, time.Since(due))
	}
}

// waitUntil waits for a time, and returns false if the load was stopped before it. Overdue operations are still made
// after the stop, because they have the highest latencies.
func (l *load) waitUntil(due time.Time) bool {
	if wait := time.Until(due); wait > 0 {
		select {
		case <-time.After(wait):
		case <-l.stopped:
		}
	}
	select {
	case <-l.stopped:
		return due.Before(l.stoppedAt)
	default:
		return true
	}
}

// maybeFill calls create for each key, if the job asks for it.
func (l *load) maybeFill(create func(key int) error) {
	if !l.Fill {
		return
	}
	const callers = 100
	var all sync.WaitGroup
	for c := range callers {
		all.Go(func() {
			for key := c; key < l.Keys; key += callers {
				check("create key", create(key))
			}
		})
	}
	all.Wait()
}

func (l *load) key(number int) string { return fmt.Sprint(l.Prefix, "-", number%l.Keys) }

// tlsConfig returns nil for a job without TLS.
func (l *load) tlsConfig() *tls.Config {
	if l.CA == "" {
		return nil
	}
	cert, err := tls.LoadX509KeyPair(l.Cert, l.Key)
	check("read certificate", err)
	ca, err := os.ReadFile(l.CA)
	check("read CA", err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: roots}
}

// randomValues returns a source of incompressible values. They are slices of one pool, so they cost the client nothing.
// For large values, the pool is much larger than the window of a compressor.
func randomValues[V string | []byte](size int) func() V {
	random := make([]byte, size+min(size<<13, 64<<20)+1)
	rand.Read(random)
	pool := V(random)
	return func() V { return pool[mathrand.IntN(len(pool)-size):][:size] }
}

func summarize(all []time.Duration) stock.Latencies {
	if len(all) == 0 {
		return stock.Latencies{}
	}
	slices.Sort(all)
	at := func(thousandths int) time.Duration { return all[(len(all)*thousandths-1)/1000] }
	return stock.Latencies{Count: len(all), Min: all[0], P50: at(500), P99: at(990), P999: at(999)}
}

// check ends the program after an error: figures that leave out failed requests would be wrong.
func check(action string, err error) {
	if err != nil {
		log.Fatalf("%s: %v", action, err)
	}
}
