package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// waitMin is the shortest time after which a waiter returns without an event. A watch stays silent if the cluster was
// restored to an older revision.
const waitMin = time.Minute

// waiter waits for the first event of a watch.
func (s *Store) waiter(key string, options ...clientv3.OpOption) store.Waiter {
	return func(ctx context.Context) error {
		watching, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), waitMin+rand.N(waitMin))
		defer cancel()
		if first := <-s.client.Watch(watching, key, options...); len(first.Events) == 0 {
			return store.SleepUpTo(ctx, s.config.TTL/10) // If the server refuses the watch, the caller polls.
		}
		return ctx.Err()
	}
}

// Watch implements store.Store.
func (s *Store) Watch(ctx context.Context, folder string, apply func(store.Change)) error {
	err := s.watch(ctx, folder+"/", apply)
	if isRefusal(err) {
		return err
	}
	return fmt.Errorf("%w: %v", store.ErrNoContact, err)
}

func (s *Store) watch(ctx context.Context, prefix string, apply func(store.Change)) error {
	connecting, stop := context.WithTimeout(ctx, store.ConnectWait)
	defer stop()
	if err := s.awaitConnection(connecting); err != nil && !isRefusal(err) {
		return cmp.Or(s.ContactError(), err)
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
	after := clientv3.WithRev(got.Header.Revision + 1)
	for response := range s.client.Watch(clientv3.WithRequireLeader(ctx), prefix, clientv3.WithPrefix(), after) {
		if err = response.Err(); err != nil {
			break
		}
		apply(changeOf(prefix, response.Events))
	}
	return cmp.Or(context.Cause(ctx), err, errors.New("the watch has ended"))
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
