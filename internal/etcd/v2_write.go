package etcd

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	v2 "github.com/okapi-kv/okapi/internal/etcd/v2"
)

// execute carries out a request that does not wait for events. It returns the index of the store afterwards.
func (s *v2Server) execute(ctx context.Context, r *v2.Request) (*v2.Event, int64, *v2.Error) {
	if r.Action == v2.Get {
		return s.get(ctx, r)
	}
	w := &v2Write{v2Server: s, request: r, fresh: r.InOrder}
	defer w.revokeUnused(ctx)
	for {
		event, index, err := w.try(ctx)
		if err == nil {
			return event, index, nil
		}
		if !errors.Is(err, errRetry) {
			return nil, 0, v2Error(err, s.kv.revision())
		}
		w.fresh = true
	}
}

// errRetry says that the node has changed since the request read it.
var errRetry = errors.New("node has changed")

// v2Write is a write request that is being carried out.
type v2Write struct {
	*v2Server
	request *v2.Request
	path    string // of the node to write
	view    v2View
	// fresh says that view comes from a linearizable read. Requests are only refused, or done without a Txn, when it
	// does.
	fresh bool
	// unusedLease is a lease that was granted and certainly has no node.
	unusedLease int64
	// skipParents says that the caller may not create the directories above. The store then creates them, as for the
	// other APIs, and deletes them with their last child.
	skipParents bool
	conflicts   int
}

// try carries out the request, if the node does not change meanwhile.
func (w *v2Write) try(ctx context.Context) (*v2.Event, int64, error) {
	var refused *v2.Error
	err := w.kv.readAs(ctx, !w.fresh, func(v state.View, who *command.Caller) state.Code {
		w.path = w.request.Path
		if w.request.InOrder {
			w.path = path.Join(w.path, nextName(v, who, w.path))
		}
		w.view, refused = viewAt(v, who, w.path)
		return state.OK
	})
	if err != nil {
		return nil, 0, err
	}
	if refused == nil {
		refused = checkRequest(w.request, w.path, &w.view)
	}
	switch {
	case refused != nil && !w.fresh:
		return nil, 0, errRetry
	case refused != nil:
		if refused.Code == v2.Unauthorized {
			w.noteRefusal(ctx, w.request, rpctypes.ErrGRPCPermissionDenied)
		}
		return nil, 0, refused
	case w.request.Action == v2.Delete || w.request.Action == v2.CompareAndDelete:
		return w.delete(ctx)
	case w.view.node != nil && w.view.shown.Dir:
		return w.updateDir(ctx)
	}
	return w.put(ctx)
}

// checkRequest refuses a request that is not possible for the node as it is (store/store.go).
func checkRequest(r *v2.Request, name string, s *v2View) *v2.Error {
	refuse := func(code int, cause string) *v2.Error { return v2.NewError(code, cause, s.index) }
	switch {
	case isReserved(name):
		return refuse(v2.RootReadOnly, name)
	case s.node == nil && (s.file != "" || r.Refresh || r.Action != v2.Create && r.Action != v2.Set):
		return s.notFound(name)
	case s.node == nil:
		return nil
	case r.Action == v2.Create:
		return refuse(v2.NodeExist, name)
	case !s.shown.Dir:
		return compare(r, s)
	case r.Action == v2.Update && r.Value == "", r.Action == v2.Delete && r.Recursive:
		return nil
	case r.Action != v2.Delete || !r.Dir:
		return refuse(v2.NotFile, name)
	case s.node.Stat.NumChildren > 1 || s.node.Stat.NumChildren == 1 && s.shown.Lease == 0:
		return refuse(v2.DirNotEmpty, name)
	}
	return nil
}

// compare refuses a request whose conditions do not hold for a file.
func compare(r *v2.Request, s *v2View) *v2.Error {
	value := string(s.node.Data)
	otherValue, otherIndex := r.PrevValue != "" && r.PrevValue != value, r.PrevIndex != 0 && r.PrevIndex != s.node.Revision
	cause := ""
	switch {
	case r.Action != v2.CompareAndSwap && r.Action != v2.CompareAndDelete:
		return nil
	case otherValue && otherIndex:
		cause = fmt.Sprintf("[%s != %s] [%d != %d]", r.PrevValue, value, r.PrevIndex, s.node.Revision)
	case otherValue:
		cause = fmt.Sprintf("[%s != %s]", r.PrevValue, value)
	case otherIndex:
		cause = fmt.Sprintf("[%d != %d]", r.PrevIndex, s.node.Revision)
	default:
		return nil
	}
	return v2.NewError(v2.TestFailed, cause, s.index)
}

