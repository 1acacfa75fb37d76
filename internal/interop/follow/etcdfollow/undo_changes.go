package etcdfollow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// keyChange is a change of one key that the etcd gets.
type keyChange struct {
	key     string
	value   []byte
	lease   int64
	deleted bool
	// end is not empty if all keys from key on up to end are deleted.
	end string
	// unchanged says that the key keeps its value and lease, and only gets a new version.
	unchanged bool
	// overwrites says that a put is no creation.
	overwrites bool
}

// revisionChanges are the changes of one revision, in their order.
type revisionChanges struct {
	revision int64
	changes  []keyChange
}

// changeBatch has the changes from one revision to another.
type changeBatch struct {
	revisions []revisionChanges
	// complete is the revision up to which it has all changes, and newest that of this cluster.
	complete, newest int64
}

// readChanges reads changes from a revision on. It returns all up to the newest revision, or at least ChunkChanges.
func (u *etcdUndo) readChanges(from int64) (r changeBatch, err error) {
	u.f.o.Member.Read(func(v state.View) {
		log := v.Log(false)
		if log.Floor() >= from {
			err = errHistoryGone
			return
		}
		n, size := 0, 0
		r.complete, r.newest = v.Revision(), v.Revision()
		log.Each(from, func(c *state.Change) bool {
			last := len(r.revisions) - 1
			if last < 0 || r.revisions[last].revision != c.Revision {
				if n >= follow.ChunkChanges || size >= follow.ChunkBytes {
					r.complete = r.revisions[last].revision
					return false
				}
				r.revisions = append(r.revisions, revisionChanges{revision: c.Revision})
				last++
			}
			kv := c.KeyValue()
			r.revisions[last].changes = append(r.revisions[last].changes, keyChange{
				key: c.Key, value: kv.Value, lease: kv.Lease, deleted: c.Deleted, overwrites: kv.Version > 1,
			})
			n, size = n+1, size+len(c.Key)+len(kv.Value)
			return true
		})
	})
	return r, err
}

// send sends the changes that the etcd lacks, and returns how many revisions these were.
func (u *etcdUndo) send(ctx context.Context) (sent int64, err error) {
	var missing backlog
	for begin := u.reached; ; {
		if !u.f.o.Member.Leads() { // The next leader gives this attempt up.
			return 0, follow.ErrNotLeading
		}
		r, err := u.readChanges(u.reached + 1)
		if errors.Is(err, errHistoryGone) {
			if err = u.rebuild(ctx); err == nil || errors.Is(err, errCompactedAgain) {
				missing = backlog{}
				continue
			}
		}
		if err != nil {
			return 0, err
		}
		if r.complete <= u.reached {
			return u.reached - begin, nil
		}
		if !missing.note(r.newest-u.reached, time.Now()) {
			return 0, errors.New("clients write faster than the etcd takes the changes: try again with less load")
		}
		for _, one := range r.revisions {
			if err := u.fill(ctx, one.revision-1); err != nil {
				return 0, err
			}
			u.joinDeletions(&one)
			if err := u.writeRevision(ctx, &one); err != nil {
				return 0, err
			}
		}
		if err := u.fill(ctx, r.complete); err != nil {
			return 0, err
		}
	}
}

// fillerKey is written and deleted at once where the etcd needs a revision without changes.
const fillerKey = "okapi: znodes changed here"

func filler() []keyChange { return []keyChange{{key: fillerKey}, {key: fillerKey, deleted: true}} }

// fill brings the etcd to a revision without changes. Only znodes have changed here in these revisions.
func (u *etcdUndo) fill(ctx context.Context, revision int64) error {
	for u.reached < revision {
		if err := u.writeRevision(ctx, &revisionChanges{revision: u.reached + 1, changes: filler()}); err != nil {
			return err
		}
	}
	return nil
}

// joinMin is how many deletions in a row become the deletion of a range. An etcd takes a limited number of changes.
const joinMin = 500

// joinDeletions makes deletions in a row the deletion of a range, if no key is left there.
func (u *etcdUndo) joinDeletions(r *revisionChanges) {
	for from := 0; len(r.changes)-from >= joinMin; from++ {
		to := from
		for to < len(r.changes) && r.changes[to].deleted && (to == from || r.changes[to].key > r.changes[to-1].key) {
			to++
		}
		if to-from < joinMin {
			from = max(from, to-1)
			continue
		}
		first, end := &r.changes[from], r.changes[to-1].key+"\x00"
		left, code := state.RangeResult{}, state.OK
		u.f.o.Member.Read(func(v state.View) {
			code = v.Range(&command.Caller{}, &command.Range{Key: first.key, End: end, Revision: r.revision, Limit: 1, KeysOnly: true}, &left)
		})
		if code == state.OK && len(left.KVs) == 0 {
			first.end = end
			r.changes = slices.Delete(r.changes, from+1, to)
		}
	}
}

