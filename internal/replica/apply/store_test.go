package apply

import (
	"io"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestWholeEntries: what applies entries, and what needs the state between two of them, excludes each other. Members
// with the same entries would else answer with different hashes.
func TestWholeEntries(t *testing.T) {
	conf := &raftpb.ConfState{Voters: []uint64{1}}
	for name, call := range map[string]func(s *Store){
		"apply":       func(s *Store) { s.apply(&state.Entry{Index: 2, Term: 1}, conf, new(state.Output)) },
		"install":     func(s *Store) { s.install(state.New(1), conf) },
		"Digest":      func(s *Store) { s.Digest() },
		"Hash":        func(s *Store) { s.Hash() },
		"WriteBackup": func(s *Store) { _ = WriteBackup(io.Discard, s) },
	} {
		store, done := newFeeder(t).applier.store, make(chan struct{})
		store.mu.Lock() // The call stops here. It must have taken the other lock before.
		go func() {
			defer close(done)
			call(store)
		}()
		waittest.Until(t, name+" holds the lock for whole entries", func() bool {
			isFree := store.whole.TryLock()
			if isFree {
				store.whole.Unlock()
			}
			return !isFree
		})
		store.mu.Unlock()
		<-done
	}
}
