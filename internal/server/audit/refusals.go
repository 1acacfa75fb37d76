package audit

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// refusals limits the lines for changes that were refused. A client can be refused far more often than it can change
// something, and its lines would fill the disk and hide those of others.
//
// In each minute, the first refusals of a client have a line each, for each operation. The others are counted, and have
// one line together at the end of the minute. Changes that were made, or may have been made, are never counted only.
type refusals struct {
	began time.Time // when the minute began
	kinds map[string]*countedRefusals
}

// countedRefusals has the refusals of one client and operation in a minute.
type countedRefusals struct {
	lines, more int
	fields      []field // of the line that counts the others
}

const (
	// refusalInterval is the minute. refusalLines is the number of lines that each client and operation has in it.
	refusalInterval, refusalLines = time.Minute, 10
	// refusalKinds limits the number of clients and operations in a minute. Those beyond it are counted together.
	refusalKinds = 1000
)

// isRefusal reports whether a change was refused because of a missing right or a limit.
func isRefusal(r *state.Result, err error) bool {
	if err == nil {
		return r.Code == state.NoAuth || r.Code == state.PermissionDenied || r.Code == state.QuotaExceeded || r.Code == state.NoSpace
	}
	if o, is := errors.AsType[command.Outcome](err); is {
		return !o.MayHaveTakenEffect()
	}
	return true // The request did not become a command.
}

// hasLineLocked reports whether a refused change gets its own line. Otherwise it counts the change. fields begin with
// those of the caller.
func (l *Log) hasLineLocked(now time.Time, caller int, fields []field) bool {
	r := &l.refusals
	if r.kinds == nil {
		r.began, r.kinds = now, map[string]*countedRefusals{}
	}
	kept := fields[:caller:caller]
	for _, f := range fields[caller:] {
		if f.name == "operation" || f.name == "result" || f.name == "reason" {
			kept = append(kept, f)
		}
	}
	key := keyOf(kept[:caller+1])
	kind := r.kinds[key]
	if kind == nil && len(r.kinds) >= refusalKinds {
		key, kept = "", []field{{"user", "(others)"}, {"operation", "(several)"}, {"result", "failure"}}
		kind = r.kinds[key]
	}
	if kind == nil {
		kind = new(countedRefusals)
		r.kinds[key] = kind
	}
	if kind.lines < refusalLines && key != "" {
		kind.lines++
		return true
	}
	kind.more++
	kind.fields = kept
	return false
}

func keyOf(fields []field) string {
	var key strings.Builder
	for _, f := range fields {
		key.WriteString(f.value + "\x00")
	}
	return key.String()
}

// sumUpLocked writes the lines for refusals that were only counted, when the minute is over or the log ends.
func (l *Log) sumUpLocked(now time.Time, end bool) {
	r := &l.refusals
	if r.kinds == nil || !end && now.Sub(r.began) < refusalInterval {
		return
	}
	for _, kind := range r.kinds { // The order does not matter.
		if kind.more > 0 {
			l.writeLine(now, append(kind.fields, field{"repeated", strconv.Itoa(kind.more)}))
		}
	}
	r.kinds = nil
}
