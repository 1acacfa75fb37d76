package foreign

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
)

// ID implements admin.ForeignHistory.
func (e *etcd) ID() string { return api.HistoryID("etcd", e.cluster.Load()) }

func (e *etcd) noteCluster(h *pb.ResponseHeader) {
	if h != nil {
		e.cluster.Store(h.ClusterId)
	}
}

// Revision implements admin.ForeignHistory.
func (e *etcd) Revision(ctx context.Context) (revision int64, err error) {
	err = e.read(ctx, func(ctx context.Context, conn *etcdclient.Conn) error {
		// The user may not be allowed to read any key, but everybody may ask for the status.
		r, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		revision = r.GetHeader().GetRevision()
		e.noteCluster(r.GetHeader())
		return err
	})
	return revision, apiError(err, api.Name{})
}

const (
	// historyWindow is how many revisions are searched first for changes. The next searches are for more and more,
	// because an etcd reads all of its newer history for each.
	historyWindow, historyGrowth = 1000, 8
	// historyBytes is how much a search keeps of the changes that it finds.
	historyBytes = 32 << 20
)

// Changes implements admin.ForeignHistory. An etcd sends its history with the oldest change first. So the newest
// revisions are searched first.
func (e *etcd) Changes(ctx context.Context, what state.Subtree, before int64, fn func(*state.ItemChange) bool) error {
	if what.Node {
		return refuseZnode(api.Name{Path: what.Name})
	}
	newest, err := e.Revision(ctx)
	if before > 0 {
		newest = min(newest, before-1)
	}
	found := false
	for window := int64(historyWindow); err == nil && newest > 0; window *= historyGrowth {
		s := historySearch{what: what, from: max(newest-window+1, 1), to: newest}
		if err = s.run(ctx, e); isError(err, rpctypes.ErrGRPCPermissionDenied) && what.Deep {
			err = s.runApart(ctx, e)
		}
		if err != nil {
			return apiError(err, api.Name{Key: what.Name})
		}
		for i := range slices.Backward(s.found) {
			if found = true; !fn(&s.found[i]) {
				return nil
			}
		}
		if newest = s.from - 1; s.last {
			break
		}
	}
	if found || err != nil || what.Deep || before > 0 {
		return err
	}
	// The last change is older than the history.
	it, err := e.Item(ctx, api.Name{Key: what.Name}, 0)
	if err == nil {
		fn(changeOf(it))
	}
	return err
}

// historySearch looks for the changes of a subtree between two revisions.
type historySearch struct {
	what     state.Subtree
	from, to int64
	last     bool // there is no older history
	found    []state.ItemChange
	bytes    int
}

// progressEvery is the time between two questions whether an etcd has sent all changes. It sends the first ones after
// 100 ms. Releases before 3.4.25 and 3.5.8 answer too early if they are asked before that.
const progressEvery = 250 * time.Millisecond

// run searches. If the history begins later than from, it sets from and last. If there is too much, it drops the oldest
// changes, and sets from to the revision of the first one that is left.
func (s *historySearch) run(ctx context.Context, e *etcd) error {
	conn, err := e.connection(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	keys := subtreeKeys(s.what)
	stream, err := conn.Watch(ctx, &pb.WatchCreateRequest{
		Key:           firstKey(keys.from),
		RangeEnd:      []byte(keys.end),
		StartRevision: s.from,
		PrevKv:        admin.WantsOwners(ctx),
	})
	if err != nil {
		return err
	}
	var ask *time.Timer
	ask = time.AfterFunc(progressEvery, func() {
		if stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}) == nil {
			ask.Reset(progressEvery)
		}
	})
	defer ask.Stop()
	w := etcdWatch{what: s.what, ready: func() {}, fn: s.add}
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		if r.CompactRevision != 0 {
			if s.from, s.last = r.CompactRevision+1, true; s.from > s.to {
				return nil
			}
			return s.run(ctx, e)
		}
		if more, err := w.take(r); !more || err != nil {
			return err
		}
		if !r.Created && len(r.Events) == 0 && r.Header.Revision >= s.to { // It has sent everything.
			return nil
		}
	}
}

// runApart searches a key and those below it in turn. The user may be unable to read the keys between them.
func (s *historySearch) runApart(ctx context.Context, e *etcd) error {
	name := s.what.Name
	if name == "" || strings.HasSuffix(name, "/") {
		return rpctypes.ErrGRPCPermissionDenied
	}
	for _, what := range []state.Subtree{{Name: name}, {Name: name + "/", Deep: true}} {
		part := historySearch{what: what, from: s.from, to: s.to, last: s.last}
		if err := part.run(ctx, e); err != nil {
			return err
		}
		s.from, s.last, s.found = part.from, part.last, append(s.found, part.found...)
	}
	s.found = slices.DeleteFunc(s.found, func(c state.ItemChange) bool { return c.Revision < s.from })
	slices.SortStableFunc(s.found, func(a, b state.ItemChange) int { return cmp.Compare(a.Revision, b.Revision) })
	return nil
}

// add adds a change. It returns false after the last one.
func (s *historySearch) add(c *state.ItemChange) bool {
	if c.Revision > s.to {
		return false
	}
	s.found, s.bytes = append(s.found, *c), s.bytes+len(c.Name)+len(c.Data)
	for s.bytes > historyBytes && s.found[0].Revision < c.Revision {
		oldest := s.found[0].Revision
		for s.found[0].Revision == oldest {
			s.bytes -= len(s.found[0].Name) + len(s.found[0].Data)
			s.found[0] = state.ItemChange{}
			s.found = s.found[1:]
		}
		s.from, s.last = oldest+1, false
	}
	return true
}
