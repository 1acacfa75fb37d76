package etcdfollow

import (
	"context"
	"errors"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// KeepAlive renews leases at the etcd. kept[i] tells whether there is a lease ids[i].
//
// A short lease would not outlast the timeout at a silent server. So another server gets a second try early.
func (f *Forwarder) KeepAlive(ctx context.Context, caller command.Caller, ids []int64) (kept []bool, err error) {
	if s := f.connection(); s != nil && len(s.servers.URLs) > 1 {
		if kept, err = f.keepAlive(ctx, caller, ids, patienceMin); !errors.Is(err, command.NoLeader) || ctx.Err() != nil {
			return kept, err
		}
	}
	return f.keepAlive(ctx, caller, ids, etcdclient.RequestTimeout)
}

func (f *Forwarder) keepAlive(ctx context.Context, caller command.Caller, ids []int64, patience time.Duration) (kept []bool, err error) {
	source, err := f.connectToWrite(ctx)
	if errors.Is(err, follow.ErrTrial) {
		return nil, err
	}
	if err != nil {
		return nil, command.NoLeader
	}
	code := state.OK
	f.o.Member.Read(func(v state.View) { code = v.MayRenewLeases(&caller, ids...) })
	if code != state.OK {
		return nil, command.Denied
	}
	ttls, err := source.keepAlive(ctx, ids, patience)
	if err != nil {
		f.failed(ctx, source)
		return nil, command.NoLeader
	}
	kept = make([]bool, len(ids))
	for i, ttl := range ttls {
		if kept[i] = ttl > 0; kept[i] {
			f.noteTTL(ids[i], ttl)
		}
	}
	return kept, nil
}

// noteTTL notes a live lease of the etcd, because clients get its TTL from the copy. That may lack the lease, or have
// an earlier one with the same id.
func (f *Forwarder) noteTTL(id, ttl int64) {
	var here state.Lease
	if f.o.Member.Read(func(v state.View) { here, _ = v.Lease(id) }); here.TTLMS != ttl*1000 {
		f.noteLease(&command.LeaseGrant{ID: id, TTL: ttl})
	}
}

// TimesLeft returns how many milliseconds are left until each lease may end; -1 for an unknown one.
func (f *Forwarder) TimesLeft(ctx context.Context, ids []int64) ([]int64, error) {
	source, err := f.connect(ctx)
	if err != nil {
		return nil, err
	}
	left := make([]int64, len(ids))
	for i, id := range ids {
		seconds, ttl, err := source.lease(ctx, id)
		if err != nil {
			f.failed(ctx, source)
			return nil, command.NoLeader
		}
		if left[i] = seconds * 1000; seconds < 0 {
			left[i] = -1
		} else {
			f.noteTTL(id, ttl)
		}
	}
	return left, nil
}

// noteLease grants or ends a lease here as the etcd has. Otherwise this would only happen after a while.
func (f *Forwarder) noteLease(c command.Command) {
	switch c.(type) {
	case *command.LeaseGrant, *command.LeaseRevoke:
		done := make(chan struct{})
		if f.o.Member.Submit(command.Caller{}, c, func(state.Result, error) { close(done) }) == nil {
			<-done
		}
	}
}
