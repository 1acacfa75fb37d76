package zk

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"maps"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// anyVersion is the condition that each version of a znode meets.
const anyVersion = -1

// lease is the ephemeral znodes that one user has in the session.
type lease struct {
	store   *Store
	session *session
	id      string

	mu sync.Mutex
	// znodes has the paths that the lease has created, or may have created.
	znodes map[string]naming
}

// naming says how Close finds a znode of a lease.
type naming int

const (
	// fixedName is a name that other sessions may use too.
	fixedName naming = iota
	// numberedName is the whole name of a sequential znode. It contains the id of the lease.
	numberedName
	// namePrefix is the name of a sequential znode without its number, which is not known.
	namePrefix
)

// NewLease implements store.Store.
func (s *Store) NewLease(ctx context.Context) (store.Lease, error) {
	c, err := s.contact.Await(ctx)
	if err != nil {
		return nil, err
	}
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	return &lease{store: s, session: c.session, id: hex.EncodeToString(id[:]), znodes: map[string]naming{}}, nil
}

// ID implements store.Lease.
func (l *lease) ID() string { return l.id }

// Context implements store.Lease.
func (l *lease) Context() context.Context { return l.session.ctx }

// repeat is Store.repeat with the connections of the lease's session only.
func (l *lease) repeat(ctx context.Context, attempt func(*conn) error) error {
	return l.store.repeat(ctx, func(c *conn) error {
		if c.session != l.session {
			return store.ErrExpired
		}
		return attempt(c)
	})
}

// Commit implements store.Lease.
func (l *lease) Commit(ctx context.Context, ops ...store.Op) (entry store.Entry, err error) {
	var create store.Op
	for _, op := range ops {
		if op.Kind == store.Create {
			create = op
		}
	}
	if create.Path != "" && !l.reserve(create) {
		return entry, store.ErrConflict
	}
	var created string
	err = l.repeat(ctx, func(c *conn) (err error) {
		created, err = c.commit(ctx, ops, flagEphemeral)
		return err
	})
	if err != nil {
		if !errors.Is(err, store.ErrUnknownOutcome) {
			l.forget(create.Path)
		}
		return entry, err
	}
	l.note(ops, created)
	if created == "" {
		return entry, nil
	}
	entry, err = l.ownEntry(ctx, created)
	if err == nil && !entry.Exists() {
		err = store.ErrConflict
	}
	return entry, err
}

// reserve notes a znode before it is created. It returns false if another lease of the session has the name.
func (l *lease) reserve(create store.Op) bool {
	kind := namePrefix
	if !create.Sequential {
		kind = fixedName
		l.session.mu.Lock()
		owner := l.session.owners[create.Path]
		if owner == nil {
			l.session.owners[create.Path] = l
		}
		l.session.mu.Unlock()
		if owner != nil && owner != l {
			return false
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.znodes[create.Path] = kind
	return true
}

// note records what a commit has done.
func (l *lease) note(ops []store.Op, created string) {
	for _, op := range ops {
		if op.Kind == store.Delete || op.Sequential {
			l.forget(op.Path)
		}
		if op.Sequential {
			l.mu.Lock()
			l.znodes[created] = numberedName
			l.mu.Unlock()
		}
	}
}

// forget notes that the lease has no znode at a path.
func (l *lease) forget(at string) {
	l.mu.Lock()
	delete(l.znodes, at)
	l.mu.Unlock()
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	if l.session.owners[at] == l {
		delete(l.session.owners, at)
	}
}

// ownEntry returns a znode without its value. It returns the zero Entry if the session does not own the znode.
func (l *lease) ownEntry(ctx context.Context, at string) (entry store.Entry, err error) {
	err = l.repeat(ctx, func(c *conn) error {
		c.send(opSync, pathRecord(at))
		r, err := c.call(ctx, opExists, pathRecord(at).bool(false))
		if err != nil {
			return unless(err, codeNoNode)
		}
		if found, stat := r.stat(path.Base(at)); stat.owner == c.sessionID {
			entry = found
		}
		return r.err
	})
	return entry, err
}

// Confirm implements store.Lease. It makes an empty write, unless the session has just made one.
func (l *lease) Confirm(ctx context.Context) (time.Time, error) {
	for l.session.ctx.Err() == nil {
		confirmed, until, timeout := l.session.validity.current()
		pause := store.Remaining(confirmed.Add(timeout / 10))
		if pause > 0 && store.Remaining(until) > timeout/5 {
			return until, nil
		}
		// With a pause, the last write has followed a long idle time. The leader needs time to hear of the session
		// again.
		if err := store.Sleep(ctx, pause); err != nil {
			return time.Time{}, err
		}
		err := l.repeat(ctx, func(c *conn) error {
			_, err := c.commit(ctx, []store.Op{{Kind: store.Check, Path: "/zookeeper", Was: store.Entry{Version: anyVersion}}}, 0)
			return err
		})
		// A refused multi goes through the log too.
		if now, _, _ := l.session.validity.current(); now == confirmed && unless(err, store.ErrUnknownOutcome) != nil {
			return time.Time{}, err
		}
	}
	return time.Time{}, store.ErrExpired
}

// Close implements store.Lease.
func (l *lease) Close(ctx context.Context) error {
	l.mu.Lock()
	znodes := maps.Clone(l.znodes)
	l.mu.Unlock()
	for at, kind := range znodes {
		err := store.ErrUnknownOutcome
		for errors.Is(err, store.ErrUnknownOutcome) && ctx.Err() == nil {
			err = l.remove(ctx, at, kind)
		}
		if errors.Is(err, store.ErrUnknownOutcome) {
			return ctx.Err()
		}
		if err := unless(unless(err, store.ErrConflict), store.ErrExpired); err != nil {
			return err
		}
		l.forget(at)
	}
	return nil
}

// remove deletes one znode of the lease, if it exists.
func (l *lease) remove(ctx context.Context, at string, kind naming) error {
	switch kind {
	case fixedName:
		if entry, err := l.ownEntry(ctx, at); err != nil || !entry.Exists() {
			return err
		}
	case namePrefix:
		entries, _, err := l.store.List(ctx, path.Dir(at))
		for _, entry := range entries {
			if strings.HasPrefix(entry.Name, path.Base(at)) {
				return l.remove(ctx, path.Join(path.Dir(at), entry.Name), numberedName)
			}
		}
		return err
	case numberedName:
	}
	return l.repeat(ctx, func(c *conn) error {
		_, err := c.commit(ctx, []store.Op{{Kind: store.Delete, Path: at, Was: store.Entry{Version: anyVersion}}}, 0)
		return err
	})
}
