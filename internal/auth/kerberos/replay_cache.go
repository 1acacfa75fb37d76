package kerberos

import (
	"crypto/sha256"
	"sync"
	"time"
)

// replayCache stores the proofs of clients for as long as they are valid. So an attacker who records a login cannot
// repeat it (RFC 4120, 3.2.3). The zero value is ready.
//
// There are two generations. A proof is valid from skewMax before its time until skewMax after it, and each generation
// lasts as long.
type replayCache struct {
	mu                sync.Mutex
	since             time.Time
	current, previous map[[sha256.Size]byte]struct{}
}

// replayCacheMax bounds the proofs of each generation, to about 100 MB. Only clients with a ticket can add one.
const replayCacheMax = 1 << 20

// add stores a proof. It returns an error if the proof was used before, or if there are too many.
func (s *replayCache) add(proof []byte, now time.Time) error {
	id := sha256.Sum256(proof)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil || now.Sub(s.since) > 2*skewMax {
		s.current, s.previous, s.since = make(map[[sha256.Size]byte]struct{}), s.current, now
	}
	_, young := s.current[id]
	_, older := s.previous[id]
	switch {
	case young || older:
		return errReplay
	case len(s.current) >= replayCacheMax:
		return errTooMany
	}
	s.current[id] = struct{}{}
	return nil
}
