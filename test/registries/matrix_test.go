//go:build linux

package registries

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

var settle = flag.Bool("settle", false, "let TestMatrix wait 3 minutes, until Eureka deltas have only changes")

// matrix has clients of all protocols, which share the service "pay".
type matrix struct {
	*cluster
	writers []writer
	// readers are sorted by their delays.
	readers            []reader
	onConsul, onEureka *driver
}

// writer is a client that has registered one instance.
type writer struct {
	name, address string
	// serve begins or ends draining. It is nil if the client cannot drain.
	serve  func(t *testing.T, up bool)
	remove func(*testing.T)
}

// reader is a client that lists the addresses to which it would send requests.
type reader struct {
	name string
	// delay is how long the client itself may take, such as the time between its polls.
	delay time.Duration
	list  func(*testing.T) ([]string, error)
}

// bystander is an instance that always stays. Some clients keep their last list if the new one is empty.
const bystander = "192.0.2.9:89"

// TestMatrix: every reader sees the instances of every writer. Each part builds on the one before.
func TestMatrix(t *testing.T) {
	x := &matrix{cluster: startCluster(t, 1)}
	x.onEureka, x.onConsul = x.addSpringEureka(t), x.addSpringConsul(t)
	if !t.Run("calls", x.calls) {
		return
	}
	x.addDubbo(t)
	for i, library := range []string{java3, python, golang} {
		x.addNacos(t, library, i)
	}
	x.addConsulAPI(t)
	x.addGoZero(t)
	x.addCurl(t)
	x.addDNS("pay.svc.okapi.internal.")
	x.addDNS("pay.service.consul.")
	x.addPrometheus(t)
	x.addTraefik(t)
	x.curl(t, "PUT", "pay/instances/bystander?ttl=1h&address="+bystander)
	for _, r := range x.readers {
		r.await(t, x.addresses())
	}
	t.Logf("%d readers see the instances of %d writers", len(x.readers), len(x.writers))
	_ = t.Run("draining", x.draining) && t.Run("failed check", x.failedCheck) && t.Run("lost instance", x.lostInstance) &&
		t.Run("delta", x.delta) && t.Run("removal", x.removal)
}

// calls: the Spring applications reach each other through their load balancers, which also choose the caller itself.
func (x *matrix) calls(t *testing.T) {
	for _, pair := range [][2]*driver{{x.onEureka, x.onConsul}, {x.onConsul, x.onEureka}} {
		from, to := pair[0], pair[1]
		waittest.Eventually(t, "a call arrives", func() string { return from.differs(from.call(t, "call", "pay"), []string{to.library}) })
	}
}

func (x *matrix) draining(t *testing.T) {
	for _, up := range []bool{false, true} {
		want := x.addresses()
		for _, w := range x.writers {
			if w.serve != nil {
				w.serve(t, up)
				want = choose(up, want, without(want, w.address))
			}
		}
		x.awaitEverywhere(t, want)
	}
}

// failedCheck: the application only changes its health endpoint, and okapi's probe finds that.
func (x *matrix) failedCheck(t *testing.T) {
	for _, up := range []bool{false, true} {
		x.onConsul.do(t, "health", choose(up, "UP", "DOWN"))
		x.awaitSpread(t, choose(up, x.addresses(), x.addresses(springConsul)))
	}
}

// lostInstance: Eureka's client registers again when its heartbeat gets 404.
func (x *matrix) lostInstance(t *testing.T) {
	host, port, _ := strings.Cut(x.writers[0].address, ":")
	server := newEndpoint(t, x.machine, credentials+"@"+eurekaAddress(x.Members[0])+"/eureka/apps/PAY/"+host+":pay:"+port)
	_, err := server.sendOK(t.Context(), message{method: "DELETE"})
	must(t, err)
	waittest.Until(t, "the instance is back", func() bool { return server.getJSON(t.Context(), "", new(any)) == nil })
	x.awaitEverywhere(t, x.addresses())
}

