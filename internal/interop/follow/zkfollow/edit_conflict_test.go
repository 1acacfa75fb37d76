package zkfollow

import (
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// Another client creates a znode between the plan and its multi. That fails the Edit only if it has such a condition.
func TestEditAfterConflict(t *testing.T) {
	for _, c := range []struct {
		item command.EditItem
		want state.Code
	}{
		{command.EditItem{Node: true, Name: "/a/b"}, state.OK},
		{command.EditItem{Node: true, Name: "/a", If: command.IfAbsent}, state.Changed},
	} {
		forward(t, func(w *forwarding) {
			done := w.startEdit(c.item)
			multi := w.receive()
			w.commit(forwarded{session: 8}, jute.OpCreate, createRecord("/a"))
			w.commit(multi, jute.OpError, jute.AppendInt32(nil, int32(jute.CodeNodeExists)))
			if next := w.receive(); c.want == state.OK {
				if synctest.Wait(); len(done) > 0 {
					w.t.Errorf("%s: the Edit has ended after one attempt", c.item.Name)
				} else {
					w.commit(next, jute.OpCreate, createRecord("/a/b"))
					w.receive() // The session ends.
				}
			}
			if o := <-done; o.err != nil || o.result.Code != c.want {
				w.t.Errorf("%s: got %v, %v; want %v", c.item.Name, o.result.Code, o.err, c.want)
			}
		})
	}
}

// A copy that differs from the ZooKeeper gives the same wrong plan each time.
func TestEditGivesUpAfterConflicts(t *testing.T) {
	forward(t, func(w *forwarding) {
		done := w.startEdit(command.EditItem{Node: true, Name: "/a"})
		for range conflictsMax {
			w.commit(w.receive(), jute.OpError, jute.AppendInt32(nil, int32(jute.CodeNodeExists)))
		}
		w.receive() // The session ends.
		if o := <-done; o.err != nil || o.result.Code != state.Changed {
			w.t.Errorf("got %v, %v; want %v", o.result.Code, o.err, state.Changed)
		}
	})
}

// startEdit begins an Edit, and opens its session.
func (w *forwarding) startEdit(item command.EditItem) chan outcome {
	done := make(chan outcome, 1)
	go func() {
		r, err := w.f.Edit(w.t.Context(), command.Caller{}, &command.Edit{Parents: command.NodePersistent, Items: []command.EditItem{item}})
		done <- outcome{r, err}
	}()
	w.commit(w.receive(), jute.OpCreateSession, jute.AppendInt32(nil, 30_000))
	return done
}
