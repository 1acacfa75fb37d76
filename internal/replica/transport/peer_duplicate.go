package transport

import (
	"context"
	"slices"
)

// If a data directory is copied and the copy is started, two processes vote and store entries under one id. This member
// refuses the second one for good, and that ends it.
//
// Only an answer proves that there are two. When a new process of a member connects, this member asks at the member's
// addresses whether another process answers as the same member. Open connections and frames in the network prove
// nothing, because an ended process can leave them behind.
//
// A restarted member is never taken for a copy. It starts only after the former process has released the data
// directory, so that one does not answer any more. A process that does not answer in time counts as ended. So a copy
// may pass for a restart.

// isDuplicate reports whether another process answers as the member that the caller claims to be.
func (a *acceptor) isDuplicate(ctx context.Context, h *hello) bool {
	p := a.t.peer(h.from)
	if p == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, a.t.options.HandshakeTimeout/4) // The caller waits longer than that.
	defer cancel()
	return slices.ContainsFunc(p.addressesIfNew(h), func(address string) bool {
		incarnation, is := a.identify(ctx, address, h.from)
		return is && incarnation != h.incarnation
	})
}

// addressesIfNew returns the addresses of a member that connects from a new process. It returns none if the process is
// the same as before.
func (p *peer) addressesIfNew(h *hello) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.otherAddresses.announcedBy == h.incarnation {
		return nil
	}
	return p.candidatesLocked()
}
