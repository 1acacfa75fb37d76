// Package invariant checks what must be true of the program itself.
//
// A failed assertion is a defect in okapi, never a mistake of a client or of the environment: those are results and
// errors. It stops this member, so that the member cannot continue with a wrong state; the other members keep serving.
// Assertions are always on.
package invariant

import (
	"fmt"
	"os"
	"runtime/debug"
)

// Violation is the value with which Assert panics.
type Violation struct {
	// Rule says what must hold, in words.
	Rule string
	// Values are the operands, for the report.
	Values []any
}

// Error returns the rule and the values.
func (v Violation) Error() string {
	if len(v.Values) == 0 {
		return "invariant violated: " + v.Rule
	}
	return fmt.Sprintf("invariant violated: %s: %v", v.Rule, v.Values)
}

// Assert panics with a Violation if ok is false. rule says what must hold; values are the operands. Callers on a hot
// path pass no values, because passing them allocates memory.
func Assert(ok bool, rule string, values ...any) {
	if !ok {
		panic(Violation{Rule: rule, Values: values})
	}
}

// ExitWithPanic ends the process like a panic that nothing recovers. Call it where a library would otherwise recover
// the panic p. It prints p and the stack to standard error.
func ExitWithPanic(p any) {
	fmt.Fprintf(os.Stderr, "panic: %v\n\n%s", p, debug.Stack())
	os.Exit(2)
}
