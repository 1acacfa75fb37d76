package browse

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"sync"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

// changeStream gets the changes of all znodes, or of all keys, as they are made.
//
// A goroutine reads them from the cluster, and the browser takes them a few times a second, however many there are. If
// there are too many, it reads again what it shows.
type changeStream struct {
	root api.Name

	mu      sync.Mutex
	changes []api.Change
	last    uint64 // the number of the last change; 0 for none
	missed  bool   // changes were dropped
	wake    chan struct{}
}

const (
	// streamItems is how many changes wait for the browser.
	streamItems = 1000
	// collectTime is how long changes are collected.
	collectTime = 100 * time.Millisecond
	// retryTime is how long the browser waits before it asks again for changes.
	retryTime = time.Second
	// overlap is how far back the first request reaches: changes may be made while the tree is read.
	overlap = "5s"
)

func newChangeStream(root api.Name) *changeStream {
	return &changeStream{root: root, wake: make(chan struct{}, 1)}
}

// read reads changes until the connection ends.
func (s *changeStream) read(ctx context.Context, c Cluster) error {
	s.mu.Lock()
	newer, at := "", overlap
	if s.last > 0 {
		newer, at = strconv.FormatUint(s.last, 10), ""
	}
	s.mu.Unlock()
	err := c.Ask(ctx, "watch?"+query(s.root, "recursive", "true", "values", "false", "newer", newer, "at", at), nil, s.put)
	// The history does not reach back so far, or is that of an etcd, without times. Changes are missing.
	if code := client.CodeOf(err); code == "compacted" || code == "no-history" && !s.root.Node() {
		s.dropChanges()
		err = c.Ask(ctx, "watch?"+query(s.root, "recursive", "true", "values", "false"), nil, s.put)
	}
	return err
}

// put takes a change from the cluster.
func (s *changeStream) put(value json.RawMessage) error {
	var c api.Change
	if err := json.Unmarshal(value, &c); err != nil {
		return fmt.Errorf("read change: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last = c.Number; len(s.changes) >= streamItems {
		s.changes, s.missed = nil, true
	}
	if !s.missed {
		s.changes = append(s.changes, c)
	}
	s.signalLocked()
	return nil
}

// dropChanges is called if changes are missing. The browser then reads everything again.
func (s *changeStream) dropChanges() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changes, s.missed = nil, true
	s.signalLocked()
}

func (s *changeStream) signalLocked() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// changeBatch are changes that have come. missed says that there were more.
type changeBatch struct {
	changes []api.Change
	missed  bool
}

// next waits for changes.
func (s *changeStream) next(ctx context.Context) (batch changeBatch, err error) {
	select {
	case <-s.wake:
	case <-ctx.Done():
		return batch, ctx.Err()
	}
	s.mu.Lock()
	delay := collectTime
	if s.missed { // The cluster changes faster than anybody can read.
		delay = retryTime
	}
	s.mu.Unlock()
	err = pause(ctx, delay)
	s.mu.Lock()
	defer s.mu.Unlock()
	batch = changeBatch{s.changes, s.missed}
	s.changes, s.missed = nil, false
	return batch, err
}

// follow shows the changes of a stream as they come.
func (e *explorer) follow(s *changeStream) tea.Cmd {
	return tea.Batch(e.connect(s), e.showChanges(s))
}

// connect reads a stream. When the connection ends, it begins again as soon as the cluster answers.
func (e *explorer) connect(s *changeStream) tea.Cmd {
	return request(e.ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, s.read(ctx, e.Cluster) },
		func(_ struct{}, err error) tea.Cmd {
			if code := client.CodeOf(err); code != "" && code != api.CodeTimeout && code != "no-answer" {
				return nil // This cluster shows no changes, or not to this user.
			}
			e.offline = true
			return e.reconnect(s)
		})
}

func (e *explorer) reconnect(s *changeStream) tea.Cmd {
	return requestAfter(e.ctx, retryTime, func(ctx context.Context) ([]json.RawMessage, error) {
		return ask[json.RawMessage](ctx, e.Cluster, "members", nil)
	}, func(_ []json.RawMessage, err error) tea.Cmd {
		if err != nil && client.CodeOf(err) != api.CodePermissionDenied {
			return e.reconnect(s)
		}
		e.offline = false
		return tea.Batch(e.connect(s), e.reload())
	})
}

func (e *explorer) showChanges(s *changeStream) tea.Cmd {
	return request(e.ctx, s.next, func(batch changeBatch, _ error) tea.Cmd {
		all := []tea.Cmd{e.showChanges(s)}
		if batch.missed {
			return tea.Batch(append(all, e.reload())...)
		}
		now, wasMarked := time.Now(), len(e.tree.marks.set) > 0
		for i := range batch.changes {
			c := &batch.changes[i]
			at := now
			if !c.Time.IsZero() && c.Time.Before(e.startedAt) { // It was made before the user looked.
				at = time.Time{}
			}
			e.tree.apply(c, at)
			if c.Name == e.detail.name {
				all = append(all, e.detail.read(0))
			}
		}
		e.tree.rebuildRows()
		if !wasMarked && len(e.tree.marks.set) > 0 {
			all = append(all, e.expireMarks())
		}
		return tea.Batch(all...)
	})
}

// expireMarks removes old marks, once a second until there are none.
func (e *explorer) expireMarks() tea.Cmd {
	return after(e.ctx, time.Second, func() tea.Cmd {
		e.tree.marks.expire(e.tree.selected(), time.Now())
		e.tree.rebuildRows()
		if len(e.tree.marks.set) == 0 {
			return e.showSelected()
		}
		return tea.Batch(e.showSelected(), e.expireMarks())
	})
}
