package follow

import (
	"fmt"
	"maps"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// ReadOnlyError says why a write is not forwarded.
type ReadOnlyError string

// Error implements error.
func (e ReadOnlyError) Error() string { return string(e) }

// Unwrap returns the outcome.
func (ReadOnlyError) Unwrap() error { return command.Denied }

// ErrTrial refuses writes during a read-only trial.
const ErrTrial ReadOnlyError = "okapi follows with --follow-read-only, so clients can only read here: write to the followed server itself"

// TrialAdvice says how to end the read-only trial. It is empty if there is none.
func (s *Records) TrialAdvice() (advice string) {
	s.member.Read(func(v state.View) {
		r, _ := s.In(v)
		var names []string
		for _, m := range v.Members().Members {
			flags := r.Flags[m.ID]
			if m.ID == s.self {
				flags = s.ownFlags(v, &r)
			}
			if flags.ReadOnly {
				names = append(names, m.Name)
			}
		}
		if len(names) > 0 {
			advice = fmt.Sprintf("restart %s with the source's addresses, and without --follow-read-only", strings.Join(names, ", "))
		} else if s.hasRemovedTrialIn(v) {
			advice = "a removed member had --follow-read-only, so run okapi follow resume"
		}
	})
	return advice
}

// HasRemovedTrial reports whether a removed member had --follow-read-only. The next Resume ends that, and nothing else.
func (s *Records) HasRemovedTrial() (has bool) {
	s.member.Read(func(v state.View) { has = s.hasRemovedTrialIn(v) })
	return has
}

func (s *Records) hasRemovedTrialIn(v state.View) bool {
	r, _ := s.In(v)
	if !s.hasSource(v) && !r.AwaitsResume() { // The flag is stored for both sources.
		return false
	}
	for id, flags := range r.Flags { // in any order
		if _, isMember := v.Members().ByID(id); flags.ReadOnly && !isMember && id != s.self {
			return true
		}
	}
	return false
}

func (r *Record) dropRemovedFlags(v state.View) {
	r.Flags = maps.Clone(r.Flags)
	maps.DeleteFunc(r.Flags, func(id uint64, _ Flags) bool { _, is := v.Members().ByID(id); return !is })
}

// ownFlags returns the flags that count for this member. A copy keeps following after a start that names no source,
// so the trial goes on too. Otherwise "okapi serve" in a forgotten directory would forward writes to production.
func (s *Records) ownFlags(v state.View, r *Record) Flags {
	own := s.Own
	if last := r.Flags[s.self]; last.ReadOnly && len(last.Servers) > 0 && len(s.Own.Servers) == 0 && s.isCopy(v) {
		own.Servers, own.ReadOnly = last.Servers, true
	}
	if own.KeepsLogins && len(own.Servers) == 0 && len(v.FollowedEtcd().Servers) == 0 { // A cluster without a source needs no Record.
		own.KeepsLogins = false
	}
	return own
}

func (s *Records) isCopy(v state.View) bool {
	if s.source == command.SourceEtcd {
		return new(v.FollowedEtcd()).IsCopy()
	}
	return new(v.Following()).IsCopy()
}

// hasSource reports whether the cluster follows this source, is about to, or has replaced it.
func (s *Records) hasSource(v state.View) bool {
	servers := v.Following().Servers
	if s.source == command.SourceEtcd {
		servers = v.FollowedEtcd().Servers
	}
	return len(servers) > 0 || s.isCopy(v) || len(s.flagsIn(v).Servers) > 0
}
