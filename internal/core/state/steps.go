package state

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
)

// Bounds says how long the steps of a machine are, between which others may run, how large the records of its snapshots
// are, and how much its txns return. The state does not depend on it, so members may differ. 0 stands for the default.
type Bounds struct {
	// A step ends after StepKeys keys or versions, or after StepBytes of them were hashed or encoded.
	StepKeys, StepBytes int
	// RecordBytes is how large a record becomes before the next one begins, also within the history of a key. One
	// version may exceed it.
	RecordBytes int
	// TxnResultBytes is how much the txns of an entry may return of what they have read, in bytes. After that, each
	// returns only little; see Result.Dropped.
	TxnResultBytes int
	// LargeKeys is the smallest number of keys for which a deletion is prepared; see Prepared.
	LargeKeys int
}

// The defaults. That of TxnResultBytes is keptBytes.
const (
	stepKeys    = 256
	stepBytes   = 1 << 20
	recordLimit = 1 << 20
)

// SetBounds sets the bounds of a machine. Nobody else may use the machine meanwhile.
func (m *Machine) SetBounds(b Bounds) {
	m.bounds = Bounds{
		StepKeys: cmp.Or(b.StepKeys, stepKeys), StepBytes: cmp.Or(b.StepBytes, stepBytes), RecordBytes: cmp.Or(b.RecordBytes, recordLimit),
		TxnResultBytes: cmp.Or(b.TxnResultBytes, keptBytes), LargeKeys: cmp.Or(b.LargeKeys, largeKeys),
	}
}

// Bounds returns the bounds of the machine of a view.
func (v View) Bounds() Bounds { return v.m.bounds }

// stepper divides long work into steps. Between two steps others may run, and change what an iteration goes over. So
// code that iterates checks due. If a step is over, it ends the iteration, calls yieldIfDue, and begins another
// iteration.
type stepper struct {
	bounds *Bounds
	yield  func() // lets others run; nil if nobody waits
	stop   *Code  // View.Stop
	// keys and bytes were processed since others last ran.
	keys, bytes int
	// scanned counts all that was gone through, in bytes as txnRun counts them. It decides whether txns are refused, so
	// it only counts what all members have.
	scanned int
}

// stepper returns the steps of a reader.
func (v View) stepper() stepper { return stepper{bounds: &v.m.bounds, yield: v.Yield, stop: v.Stop} }

// stopCode returns OK unless View.Stop ends the work.
func (p *stepper) stopCode() Code {
	if p.stop == nil {
		return OK
	}
	return *p.stop
}

// count notes that a key or version was visited, and how many bytes of it were hashed or encoded.
func (p *stepper) count(bytes int) {
	p.keys++
	p.bytes += bytes
}

// due says whether the step is over.
func (p *stepper) due() bool {
	return p.yield != nil && (p.keys >= p.bounds.StepKeys || p.bytes >= p.bounds.StepBytes)
}

// yieldIfDue lets others run if the step is over.
func (p *stepper) yieldIfDue() {
	if p.due() {
		p.yieldNow()
	}
}

// yieldNow ends the step and lets others run.
func (p *stepper) yieldNow() {
	p.keys, p.bytes = 0, 0
	p.yield()
}

// copiedAtOnce is how many elements grown copies in one piece.
const copiedAtOnce = 1024

// grown returns a copy of a long list, with room for n more elements. slices.Grow copies in one piece, which the
// runtime cannot interrupt. While the garbage collector runs, that takes 0.2 s for a million pointers. If the collector
// has to stop all goroutines meanwhile, they all wait for the copy.
func grown[T any](v View, list []T, n int) []T {
	longer, p := make([]T, 0, len(list)+n), v.stepper()
	for piece := range slices.Chunk(list, copiedAtOnce) {
		longer = append(longer, piece...)
		p.keys += len(piece)
		p.yieldIfDue()
	}
	return longer
}

// sorted returns the names in a set, in order. It lets others run between the steps of p, but nobody may change the set
// meanwhile.
func sorted(set map[string]struct{}, p *stepper) []string {
	names := make([]sortName, 0, len(set))
	for name := range set { // in any order: sorted below
		names = append(names, sortName{name: name})
		p.step(0)
	}
	return sortNames(names, p)
}

// sortNames returns names in order. It sets their heads, and lets others run between the steps of p.
func sortNames(names []sortName, p *stepper) []string {
	shared := ""
	for i := range names {
		if i == 0 {
			shared = names[i].name
		}
		shared = shared[:commonPrefix(shared, names[i].name)]
		p.step(0)
	}
	for i := range names {
		n := &names[i]
		n.head = headOf(n.name[len(shared):])
		p.step(0)
	}
	slices.SortFunc(names, yieldingCompare(p, func(a, b sortName) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		return strings.Compare(a.name, b.name)
	}))
	order := make([]string, len(names))
	for i := range names {
		order[i] = names[i].name
	}
	return order
}

// sortName is a name with the first bytes that follow the common beginning of all names in the sort. Comparing these
// bytes saves cache misses, because the names are all over the memory.
type sortName struct {
	head uint64
	name string
}

// headOf returns the first eight bytes of a text as a number. A short text is filled with zeros. If two of these
// numbers differ, they are in the same order as their texts.
func headOf(text string) uint64 {
	var head [8]byte
	copy(head[:], text)
	return binary.BigEndian.Uint64(head[:])
}

// commonPrefix returns the length of the common beginning of two texts.
func commonPrefix(a, b string) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// yieldingCompare returns a comparison for a long sort, which lets others run between the steps of p. Nobody else may
// use what is sorted.
func yieldingCompare[T any](p *stepper, compare func(a, b T) int) func(a, b T) int {
	return func(a, b T) int {
		p.step(0)
		return compare(a, b)
	}
}

// step is count and yieldIfDue, for code that does not iterate over what others may change.
func (p *stepper) step(bytes int) {
	p.count(bytes)
	p.yieldIfDue()
}
