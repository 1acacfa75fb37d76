package transport

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"syscall"
	"time"
)

// backoffMax is the longest pause between two attempts to reach a member.
const backoffMax = time.Second

// runPeer keeps a link to p open until ctx is done. If the member has several addresses, it pauses only after it has
// tried all of them.
func (t *Transport) runPeer(ctx context.Context, p *peer) {
	pause := backoff{max: t.options.BackoffMax}
	subject := p.subject()
	for tried := 1; ctx.Err() == nil; tried++ {
		lived, err := t.runLink(ctx, p)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, syscall.ECONNREFUSED) && !t.acceptor.receiving(p.id) {
			t.reports.hasEnded(p.id)
		}
		if lived >= t.options.BackoffMax {
			pause = backoff{max: t.options.BackoffMax}
		}
		line := subject
		var refused *RefusedError
		if errors.As(err, &refused) {
			pause.longest()
			line += refusedSuffix
			if t.options.OnRefused != nil && refused.cluster == t.options.Identity.ClusterID && refused.Unwrap() != nil {
				t.options.OnRefused(err)
			}
		}
		switch {
		case refused == nil && time.Since(p.status().Since) < warningDelay:
			t.log.Debug("not connected to a member yet", t.named(p.id), slog.Any("reason", err))
		case refused != nil && refused.reason == refusedTarget && !t.lines.persists(line): // See errTarget.
		case t.lines.allow(line):
			p.reportedDown = true
			t.log.Warn("not connected to a member", t.named(p.id), slog.Any("reason", err))
		}
		if lived > 0 || tried >= len(t.candidates(p.id)) {
			pause.wait(ctx, p.redial)
			tried = 0
		}
	}
}

// backoff is the pause between two attempts to dial. It doubles up to max. A random part of up to one half is left out,
// so that members that lost each other at the same moment do not dial at the same moment.
type backoff struct {
	max  time.Duration
	next time.Duration
}

func (b *backoff) longest() { b.next = b.max }

// wait pauses. A token in hurry says that the member is alive. It shortens the pause to its first step, about
// backoffMin, and the next pauses grow from there. The first step always remains: otherwise two sides whose links keep
// failing would wake each other without end.
func (b *backoff) wait(ctx context.Context, hurry <-chan struct{}) {
	b.next = min(max(b.next, backoffMin), b.max)
	first := time.NewTimer(jitter(min(backoffMin, b.max)))
	defer first.Stop()
	whole := time.NewTimer(jitter(b.next))
	defer whole.Stop()
	b.next *= 2
	select {
	case <-first.C:
	case <-ctx.Done():
		return
	}
	select {
	case <-whole.C:
	case <-hurry:
		b.next = 2 * backoffMin
	case <-ctx.Done():
	}
}

// jitter returns a random time between half of d and d.
func jitter(d time.Duration) time.Duration {
	return d/2 + rand.N(d/2+1)
}

// backoffMin is the first pause after a failed attempt to dial.
const backoffMin = 50 * time.Millisecond

// warningDelay is how long a member may be disconnected without a warning. A restart takes less.
const warningDelay = 3 * time.Second
