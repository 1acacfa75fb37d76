package follow

import (
	"fmt"
	"slices"
)

// Rehearsal is what the checks of a cutover have found at its source.
type Rehearsal struct {
	// Voters is 0 if the source does not say how many it has.
	Voters int
	// UsesTLS says that its clients are known to use TLS, and PeersUseTLS that its servers do among themselves.
	UsesTLS, PeersUseTLS bool
	// ClientAddresses are where its clients connect.
	ClientAddresses []string
	// Conf is what a ZooKeeper answers to the word conf, or what its zoo.cfg says instead. It may be empty.
	Conf string
	// Warnings are whole sentences.
	Warnings []string
}

// Warn adds a warning if it applies, once.
func (r *Rehearsal) Warn(applies bool, format string, args ...any) {
	if text := fmt.Sprintf(format, args...); applies && !slices.Contains(r.Warnings, text) {
		r.Warnings = append(r.Warnings, text)
	}
}