// put writes a file, or makes a directory.
func (w *v2Write) put(ctx context.Context) (*v2.Event, int64, error) {
	s, r := &w.view, w.request
	dir, value := r.Dir && (r.Action == v2.Create || r.Action == v2.Set), r.Value
	if r.Refresh {
		value = string(s.node.Data)
	}
	had := int64(0)
	if s.node != nil {
		had = s.node.Owner
	}
	lease, err := w.leaseFor(ctx, had, dir)
	if err != nil {
		return nil, 0, err
	}
	renewed := r.Expires && lease == had && isFileLease(had)
	if r.Refresh && renewed {
		return w.refresh(ctx, lease)
	}
	recreate := s.node == nil || lease != had || dir
	index, err := w.commit(ctx, w.putOps(&v2File{value: value, lease: lease, dir: dir, recreate: recreate}))
	if err != nil {
		return nil, 0, err
	}
	if lease == w.unusedLease {
		w.unusedLease = 0
	}
	if renewed {
		if err := w.keepAlive(ctx, lease); err != nil {
			return nil, 0, err
		}
	}
	node := &v2.Node{Key: w.path, Dir: dir, Modified: index, Created: index, Lease: lease}
	if !dir {
		node.Value = &value
	}
	if !recreate {
		node.Created = s.node.Create
	}
	if isDirLease(lease) && !r.Expires {
		node.Lease = 0 // it is the lease of the directory
	}
	event := w.event(ctx, node)
	if had != lease {
		w.revoke(ctx, had)
	}
	return event, index, nil
}

// event returns the answer to a successful request. The lease of the previous node must still exist.
func (w *v2Write) event(ctx context.Context, node *v2.Node) *v2.Event {
	var found listing
	e := &v2.Event{Action: w.request.Action, Node: found.add(node)}
	if w.view.node != nil {
		e.PrevNode = found.add(w.view.shown)
	}
	w.addExpiry(ctx, found.leased)
	return e
}

// v2File is the file or directory to write.
type v2File struct {
	value    string
	lease    int64
	dir      bool
	recreate bool // the znode is created, and replaces an existing one
}

// putOps returns the Txn that writes a file or makes a directory. It may write the same key twice.
func (w *v2Write) putOps(f *v2File) *pb.TxnRequest {
	s, key := &w.view, w.view.prefix+w.path
	t := &pb.TxnRequest{Compare: []*pb.Compare{w.unchanged()}}
	put := func(key, value string, lease int64) {
		t.Success = append(t.Success,
			&pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease}}})
	}
	if s.node != nil && f.recreate {
		t.Success = append(t.Success, deleteOp(key))
	}
	if s.node == nil && s.nearest != nil {
		t.Compare = append(t.Compare, createdAt(s.prefix+s.nearest.Name, s.nearest.Create)...)
	}
	if s.node == nil && s.dirLease == 0 && !w.skipParents {
		for _, up := range s.missing {
			t.Compare = append(t.Compare, createdAt(s.prefix+up, 0)...)
			put(s.prefix+up, "", 0)
		}
	}
	switch {
	case f.dir && f.lease != 0:
		put(key+"/"+ttlMark, "", f.lease)
	case f.recreate && !f.dir && f.value == "" && f.lease == 0:
		put(key, "", 0) // written twice, so that it differs from a directory
		fallthrough
	default:
		put(key, f.value, f.lease)
	}
	return t
}

// unchanged returns the condition that the node has not changed since it was read.
func (w *v2Write) unchanged() *pb.Compare {
	key := w.view.prefix + w.path
	switch {
	case w.view.node != nil:
		return &pb.Compare{Key: []byte(key), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: w.view.node.Revision}}
	case w.request.InOrder:
		return noneAbove(key)
	}
	return createdAt(key, 0)[0]
}

// The names of in-order keys have 20 digits. ZooKeeper's sequential nodes have ten, so the first ten digits distinguish
// the two.
const nameDigits = 20

