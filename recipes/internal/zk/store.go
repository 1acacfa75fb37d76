// Package zk implements store.Store with ZooKeeper's protocol. It needs ZooKeeper 3.6 or later, for persistent watches.
package zk

import (
	"context"
	"errors"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// Store is a client with one session at a time.
type Store struct {
	config  store.Config
	stop    context.CancelFunc
	running sync.WaitGroup
	contact *store.Contact[*conn]

	hadSession atomic.Bool
	// closing says that Close was called. The server then ends the connection, which is not logged as lost contact.
	closing atomic.Bool
}

// New returns a store, which connects in the background.
func New(config store.Config) *Store {
	s := &Store{config: config, contact: store.NewContact[*conn](config)}
	s.run()
	return s
}

func (s *Store) run() {
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.running.Go(func() { s.runSessions(ctx) })
}

// Get implements store.Store.
func (s *Store) Get(ctx context.Context, at string) (entry store.Entry, wait store.Waiter, err error) {
	err = s.repeat(ctx, func(c *conn) (err error) {
		c.send(opSync, pathRecord(at))
		entry, err = c.awaitEntry(ctx, at, c.send(opGetData, pathRecord(at).bool(false)))
		wait = c.entryWaiter(at, entry.Revision)
		return err
	})
	return entry, wait, err
}

// awaitEntry waits for the reply to a getData.
func (c *conn) awaitEntry(ctx context.Context, at string, request *call) (store.Entry, error) {
	r, err := c.await(ctx, request)
	if err != nil {
		return store.Entry{}, unless(err, codeNoNode)
	}
	value := r.bytes()
	entry, _ := r.stat(path.Base(at))
	entry.Value = value
	return entry, r.err
}

// List implements store.Store.
func (s *Store) List(ctx context.Context, folder string) (entries []store.Entry, wait store.Waiter, err error) {
	var names []string
	err = s.repeat(ctx, func(c *conn) (err error) {
		c.send(opSync, pathRecord(folder))
		var changed int64
		names, changed, err = c.children(ctx, folder, false)
		if wait = c.childrenWaiter(folder, changed); errors.Is(err, codeNoNode) {
			wait, err = c.entryWaiter(folder, 0), nil
		}
		return err
	})
	entries = make([]store.Entry, len(names))
	for i, name := range names {
		entries[i].Name = name
	}
	return entries, wait, err
}

// children returns the names below a znode, and the zxid of their last change.
func (c *conn) children(ctx context.Context, folder string, watch bool) ([]string, int64, error) {
	r, err := c.call(ctx, opGetChildren2, pathRecord(folder).bool(watch))
	if err != nil {
		return nil, 0, err
	}
	names := slices.DeleteFunc(r.texts(), func(name string) bool { return name == store.KeepName })
	_, stat := r.stat("")
	return names, stat.children, r.err
}

// Commit implements store.Store.
func (s *Store) Commit(ctx context.Context, ops ...store.Op) error {
	return s.repeat(ctx, func(c *conn) error {
		_, err := c.commit(ctx, ops, 0)
		return err
	})
}

// Close implements store.Store.
func (s *Store) Close(ctx context.Context) error {
	defer s.running.Wait()
	defer s.stop()
	if s.closing.Store(true); !s.hadSession.Load() {
		return nil
	}
	return s.repeat(ctx, func(c *conn) error {
		_, err := c.call(ctx, opCloseSession, nil)
		return err
	})
}

// unless returns err, or nil if it is the expected error.
func unless(err, expected error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}
