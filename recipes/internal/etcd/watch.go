package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// waitMin is the shortest time after which a waiter returns without an event. A watch stays silent if the cluster was
// restored to an older revision.
const waitMin = time.Minute

// waiter waits for the first event after a revision.
func (s *Store) waiter(key string, after int64, options ...clientv3.OpOption) store.Waiter {
	return func(ctx context.Context) error {
		watching, cancel := context.WithTimeout(ctx, waitMin+rand.N(waitMin))
		defer cancel()
		if s.follow(watching, key, after, func([]*clientv3.Event) bool { return false }, options...) != nil {
			return store.SleepUpTo(ctx, s.config.TTL/10) // If the server refuses the watch, the caller polls.
		}
		return ctx.Err()
	}
}

// follow passes the events after a revision to yield, until that returns false or the watch fails. If the token has
// expired, it resumes with a new one. After another refusal, it resumes on a stream of its own, because that may have
// been for another watch. The caller must end ctx afterwards.
func (s *Store) follow(ctx context.Context, key string, after int64, yield func([]*clientv3.Event) bool, options ...clientv3.OpOption) error {
	sharesStream := true
	for pause := (store.Backoff{Max: s.config.TTL / 10}); ; {
		l, err := s.contact.Await(ctx)
		if err != nil {
			return err
		}
		call := l.callContext(ctx)
		if !sharesStream {
			call = withOwnStream(call)
		}
		for response := range s.client.Watch(call, key, append(slices.Clip(options), clientv3.WithRev(after+1))...) {
			if err = response.Err(); err != nil || len(response.Events) == 0 {
				continue // After an error, the channel is closed.
			}
			if after = response.Events[len(response.Events)-1].Kv.ModRevision; !yield(response.Events) {
				return nil
			}
		}
		switch {
		case isTokenError(err):
			if l.end(); pause.Wait(ctx) != nil {
				return ctx.Err()
			}
		case status.Code(err) == codeRefusedWatch && sharesStream:
			sharesStream = false
		default:
			return cmp.Or(markPermission(err), errors.New("the watch has ended"))
		}
	}
}

// Watch implements store.Store.
func (s *Store) Watch(ctx context.Context, folder string, apply func(store.Change)) error {
	err := s.watch(ctx, folder+"/", apply)
	if isRefusal(err) {
		return err
	}
	return fmt.Errorf("%w: %v", store.ErrNoContact, cmp.Or(s.ContactError(), err))
}

func (s *Store) watch(ctx context.Context, prefix string, apply func(store.Change)) error {
	connecting, stop := context.WithTimeout(ctx, store.ConnectWait)
	defer stop()
	// With a connection, a login is under way. The probe waits for its result.
	if _, err := s.contact.Await(connecting); err != nil && !isRefusal(err) && s.client.ActiveConnection().GetState() != connectivity.Ready {
		return err
	}
	first, err := s.probe(ctx, prefix)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.run(func() { cancel(s.probeUntilFault(ctx, prefix, first)) })
	got, err := s.get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	events := make([]*clientv3.Event, len(got.Kvs))
	for i, kv := range got.Kvs {
		events[i] = &clientv3.Event{Type: clientv3.EventTypePut, Kv: kv}
	}
	whole := changeOf(prefix, events)
	whole.Whole = true
	apply(whole)
	err = s.follow(ctx, prefix, got.Header.Revision, func(events []*clientv3.Event) bool {
		apply(changeOf(prefix, events))
		return true
	}, clientv3.WithPrefix())
	return cmp.Or(context.Cause(ctx), err)
}

// probeUntilFault returns when the cluster does not answer, or has other data. etcd's client hides both from a watch.
func (s *Store) probeUntilFault(ctx context.Context, key string, last *etcdserverpb.ResponseHeader) error {
	for store.Sleep(ctx, s.config.TTL/2) == nil {
		now, err := s.probe(ctx, key)
		if err != nil {
			return err
		}
		if now.ClusterId != last.ClusterId || now.Revision < last.Revision {
			return errors.New("the servers have other data now")
		}
		last = now
	}
	return ctx.Err()
}

// probe asks the cluster for its revision. It fails if there is no answer within half of the TTL.
func (s *Store) probe(ctx context.Context, key string) (*etcdserverpb.ResponseHeader, error) {
	ctx, cancel := context.WithTimeout(ctx, s.config.TTL/2)
	defer cancel()
	got, err := s.get(ctx, key, clientv3.WithCountOnly())
	if err != nil {
		return nil, err
	}
	return got.Header, nil
}

// changeOf returns the last event of each key directly below a prefix.
func changeOf(prefix string, events []*clientv3.Event) (change store.Change) {
	last := map[string]*clientv3.Event{}
	for _, event := range events {
		if name := string(event.Kv.Key[len(prefix):]); name != "" && !strings.Contains(name, "/") {
			last[name] = event
		}
	}
	for name, event := range last {
		if event.Type == clientv3.EventTypeDelete {
			change.Deleted = append(change.Deleted, name)
		} else {
			change.Put = append(change.Put, entryOf(event.Kv, name))
		}
	}
	return change
}
