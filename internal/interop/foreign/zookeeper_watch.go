package foreign

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// zkWatchTimeout is the session timeout of a watch. The session ends if the caller takes longer for a change.
const zkWatchTimeout = 40 * time.Second

// zkWatch watches a znode, or also everything below it.
//
// A ZooKeeper says which znode has changed, and not what its value was. So the znode is read after each event. Of
// several changes in a short time, only the last value is seen.
type zkWatch struct {
	state.Subtree

	conn *zkConn
	// once says that the ZooKeeper is older than 3.6: each watch ends with its first event.
	once   bool
	events []jute.WatcherEvent // not reported yet
}

// Watch implements admin.ForeignData.
func (z *zooKeeper) Watch(ctx context.Context, what state.Subtree, revision int64, ready func(), fn func(*state.ItemChange) bool) error {
	if err := wantsZnode(what.Node, revision); err != nil {
		return err
	}
	err := z.watch(ctx, zkWatch{Subtree: what}, ready, fn)
	if errors.Is(err, errNoAddWatch) {
		err = z.watch(ctx, zkWatch{Subtree: what, once: true}, ready, fn)
	}
	return err
}

// errNoAddWatch says that the ZooKeeper is older than 3.6. It closes the connection after a request that it does not
// know (UnimplementedRequestProcessor).
var errNoAddWatch = errors.New("the ZooKeeper has no addWatch")

// watch runs a watch on a connection of its own.
func (z *zooKeeper) watch(ctx context.Context, w zkWatch, ready func(), fn func(*state.ItemChange) bool) error {
	c, err := z.dial(ctx, zkWatchTimeout)
	if err != nil {
		return err
	}
	stop := c.socket.endWith(ctx)
	defer func() {
		stop()
		c.close()
	}()
	w.conn = c
	if err = w.begin(); err == nil {
		ready()
		err = w.run(fn)
	}
	if lost := (zkLostError{}); errors.As(err, &lost) && ctx.Err() == nil {
		// With this code, the command watches at another server.
		return admin.Refuse(http.StatusServiceUnavailable, api.CodeTimeout, fmt.Sprintf("%s has closed the connection: %v", c.server.Address, lost.error))
	}
	return err
}

// zkLostError says that the connection was lost.
type zkLostError struct{ error }

// begin sets the watch.
func (w *zkWatch) begin() error {
	if w.once {
		_, err := w.watchOnce()
		return err
	}
	mode := int32(0)
	if w.Deep {
		mode = 1
	}
	a, err := w.ask(jute.OpAddWatch, (&jute.WatchRequest{Path: w.Name, Kind: mode}).Append(nil))
	switch {
	case err != nil:
		return err
	case a.Err == jute.CodeOK:
		return nil
	case a.Err != jute.CodeUnimplemented:
		return fmt.Errorf("watch %s: %s", w.Name, inWords(a.Err))
	case w.Deep:
		return admin.Refuse(http.StatusNotImplemented, "unimplemented",
			"this ZooKeeper is older than 3.6, and cannot watch what is below a znode: watch single ones, without -r")
	}
	return errNoAddWatch
}

// watchOnce sets a watch for one event. It reports whether the znode exists.
func (w *zkWatch) watchOnce() (exists bool, err error) {
	a, err := w.ask(jute.OpExists, (&jute.PathWatchRequest{Path: w.Name, Watch: true}).Append(nil))
	return a.Err == jute.CodeOK, err
}

// ask sends a request and waits for its answer. Events that come before it are kept.
func (w *zkWatch) ask(op jute.OpCode, body []byte) (zkAnswer, error) {
	w.conn.request(op, body)
	for {
		a, err := w.next()
		if err != nil || a.Xid == w.conn.lastXid {
			return a, err
		}
	}
}

// next reads a message. If it is an event, it is kept.
func (w *zkWatch) next() (zkAnswer, error) {
	a, err := w.conn.next()
	if err != nil {
		return a, zkLostError{err}
	}
	if a.Xid == jute.XidNotification {
		var r jute.Reader
		var e jute.WatcherEvent
		r.Reset(a.body)
		if e.Decode(&r); r.Err() != nil {
			return a, fmt.Errorf("read an event: %w", r.Err())
		}
		w.events = append(w.events, e)
	}
	return a, nil
}

// run reports changes until fn returns false.
func (w *zkWatch) run(fn func(*state.ItemChange) bool) error {
	for {
		if len(w.events) == 0 {
			if err := w.conn.await(); err != nil {
				return zkLostError{err}
			}
			if _, err := w.next(); err != nil {
				return err
			}
			continue
		}
		e := w.events[0]
		w.events = w.events[1:]
		if w.once {
			exists, err := w.watchOnce()
			if err != nil {
				return err
			}
			if exists && e.Type == jute.EventNodeDeleted { // It was created before the watch was set again.
				w.events = append(w.events, jute.WatcherEvent{Type: jute.EventNodeCreated, Path: e.Path})
			}
		}
		change, err := w.change(e)
		if err != nil {
			return err
		}
		if change != nil && !fn(change) {
			return nil
		}
	}
}

// change reads what an event is about. It returns nil for an event that is not reported.
func (w *zkWatch) change(e jute.WatcherEvent) (*state.ItemChange, error) {
	if e.Type == jute.EventNodeChildrenChanged || strings.HasPrefix(e.Path+"/", "/zookeeper/") && !strings.HasPrefix(w.Name+"/", "/zookeeper/") {
		return nil, nil
	}
	if e.Type == jute.EventNodeDeleted {
		now := time.Now().Truncate(time.Second).UnixMilli()
		return &state.ItemChange{Kind: state.Removed, Item: state.Item{Node: true, Name: e.Path, ChangedMS: now}}, nil
	}
	n := zkNode{path: e.Path, requests: []*zkRequest{{op: jute.OpGetData, path: e.Path}, {op: jute.OpGetACL, path: e.Path}}}
	for _, q := range n.requests {
		a, err := w.ask(q.op, q.append(nil))
		if err == nil {
			err = q.take(a)
		}
		if err != nil {
			return nil, err
		}
	}
	it, there, err := n.item()
	deleted := slices.ContainsFunc(w.events, func(next jute.WatcherEvent) bool { return next.Path == e.Path && next.Type == jute.EventNodeDeleted })
	if err != nil || !there || deleted { // The deletion is reported.
		return nil, err
	}
	// What was read has the later changes, too.
	w.events = slices.DeleteFunc(w.events, func(next jute.WatcherEvent) bool {
		return next == jute.WatcherEvent{Type: jute.EventNodeDataChanged, State: e.State, Path: e.Path}
	})
	c := &state.ItemChange{Kind: state.Written, Item: it}
	if e.Type == jute.EventNodeCreated {
		c.Kind, c.ChangedMS = state.Created, it.CreatedMS
	}
	return c, nil
}