// endOfNames returns the end of the range of in-order keys that may follow a key.
func endOfNames(key string) string { return key[:len(key)-nameDigits/2] + ":" } // the character after the digits

// nextName returns the name of the next in-order key of a directory. It is the next index, as in etcd, unless there is
// a higher name already, which may come from another cluster.
func nextName(v state.View, who *command.Caller, dir string) string {
	settings, _ := v.Settings()
	below := settings.TreePrefix + strings.TrimSuffix(dir, "/") + "/"
	name := fmt.Sprintf("%0*d", nameDigits, v.Revision()+1)
	var highest state.RangeResult
	code := v.Range(who, &command.Range{
		Key: below + name, End: endOfNames(below + name), Limit: 1, SortOrder: command.SortDescending, SortTarget: command.SortByKey, KeysOnly: true,
	}, &highest)
	if code != state.OK || len(highest.KVs) == 0 {
		return name
	}
	there := highest.KVs[0].Key[len(below):] + strings.Repeat("0", nameDigits)
	if number, err := strconv.ParseInt(there[:nameDigits], 10, 64); err == nil {
		return fmt.Sprintf("%0*d", nameDigits, number+1)
	}
	return name
}

// noneAbove returns the condition that neither an in-order key nor a higher one exists. So a new name can only be lower
// than one that was created and deleted while the request was running.
func noneAbove(key string) *pb.Compare {
	c := createdAt(key, 0)[0]
	c.RangeEnd = []byte(endOfNames(key))
	return c
}

// commit carries out a Txn, and returns the revision after it.
func (w *v2Write) commit(ctx context.Context, t *pb.TxnRequest) (int64, error) {
	result, err := w.kv.propose(ctx, t, translateTxn(t))
	switch code := status.Code(err); {
	case err == nil && bodyOf[state.TxnResult](&result).Succeeded:
		return result.Revision, nil
	case err == nil:
		return 0, errRetry
	case errors.Is(err, rpctypes.ErrGRPCLeaseNotFound): // the next try needs another lease
		w.revokeUnused(ctx)
		return 0, errRetry
	case code == codes.PermissionDenied && len(w.view.missing) > 0 && !w.skipParents:
		w.skipParents = true
		return 0, errRetry
	case code == codes.FailedPrecondition && w.conflicts < conflictsMax: // another client may have created a child
		w.conflicts++
		return 0, errRetry
	case result.Code != state.OK, code == codes.InvalidArgument, code == codes.ResourceExhausted, errors.Is(err, errTooManyRequests):
		return 0, err
	}
	w.unusedLease = 0 // The Txn may take effect, so a revoke could delete the node. The lease ends with its TTL.
	return 0, err
}

// conflictsMax is how often a request is tried again after the tree has refused it.
const conflictsMax = 3

// refresh gives a file its whole TTL again, without another change.
func (w *v2Write) refresh(ctx context.Context, lease int64) (*v2.Event, int64, error) {
	if !w.fresh {
		return nil, 0, errRetry
	}
	if err := w.keepAlive(ctx, lease); err != nil {
		return nil, 0, err
	}
	node := *w.view.shown
	return w.event(ctx, &node), w.view.index, nil
}

// updateDir gives a directory its whole TTL again. If it is empty, it can also get its first TTL.
func (w *v2Write) updateDir(ctx context.Context) (*v2.Event, int64, error) {
	s := &w.view
	switch {
	case !w.fresh:
		return nil, 0, errRetry
	case w.request.Expires && s.shown.Lease == 0 && s.node.Stat.NumChildren > 0:
		return nil, 0, v2.NewError(v2.DirNotEmpty, w.path+": okapi: only an empty directory can get a TTL", s.index)
	case w.request.Expires && s.shown.Lease == 0:
		lease, err := w.grant(ctx, dirLeases)
		if err != nil {
			return nil, 0, err
		}
		index, err := w.commit(ctx, w.putOps(&v2File{lease: lease, dir: true, recreate: true}))
		if err != nil {
			return nil, 0, err
		}
		w.unusedLease = 0
		return w.event(ctx, &v2.Node{Key: w.path, Dir: true, Modified: index, Created: index, Lease: lease}), index, nil
	case w.request.Expires && w.request.TTL <= s.ttl:
		return w.refresh(ctx, s.shown.Lease)
	case s.shown.Lease != 0: // It would expire earlier than the client expects. The request still counts as a heartbeat.
		if err := w.keepAlive(ctx, s.shown.Lease); err != nil {
			return nil, 0, err
		}
		return nil, 0, v2.NewError(v2.InvalidField, w.path+": okapi: the TTL of a directory cannot be raised or removed", s.index)
	}
	node := *s.shown
	return w.event(ctx, &node), s.index, nil
}

