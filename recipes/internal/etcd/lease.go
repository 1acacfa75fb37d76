package etcd

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// lease is a lease of etcd. It renews itself, and does not use the client's KeepAlive. That counts the TTL from the
// answer, when the server has begun to count already. It also gives up on a lease that a restarted cluster still has.
type lease struct {
	store *Store
	id    clientv3.LeaseID
	ttl   time.Duration // as the server has granted it
	ctx   context.Context
	end   context.CancelCauseFunc

	mu sync.Mutex
	// renewed is when the last renewal that a server has answered was sent.
	renewed time.Time
}

// NewLease implements store.Store.
func (s *Store) NewLease(ctx context.Context) (store.Lease, error) {
	l := &lease{store: s}
	err := s.repeat(ctx, func(ctx context.Context, _ *link) error {
		l.renewed = time.Now()
		granted, err := s.client.Grant(ctx, int64(math.Ceil(s.config.TTL.Seconds())))
		if err == nil {
			l.id, l.ttl = granted.ID, time.Duration(granted.TTL)*time.Second
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	l.ctx, l.end = context.WithCancelCause(s.ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leases[l] = true
	s.run(l.keepAlive)
	return l, nil
}

// ID implements store.Lease.
func (l *lease) ID() string { return strconv.FormatInt(int64(l.id), 16) }

// Context implements store.Lease.
func (l *lease) Context() context.Context { return l.ctx }

// Commit implements store.Lease.
func (l *lease) Commit(ctx context.Context, ops ...store.Op) (entry store.Entry, _ error) {
	revision, err := l.store.commit(ctx, ops, l.id)
	if err != nil {
		return entry, err
	}
	for _, op := range ops {
		if op.Kind == store.Create {
			entry = store.Entry{Name: path.Base(op.Path), Created: revision, Revision: revision, Ephemeral: true}
		}
	}
	return entry, nil
}

// keepAlive renews the lease three or four times in each TTL, until it ends.
func (l *lease) keepAlive() {
	for store.Sleep(l.ctx, l.ttl/4+rand.N(l.ttl/12)) == nil {
		if err := l.renew(l.ctx); err != nil && l.ctx.Err() == nil {
			l.store.config.Logger.Warn("cannot renew a lease", "lease", l.ID(), "error", err)
		}
	}
}

func (l *lease) renew(ctx context.Context) error {
	return l.store.repeat(ctx, func(ctx context.Context, over *link) error {
		sent := time.Now()
		err := over.renew(ctx, l.id)
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			l.end(store.ErrExpired)
			return nil
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if err == nil && sent.After(l.renewed) {
			l.renewed = sent
		}
		return err
	})
}

// Confirm implements store.Lease.
func (l *lease) Confirm(ctx context.Context) (time.Time, error) {
	margin := l.ttl / 20 // for clocks that run at different speeds, and for timers that fire late
	for l.ctx.Err() == nil {
		l.mu.Lock()
		until := l.renewed.Add(l.ttl - margin)
		l.mu.Unlock()
		if store.Remaining(until) > l.ttl/2 {
			return until, nil
		}
		if err := l.renew(ctx); err != nil {
			return time.Time{}, err
		}
	}
	return time.Time{}, store.ErrExpired
}

// Close implements store.Lease.
func (l *lease) Close(ctx context.Context) error {
	l.end(nil)
	err := l.store.repeat(ctx, func(ctx context.Context, _ *link) error {
		_, err := l.store.client.Revoke(ctx, l.id)
		return err
	})
	if err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return err
	}
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	delete(l.store.leases, l)
	return nil
}

// runRevokes closes all leases at the same time, and returns one of the errors.
func (s *Store) runRevokes(ctx context.Context) error {
	s.mu.Lock()
	leases := slices.Collect(maps.Keys(s.leases))
	s.mu.Unlock()
	errs := make([]error, len(leases))
	var revokes sync.WaitGroup
	for i, l := range leases {
		revokes.Go(func() { errs[i] = l.Close(ctx) })
	}
	revokes.Wait()
	return cmp.Or(errs...)
}
