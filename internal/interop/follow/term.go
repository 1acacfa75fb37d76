package follow

import (
	"context"
	"errors"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// A leader can be paused between reading the source and storing what it has found. The next leader may know better by
// then. So a leader works under a context with its term, and Records.Update refuses that context in a later term.
// Verdicts and refusals are stored in any term: they fail closed, and the source may hide the evidence later.

// ErrNotLeading ends what only the leader may do.
var ErrNotLeading = errors.New("another member of okapi leads now, and follows the source")

type termKey struct{}

// InTerm returns a context for the work of the leader of a term.
func InTerm(ctx context.Context, term uint64) context.Context {
	return context.WithValue(ctx, termKey{}, term)
}

// InAnyTerm undoes InTerm.
func InAnyTerm(ctx context.Context) context.Context { return context.WithValue(ctx, termKey{}, nil) }

// CheckTerm returns ErrNotLeading if ctx is for another term than that of the view.
func CheckTerm(ctx context.Context, v state.View) error {
	if term, has := ctx.Value(termKey{}).(uint64); has && term != TermOf(v) {
		return ErrNotLeading
	}
	return nil
}

// TermOf returns the Raft term of a view.
func TermOf(v state.View) uint64 {
	_, term := v.Index()
	return term
}