// delete deletes a file or a directory.
func (w *v2Write) delete(ctx context.Context) (*v2.Event, int64, error) {
	s, key := &w.view, w.view.prefix+w.path
	t := &pb.TxnRequest{Compare: []*pb.Compare{w.unchanged()}, Success: []*pb.RequestOp{deleteOp(key)}}
	switch {
	case !s.shown.Dir:
	case w.request.Recursive:
		t.Success = append(t.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{
			Key: []byte(key + "/"), RangeEnd: endOf(key + "/"),
		}}})
	case s.shown.Lease != 0:
		t.Success = append(t.Success, deleteOp(key+"/"+ttlMark))
	}
	index, err := w.commit(ctx, t)
	if err != nil {
		return nil, 0, err
	}
	event := w.event(ctx, &v2.Node{Key: w.path, Dir: s.shown.Dir, Modified: index, Created: s.node.Create})
	w.revoke(ctx, s.node.Owner)
	return event, index, nil
}

// leaseFor returns the lease for a file or directory. That may be the one which the file has already.
func (w *v2Write) leaseFor(ctx context.Context, had int64, dir bool) (int64, error) {
	switch foreign := had != 0 && !isFileLease(had) && !isDirLease(had); {
	case foreign && dir:
		return 0, v2.NewError(v2.NodeExist,
			w.path+": okapi: the znode ends with the session or lease of another client, and cannot become a directory", w.view.index)
	case foreign:
		return had, nil // a service that has registered itself must still disappear when it ends
	case !w.request.Expires:
		return w.view.dirLease, nil
	case dir:
		return w.grant(ctx, dirLeases)
	case isFileLease(had) && w.view.ttl == max(w.request.TTL, w.minTTL):
		return had, nil
	}
	return w.grant(ctx, fileLeases)
}

// grant grants a lease for the request, or returns the one from an earlier try.
func (w *v2Write) grant(ctx context.Context, kind int64) (int64, error) {
	if w.unusedLease != 0 && w.unusedLease&leaseBits != kind {
		w.revokeUnused(ctx) // the node has changed between file and directory
	}
	for w.unusedLease == 0 {
		var low [4]byte
		if _, err := io.ReadFull(w.random, low[:]); err != nil {
			return 0, fmt.Errorf("draw a lease id: %w", err)
		}
		id := kind | int64(binary.BigEndian.Uint32(low[:]))
		_, err := w.lease.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: w.request.TTL})
		if err == nil {
			w.unusedLease = id
		} else if !errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseExist) {
			return 0, err
		}
	}
	return w.unusedLease, nil
}

// keepAlive gives a lease its whole TTL again. If the lease has just ended, its nodes are gone, and the request starts
// again.
func (w *v2Write) keepAlive(ctx context.Context, id int64) error {
	who, err := identify(ctx, w.kv.authn)
	if err != nil {
		return err
	}
	switch kept, err := w.leaseTimes.KeepAlive(ctx, who, []int64{id}); {
	case err != nil:
		return writeError(err)
	case !kept[0]:
		return errRetry
	}
	return nil
}

// revoke ends a lease that no longer has a file. If that fails, the lease ends with its TTL.
func (w *v2Write) revoke(ctx context.Context, id int64) {
	if isFileLease(id) {
		_, _ = w.lease.LeaseRevoke(context.WithoutCancel(ctx), &pb.LeaseRevokeRequest{ID: id})
	}
}

// revokeUnused ends a lease that was granted and not used.
func (w *v2Write) revokeUnused(ctx context.Context) {
	if w.unusedLease != 0 {
		_, _ = w.lease.LeaseRevoke(context.WithoutCancel(ctx), &pb.LeaseRevokeRequest{ID: w.unusedLease})
		w.unusedLease = 0
	}
}
