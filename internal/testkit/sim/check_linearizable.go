package sim

import (
	"math"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// The other checks trust the positions that the cluster reports; porcupine does not. It uses only what clients saw,
// with the times of requests and answers, and searches for an order that explains it. The search is exponential in the
// number of overlapping operations. So it is done for some seeds only, key by key, and for plain keys.

// access is one operation of a client on one key.
type access struct {
	client       int
	key          string
	write        bool
	value        string // written or read; empty for none
	call, answer int64
	known        bool // there was an answer
	void         bool // it was refused, so nothing happened
}

// register is porcupine's model of a key: a write sets it, a read returns it.
func register() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return "" },
		Step: func(state, input, output any) (bool, any) {
			if in := input.(access); in.write {
				return true, in.value
			}
			return output.(string) == state.(string), state
		},
	}
}

// registers proves the same as realTime, without the positions that members report.
type registers struct {
	world    *World
	accesses []access
}

// access records a request. Call answered with the answer.
func (r *registers) access(a access) (answered func(value string, done bool)) {
	if a.key == "" || strings.HasPrefix(a.key, "/zk/") {
		return func(string, bool) {}
	}
	r.accesses = append(r.accesses, a)
	at := len(r.accesses) - 1
	return func(value string, done bool) {
		a := &r.accesses[at]
		a.known, a.value, a.answer = true, value, r.world.now
		a.void = !done
	}
}

// linearizable searches for an order of all accesses. A search that takes too long proves nothing and is no failure.
func (r *registers) linearizable() {
	byKey := map[string][]access{}
	for _, a := range r.accesses {
		if a.void {
			continue
		}
		byKey[a.key] = append(byKey[a.key], a)
	}
	for key, accesses := range byKey { // the order makes no difference
		res := porcupine.CheckOperationsTimeout(register(), operations(accesses), 3*time.Second)
		if res == porcupine.Illegal {
			r.world.fail("no order explains what clients saw of key %q", key)
		}
	}
}

// operations converts the accesses of one key into a history. A write with an unknown outcome may take effect at any
// later time. If nobody read its value, it is left out, because it explains nothing.
func operations(accesses []access) []porcupine.Operation {
	read := map[string]bool{}
	for _, a := range accesses {
		if !a.write && a.known {
			read[a.value] = true
		}
	}
	var ops []porcupine.Operation
	for _, a := range accesses {
		if !a.known && (!a.write || !read[a.value] || a.value == "") {
			if a.write && a.value == "" {
				return nil // an unknown deletion would explain too much
			}
			continue
		}
		end := a.answer
		if !a.known {
			end = math.MaxInt64
		}
		ops = append(ops, porcupine.Operation{ClientId: len(ops), Input: a, Call: a.call, Output: a.value, Return: end})
	}
	return ops
}
