package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"

	"github.com/okapi-kv/okapi/internal/support/budget"
)

const (
	// The limits of a pattern, in bytes and in the steps of its program. Matching may take all steps for each byte.
	patternBytesMax = 1000
	patternStepsMax = 2000
	// turnSteps is the work of one turn on a CPU: a few milliseconds.
	turnSteps = 1 << 18
)

// matcher is a regular expression that ends with its request, and leaves CPUs to others.
type matcher struct {
	ctx       context.Context
	pattern   *regexp.Regexp
	steps     int // of its program
	isLiteral bool

	left    int    // steps of the present turn
	endTurn func() // nil without a turn
	text    bytes.Reader
}

func newMatcher(ctx context.Context, text string) (*matcher, error) {
	if len(text) > patternBytesMax {
		return nil, fmt.Errorf("the pattern has %d bytes, and may have %d", len(text), patternBytesMax)
	}
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	program, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return nil, err
	}
	if len(program.Inst) > patternStepsMax {
		return nil, errors.New("the pattern repeats too much: write * or + instead of large numbers")
	}
	pattern, err := regexp.Compile(text)
	return &matcher{ctx: ctx, pattern: pattern, steps: len(program.Inst), isLiteral: tree.Op == syntax.OpLiteral}, err
}

// find returns the bounds of the first match, or nil. Call rest before waiting for anything else.
func (m *matcher) find(text []byte) []int {
	prefix, isWhole := m.pattern.LiteralPrefix()
	switch at := bytes.Index(text, []byte(prefix)); {
	case at < 0:
		return nil
	case isWhole && m.isLiteral:
		return []int{at, at + len(prefix)}
	}
	if len(text) > turnSteps/m.steps { // Only a reader can interrupt a search.
		m.text.Reset(text)
		return m.pattern.FindReaderIndex(m)
	}
	if m.spend(len(text)+1) != nil {
		return nil
	}
	return m.pattern.FindIndex(text)
}

// ReadRune implements io.RuneReader.
func (m *matcher) ReadRune() (r rune, size int, err error) {
	if err := m.spend(1); err != nil {
		return 0, 0, err
	}
	return m.text.ReadRune()
}

// spend counts the work for some bytes. When the turn is over, it waits for the next one.
func (m *matcher) spend(bytes int) error {
	if m.left -= bytes * m.steps; m.left < 0 {
		m.rest()
		m.endTurn, m.left = budget.TakeTurn(m.ctx), turnSteps
	}
	return m.ctx.Err()
}

// rest ends the turn.
func (m *matcher) rest() {
	if m.endTurn != nil {
		m.endTurn()
	}
	m.endTurn = nil
}
