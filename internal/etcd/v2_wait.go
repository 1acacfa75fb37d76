package etcd

import (
	"context"
	"fmt"
	"net/http"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	v2 "github.com/okapi-kv/okapi/internal/etcd/v2"
)

// wait answers a request that waits for events: with the first event, or with all events until the client goes. The
// headers are sent at once, so a wait that ends without an event has an empty body.
func (s *v2Server) wait(ctx context.Context, w *timedWriter, r *v2.Request) {
	s.kv.metrics.V2Waits.Inc()
	wanted, index, refused := s.watchFor(ctx, r)
	if refused != nil {
		s.refuse(w, refused)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.watch.Watch(ctx)
	if err == nil {
		err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: wanted}})
	}
	if err != nil {
		s.refuse(w, v2Error(err, index))
		return
	}
	s.counts.watch(1)
	defer s.counts.watch(-1)
	s.kv.metrics.V2Waiting.Inc()
	defer s.kv.metrics.V2Waiting.Dec()
	s.head(w, index)
	w.WriteHeader(http.StatusOK)
	// No event may come for a long time. Each write sets its own deadline, and this removes the deadline for the end of
	// the answer.
	for on := w.control.Flush() == nil && w.control.SetWriteDeadline(time.Time{}) == nil; on; {
		response, err := stream.Recv()
		if err != nil || response.Canceled {
			return
		}
		on = s.sendEvents(ctx, w, r, response.Events)
	}
}

// watchFor returns the watch for a wait, and the index where it starts.
func (s *v2Server) watchFor(ctx context.Context, r *v2.Request) (wanted *pb.WatchCreateRequest, index int64, refused *v2.Error) {
	err := s.kv.readAs(ctx, true, func(v state.View, who *command.Caller) state.Code {
		found, code := viewAt(v, who, "/")
		if found.prefix == "" {
			refused = code
			return state.OK
		}
		index = v.Revision()
		key, end := found.prefix+r.Path, ""
		if r.Recursive && r.Path == "/" {
			end = string(endOf(key))
		} else if r.Recursive {
			// after everything that begins with the key and a slash; other keys in the range are left out later
			end = key + "0"
			if v.MayWatch(who, key, end) != state.OK {
				key += "/" // a role may only cover what is below a directory
			}
		}
		if floor := v.LogOf(key, end).Floor(); r.WaitIndex != 0 && r.WaitIndex < floor {
			refused = v2.NewError(v2.EventIndexCleared, fmt.Sprintf("the requested history has been cleared [%d/%d]", floor, r.WaitIndex), index)
		}
		wanted = &pb.WatchCreateRequest{Key: []byte(key), RangeEnd: []byte(end), StartRevision: max(r.WaitIndex, 0), PrevKv: true}
		if r.WaitIndex == 0 {
			wanted.StartRevision = index + 1
		}
		return v.MayWatch(who, key, end)
	})
	if err != nil {
		return nil, 0, v2Error(err, 0)
	}
	return wanted, index, refused
}

// sendEvents writes events to a waiting client, and reports whether it waits for more.
func (s *v2Server) sendEvents(ctx context.Context, w *timedWriter, r *v2.Request, changes []*mvccpb.Event) bool {
	for len(changes) > 0 {
		end := 1
		for end < len(changes) && changes[end].Kv.ModRevision == changes[0].Kv.ModRevision {
			end++
		}
		for _, event := range s.eventsOf(r, changes[:end]) {
			s.completeEvent(ctx, event)
			if writeJSON(w, event) != nil || !r.Stream || w.control.Flush() != nil {
				return false
			}
		}
		changes = changes[end:]
	}
	return true
}

// eventsOf returns the events of one revision that a wait is about.
func (s *v2Server) eventsOf(r *v2.Request, changes []*mvccpb.Event) []*v2.Event {
	var events []*v2.Event
	prefix := 0
	s.kv.replica.Read(func(v state.View) {
		settings, _ := v.Settings()
		prefix = len(settings.TreePrefix)
	})
	for _, c := range changes {
		key := string(c.Kv.Key[prefix:])
		if !v2.Within(r.Path, key) || v2.Hidden(r.Path, key) {
			continue
		}
		e := &v2.Event{Action: v2.Set, Node: nodeOfKey(key, c.Kv)}
		if c.PrevKv != nil {
			e.PrevNode = nodeOfKey(key, c.PrevKv)
		}
		if c.Type == mvccpb.Event_DELETE {
			e.Action, e.Node = v2.Delete, &v2.Node{Key: key, Modified: c.Kv.ModRevision}
			if e.PrevNode != nil {
				e.Node.Dir, e.Node.Created = e.PrevNode.Dir, e.PrevNode.Created
			}
		}
		events = append(events, e)
	}
	return v2.Merge(events)
}

// nodeOfKey returns the node for the key of a znode. It does not know whether the znode has children: see isDir.
func nodeOfKey(name string, kv *mvccpb.KeyValue) *v2.Node {
	n := &v2.Node{Key: name, Modified: kv.ModRevision, Created: kv.CreateRevision, Dir: kv.Version == 1 && len(kv.Value) == 0 && kv.Lease == 0}
	if !n.Dir {
		value := string(kv.Value)
		n.Value = &value
	}
	if !isDirLease(kv.Lease) {
		n.Lease = kv.Lease
	}
	return n
}

// expiredAuthor is the author of a deletion by the end of a session or lease, in the history of a znode.
const expiredAuthor = "a session or lease that ended"

// completeEvent adds to an event what a watch does not tell: when a new node expires, and whether a deleted one has
// expired.
func (s *v2Server) completeEvent(ctx context.Context, e *v2.Event) {
	if e.Action != v2.Delete {
		if e.Node.Lease != 0 {
			s.addExpiry(ctx, []*v2.Node{e.Node})
		}
		return
	}
	_ = s.kv.readAs(ctx, true, func(v state.View, who *command.Caller) state.Code {
		return state.Browse(v, who).Changes(state.ChangeQuery{Subtree: state.Subtree{Name: e.Node.Key, Node: true}}, func(p *state.ItemChange) bool {
			if p.Revision == e.Node.Modified && p.Kind == state.Removed && p.By == expiredAuthor {
				e.Action = v2.Expire
			}
			return p.Revision > e.Node.Modified
		})
	})
}
