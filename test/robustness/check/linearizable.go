package check

import (
	"math"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	// searchTimeout is the time limit for one key. The test fails if the search does not finish.
	searchTimeout = 2 * time.Minute
	// registerOperationsMax is the greatest number of operations that are searched for one key.
	registerOperationsMax = 2000
)

// registers returns the keys that Linearizable checks, with their operations: those in conditional writes. Other
// commands change them only by a put or delete of that key alone.
func (h *History) registers() map[string][]*Operation {
	out := map[string][]*Operation{}
	for _, o := range h.Operations {
		if o.Conditional && len(o.Changes) == 1 {
			out[o.Changes[0].Key] = nil
		}
	}
	for _, o := range h.Operations {
		key, _ := o.access()
		if _, wanted := out[key]; wanted {
			out[key] = append(out[key], o)
		}
	}
	return out
}

// access returns the only key of an operation, and whether it writes.
func (o *Operation) access() (key string, writes bool) {
	switch {
	case len(o.Changes) == 1:
		return o.Changes[0].Key, true
	case o.Read != nil && o.Read.Fresh:
		return o.Read.Key, false
	}
	return "", false
}

// Linearizable proves the order without the numbers that the cluster reports. For a few keys it searches for an order
// of all operations that explains what clients saw, from the times when the operations began and returned.
func Linearizable(h *History) []error {
	var wrong complaints
	for key, ops := range h.registers() {
		history := searched(ops)
		if len(history) > registerOperationsMax {
			wrong.add("%s has %d operations, too many to search", key, len(history))
			continue
		}
		switch porcupine.CheckOperationsTimeout(registerModel(), history, searchTimeout) {
		case porcupine.Illegal:
			wrong.add("no order explains what clients saw of %s", key)
		case porcupine.Unknown:
			wrong.add("no verdict on %s within %v", key, searchTimeout)
		}
	}
	return wrong.all()
}

// searched returns the operations of one key for the search. A write with an unknown outcome may explain more than a
// read of its value: a comparison that failed, or a deletion that found nothing. So all of them are included, and may
// take effect at any later time, or after everything else.
func searched(ops []*Operation) []porcupine.Operation {
	var out []porcupine.Operation
	for _, o := range ops {
		_, writes := o.access()
		if o.Outcome == NotDone || o.Outcome == Unknown && !writes {
			continue
		}
		end := int64(o.Return)
		if o.Outcome == Unknown {
			end = math.MaxInt64
		}
		out = append(out, porcupine.Operation{ClientId: len(out), Input: o, Call: int64(o.Call), Return: end})
	}
	return out
}

// registerModel is porcupine's model of a key. The state is the value; "" for no key. The input is the Operation, which
// also has the output.
func registerModel() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return "" },
		Step: func(before, input, _ any) (bool, any) {
			o, held := input.(*Operation), before.(string)
			_, writes := o.access()
			switch {
			case !writes:
				return o.Read.Value == held, held
			case o.Outcome == Unknown && o.Conditional && held != o.Expected:
				return true, held
			case o.Outcome == Unknown:
				return true, o.Changes[0].Value
			case o.Conditional && o.Outcome == Done:
				return held == o.Expected, o.Changes[0].Value
			case o.Conditional:
				return held != o.Expected, held
			case o.Outcome == Refused: // a deletion that found nothing
				return held == "", held
			case o.Changes[0].Value == "":
				return held != "", ""
			}
			return true, o.Changes[0].Value
		},
	}
}