// writeRevision makes the changes of the next revision at the etcd.
func (u *etcdUndo) writeRevision(ctx context.Context, r *revisionChanges) error {
	for i := range r.changes {
		if id := r.changes[i].lease; id != 0 {
			if err := u.sendLease(ctx, id); err != nil {
				return err
			}
		}
	}
	revision, err := u.source.commit(ctx, r.changes, r.revision)
	switch {
	case errors.Is(err, errForeignWrites):
		return err
	case err != nil && strings.Contains(err.Error(), "duplicate key"):
		return fmt.Errorf("revision %d removes a key and creates it again, which an etcd cannot do at once. %s", r.revision, useSnapshot)
	case err != nil:
		return fmt.Errorf("write revision %d to the etcd: %w", r.revision, err)
	case revision != r.revision:
		return errForeignWrites
	}
	u.reached = r.revision
	return nil
}

// commit makes changes in one transaction, and returns its revision. Their keys must be older than the revision below.
func (s *etcdSource) commit(ctx context.Context, changes []keyChange, below int64) (revision int64, err error) {
	request := requestFor(changes)
	addGuards(request, changes, below)
	var answer *pb.TxnResponse
	err = s.Request(ctx, func(ctx context.Context) (err error) {
		answer, err = pb.NewKVClient(s).Txn(ctx, request)
		return err
	})
	switch {
	case err != nil && (strings.Contains(err.Error(), "too large") || strings.Contains(err.Error(), "larger than max")):
		return 0, fmt.Errorf("%w: raise --max-request-bytes at the etcd", shorten(err))
	case err != nil:
		return 0, shorten(err)
	case hasFailed(answer):
		return 0, errForeignWrites
	}
	return answer.GetHeader().GetRevision(), nil
}

// addGuards adds conditions that fail once the etcd has got these changes. The network can deliver the request of a
// failed attempt after the next one has succeeded, and an etcd cannot compare its own revision.
//
// One key that existed before is enough: afterwards it is newer, or gone. Creations can pass again if their
// keys are gone.
func addGuards(request *pb.TxnRequest, changes []keyChange, below int64) {
	isCreated := map[string]bool{}
	for _, c := range changes {
		if (c.deleted || c.overwrites) && !isCreated[c.key] {
			request.Compare = []*pb.Compare{compareMod([]byte(c.key), pb.Compare_LESS, below), compareMod([]byte(c.key), pb.Compare_GREATER, 0)}
			return
		}
		isCreated[c.key] = true
	}
	guardEachKey(request, below)
}

// guardEachKey gives each nested transaction the conditions for its own keys, because an etcd limits their number. One
// condition on a range would make it read all keys in between.
func guardEachKey(request *pb.TxnRequest, below int64) {
	for _, op := range request.Success {
		switch r := op.Request.(type) {
		case *pb.RequestOp_RequestTxn:
			guardEachKey(r.RequestTxn, below)
		case *pb.RequestOp_RequestPut:
			request.Compare = append(request.Compare, compareMod(r.RequestPut.Key, pb.Compare_LESS, below))
		case *pb.RequestOp_RequestDeleteRange:
			request.Compare = append(request.Compare, compareMod(r.RequestDeleteRange.Key, pb.Compare_LESS, below))
		}
	}
}

func compareMod(key []byte, is pb.Compare_CompareResult, revision int64) *pb.Compare {
	return &pb.Compare{Key: key, Target: pb.Compare_MOD, Result: is, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}
}

// hasFailed reports whether a condition of a transaction, or of a nested one, has failed. answer may be nil.
func hasFailed(answer *pb.TxnResponse) bool {
	isNested := func(op *pb.ResponseOp) bool { return hasFailed(op.GetResponseTxn()) }
	return answer != nil && (!answer.Succeeded || slices.ContainsFunc(answer.Responses, isNested))
}

// opsMax is how many changes are in one nested transaction, and groupMax how many of these are in another one. An etcd
// adds up the largest numbers of all levels, and takes 128.
const opsMax, groupMax = 64, 32

// requestFor returns a request that makes changes in their order. A key that is put and deleted needs two nested
// transactions.
func requestFor(changes []keyChange) *pb.TxnRequest {
	var parts []*pb.RequestOp
	var part *pb.TxnRequest
	put := map[string]struct{}{}
	for i := range changes {
		c := &changes[i]
		_, hasPut := put[c.key]
		if part == nil || len(part.Success) == opsMax || c.deleted && (hasPut || c.end != "" && len(put) > 0) {
			part = new(pb.TxnRequest)
			parts = append(parts, &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: part}})
			clear(put)
		}
		if !c.deleted {
			put[c.key] = struct{}{}
		}
		part.Success = append(part.Success, c.request())
	}
	if len(parts) == 1 {
		return part
	}
	if len(parts) <= opsMax {
		return &pb.TxnRequest{Success: parts}
	}
	groups := new(pb.TxnRequest)
	for group := range slices.Chunk(parts, groupMax) {
		groups.Success = append(groups.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: group}}})
	}
	return groups
}

func (c *keyChange) request() *pb.RequestOp {
	if c.deleted {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(c.key), RangeEnd: []byte(c.end)}}}
	}
	return &pb.RequestOp{
		Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{
			Key:         []byte(c.key),
			Value:       c.value,
			Lease:       c.lease,
			IgnoreValue: c.unchanged,
			IgnoreLease: c.unchanged,
		}},
	}
}
