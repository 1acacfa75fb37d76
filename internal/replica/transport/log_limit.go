package transport

import (
	"sync"
	"time"
)

const (
	// linePeriod is the time in which a log line is not repeated.
	linePeriod = time.Minute
	// lineKeysMax limits the memory that connections from unknown processes can use up here.
	lineKeysMax = 256
	// otherSubjects is the subject of all lines for which a lineLimit has no space left.
	otherSubjects = ""
)

// lineLimit allows one log line a minute for each subject. Otherwise a peer that is dialed every second would fill the
// log, and so would an unknown process that connects as often. If there are too many subjects, those for which there is
// no space share one line a minute.
type lineLimit struct {
	mu   sync.Mutex
	last map[string]time.Time
}

func newLineLimit() *lineLimit {
	return &lineLimit{last: make(map[string]time.Time)}
}

// allow reports whether a line about this subject may be logged now.
func (l *lineLimit) allow(subject string) bool {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hasSpaceLocked(subject, now) {
		subject = otherSubjects
	}
	if at, seen := l.last[subject]; seen && now.Sub(at) < linePeriod {
		return false
	}
	l.last[subject] = now
	return true
}

// persists reports whether a state that may end by itself has lasted for warningDelay. Call it each time the state
// is seen. It returns true for a state that it cannot remember.
func (l *lineLimit) persists(subject string) bool {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	key := "first " + subject
	if first, seen := l.last[key]; seen && now.Sub(first) < linePeriod {
		return now.Sub(first) >= warningDelay
	}
	if !l.hasSpaceLocked(key, now) {
		return true
	}
	l.last[key] = now
	return false
}

// hasSpaceLocked reports whether a key is remembered or can be. It keeps a place for otherSubjects.
func (l *lineLimit) hasSpaceLocked(key string, now time.Time) bool {
	if _, seen := l.last[key]; seen || len(l.last) < lineKeysMax-1 {
		return true
	}
	for s, at := range l.last { // deletes all old ones, so the order does not matter
		if now.Sub(at) >= linePeriod {
			delete(l.last, s)
		}
	}
	return len(l.last) < lineKeysMax-1
}

// reset allows the next line about this subject, because its state has changed.
func (l *lineLimit) reset(subject string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.last, subject)
}