// delta: one instance replaces another between two polls, so the hash code stays. Eureka's client learns that from a
// delta alone. Its log shows what it has fetched.
func (x *matrix) delta(t *testing.T) {
	const gotDelta, getsAll, reconciles = "Got delta update", "Getting all instance registry info", "Reconcile hashcodes do not match"
	d := x.onEureka
	awaitDeltas := func() { // When the second has come, the first is applied and its hash code checked.
		from := len(d.Output())
		d.Await(t, func() string {
			return choose(strings.Count(d.Output()[from:], gotDelta) >= 2, "", "the client gets no deltas")
		})
	}
	awaitDeltas()
	from := len(d.Output())
	if *settle {
		d.Await(t, func() string {
			return choose(strings.Contains(d.Output()[from:], "delta processor : 0\n"), "", "no delta is empty")
		})
	}
	x.curl(t, "PUT", "job/instances/old?ttl=1h&address=192.0.2.10:80")
	d.awaitList(t, "job", "192.0.2.10 80")
	must(t, d.Signal(syscall.SIGSTOP))
	x.curl(t, "DELETE", "job/instances/old")
	x.curl(t, "PUT", "job/instances/new?ttl=1h&address=192.0.2.11:80")
	must(t, d.Signal(syscall.SIGCONT))
	d.awaitList(t, "job", "192.0.2.11 80")
	awaitDeltas()
	before, after := d.Output()[:from], d.Output()[from:]
	if !strings.Contains(before, getsAll) || strings.Contains(after, getsAll) || strings.Contains(after, reconciles) {
		t.Errorf("%d full lists at the start, want some; %d later and %d wrong hash codes, want none",
			strings.Count(before, getsAll), strings.Count(after, getsAll), strings.Count(after, reconciles))
	}
}

// removal ends the Spring applications last and in turn, because they are also readers.
func (x *matrix) removal(t *testing.T) {
	for _, staying := range []int{2, 1, 0} {
		for _, w := range x.writers[staying:] {
			w.remove(t)
		}
		x.writers = x.writers[:staying]
		x.awaitSpread(t, x.addresses())
	}
	waittest.Eventually(t, "the instances are gone, and not only down", func() string {
		list := x.curl(t, "GET", "pay")
		return choose(strings.Count(list, `"layout"`) == 1, "", list)
	})
}

// addresses returns those of all instances, except some writers.
func (x *matrix) addresses(except ...string) []string {
	all := []string{bystander}
	for _, w := range x.writers {
		if !slices.Contains(except, w.name) {
			all = append(all, w.address)
		}
	}
	return all
}

// awaitSpread is awaitEverywhere for a change that has not reached okapi yet. The time counts from the first reader.
func (x *matrix) awaitSpread(t *testing.T, want []string) {
	t.Helper()
	x.readers[0].await(t, want)
	x.awaitEverywhere(t, want)
}

func (x *matrix) awaitEverywhere(t *testing.T, want []string) {
	t.Helper()
	began := time.Now()
	for _, r := range x.readers {
		r.await(t, want)
		effort.AtMost(t, r.name, time.Since(began).Round(time.Millisecond), r.delay+time.Second)
	}
}

func (r reader) await(t *testing.T, want []string) {
	t.Helper()
	waittest.Eventually(t, r.name+" has the instances", func() string {
		got, err := r.list(t)
		return choose(err == nil, differs(got, want), fmt.Sprint(err))
	})
}

func (x *matrix) addReader(name string, delay time.Duration, list func(*testing.T) ([]string, error)) {
	x.readers = append(x.readers, reader{name, delay, list})
	slices.SortStableFunc(x.readers, func(a, b reader) int { return cmp.Compare(a.delay, b.delay) })
}

func (x *matrix) dropReader(name string) {
	x.readers = slices.DeleteFunc(x.readers, func(r reader) bool { return r.name == name })
}

func choose[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}
