package etcdfollow

import (
	"container/heap"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// If this cluster has compacted changes that the etcd lacks, it still knows for each key when it was created and last
// written, and how often. So the etcd gets as many writes of each key, with the first and the last one at their
// revisions. Then the etcd is compacted too, and nobody can see that the others were at other revisions.

// keyWrites are the writes of one key that the etcd lacks up to the compaction.
type keyWrites struct {
	key string
	// created is the revision that has to create the key; 0 if the etcd has it already.
	created int64
	// count is the number of the other writes, and done how many of them the etcd has got. They are spread over the
	// revisions after begin, and the last one is at end.
	begin, end  int64
	done, count int64
	// deleted says that the key is deleted at the revision end, and nothing else.
	deleted bool
	// size is that of the key and its last value.
	size int64
}

// next returns the revision of the next write. The writes are spread evenly.
func (w *keyWrites) next() int64 {
	switch {
	case w.created != 0:
		return w.created
	case w.deleted:
		return w.end
	}
	return w.begin + ((w.end-w.begin)*(w.done+1)+w.count-1)/w.count
}

// rebuildPlan says what to write at each revision. It is a heap of the keys, by their next write.
type rebuildPlan struct {
	reached, compacted int64
	keys               []*keyWrites
	deletions          int64
	// bytes counts the writes of existing keys that next has returned.
	bytes int64
}

func (p *rebuildPlan) Len() int           { return len(p.keys) }
func (p *rebuildPlan) Less(i, j int) bool { return p.keys[i].next() < p.keys[j].next() }
func (p *rebuildPlan) Swap(i, j int)      { p.keys[i], p.keys[j] = p.keys[j], p.keys[i] }
func (p *rebuildPlan) Push(x any)         { p.keys = append(p.keys, x.(*keyWrites)) }
func (p *rebuildPlan) Pop() any {
	last := p.keys[len(p.keys)-1]
	p.keys = p.keys[:len(p.keys)-1]
	return last
}

var errNoRebuild = fmt.Errorf("%w. If clients have written there, copy these keys to okapi first. %s", errKeysDiffer, useSnapshot)

// add plans what a key needs. here is the key as it was in this cluster at the compaction, and there as it is at the
// etcd. One of them may be nil.
func (p *rebuildPlan) add(here *state.KeyValue, there *mvccpb.KeyValue) error {
	if here == nil { // at any revision
		p.keys = append(p.keys, &keyWrites{key: string(there.Key), deleted: true, end: p.reached + 1 + p.deletions%(p.compacted-p.reached)})
		p.deletions++
		return nil
	}
	if there != nil && there.CreateRevision != here.CreateRevision {
		if here.CreateRevision < p.reached+2 {
			return errNoRebuild
		}
		p.keys = append(p.keys, &keyWrites{key: here.Key, deleted: true, end: here.CreateRevision - 1})
		there = nil
	}
	w := &keyWrites{key: here.Key, begin: p.reached, end: here.ModRevision, count: here.Version, size: int64(len(here.Key) + len(here.Value))}
	if there != nil {
		w.count -= there.Version
	} else {
		w.created, w.begin = here.CreateRevision, here.CreateRevision
		w.count--
	}
	if w.created == 0 && w.count == 0 && there != nil && there.ModRevision == here.ModRevision {
		return nil
	}
	if w.count < 0 || w.count > w.end-w.begin || w.created == 0 && w.count == 0 || w.created != 0 && w.created <= p.reached {
		return errNoRebuild
	}
	p.keys = append(p.keys, w)
	return nil
}

// next returns what to write at the next revision. readValues adds the values. movable says that the changes can be at
// another revision as well. The last writes of keys come first: only they survive the compaction, and etcd's hash of
// the keys covers their positions.
func (p *rebuildPlan) next() (changes []keyChange, movable bool) {
	p.reached++
	movable = true
	var others []keyChange
	for len(p.keys) > 0 && p.keys[0].next() == p.reached {
		w := p.keys[0]
		c := keyChange{key: w.key, deleted: w.deleted}
		switch {
		case w.deleted:
		case w.created != 0:
			w.created, movable = 0, false
		default:
			w.done++
			p.bytes += w.size
			c.unchanged, c.overwrites = w.done < w.count, true
			movable = movable && c.unchanged
		}
		isLast := !w.deleted && w.done == w.count
		if isLast {
			changes = append(changes, c)
		} else {
			others = append(others, c)
		}
		if isLast || w.deleted {
			heap.Pop(p)
		} else {
			heap.Fix(p, 0)
		}
	}
	slices.SortFunc(changes, func(a, b keyChange) int { return strings.Compare(a.key, b.key) })
	if changes = append(changes, others...); len(changes) == 0 {
		changes = filler()
	}
	return changes, movable
}

// rebuild brings the etcd to the revision up to which this cluster has compacted its history.
func (u *etcdUndo) rebuild(ctx context.Context) error {
	p := rebuildPlan{reached: u.reached}
	u.f.o.Member.Read(func(v state.View) { p.compacted = min(v.Log(false).Floor(), v.Revision()) })
	if err := u.plan(ctx, &p); err != nil {
		return err
	}
	var together []revisionChanges
	var repeated int64 // bytes since the last compaction
	for p.reached < p.compacted {
		changes, movable := p.next()
		one := revisionChanges{revision: p.reached, changes: changes}
		if movable {
			together = append(together, one)
		}
		if movable && len(together) < togetherMax && p.bytes < repeatedBytesMax && p.reached < p.compacted {
			continue
		}
		err := u.runTogether(ctx, together)
		if together = together[:0]; err == nil && !movable {
			err = follow.InTurn(func() error { return u.readValues(&one, p.compacted) }, func() error { return u.writeRevision(ctx, &one) })
		}
		if err != nil {
			return err
		}
		if p.bytes, repeated = 0, repeated+p.bytes; repeated >= max(repeatedBytesMax, u.databaseBytes/8) {
			if repeated, err = 0, u.compact(ctx); err != nil {
				return err
			}
		}
	}
	return u.compact(ctx)
}

// repeatedBytesMax is how much repeated writes may add to a small etcd before it is compacted. Each stores the value.
const repeatedBytesMax = 2 << 20

// compact compacts the etcd up to its revision, and waits until the space is free.
func (u *etcdUndo) compact(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	_, err := pb.NewKVClient(u.source).Compact(u.source.Context(ctx), &pb.CompactionRequest{Revision: u.reached, Physical: true})
	if err != nil && rpctypes.ErrorDesc(err) != rpctypes.ErrorDesc(rpctypes.ErrGRPCCompacted) {
		return shorten(err)
	}
	return nil
}

// errCompactedAgain says that this cluster has compacted more of its history meanwhile. A new plan goes on from there.
var errCompactedAgain = errors.New("the cluster has compacted more of its history")

// plan compares the keys of this cluster at the compaction with those of the etcd.
func (u *etcdUndo) plan(ctx context.Context, p *rebuildPlan) error {
	next := []byte{0}
	page := func(end []byte, here []state.KeyValue) error {
		there := map[string]*mvccpb.KeyValue{}
		err := u.source.Request(ctx, func(ctx context.Context) error {
			r, err := pb.NewKVClient(u.source).Range(ctx, &pb.RangeRequest{Key: next, RangeEnd: end, KeysOnly: true})
			for _, kv := range r.GetKvs() {
				there[string(kv.Key)] = kv
			}
			return err
		})
		if err != nil {
			return shorten(err)
		}
		for i := range here {
			if err := p.add(&here[i], there[here[i].Key]); err != nil {
				return err
			}
			delete(there, here[i].Key)
		}
		for _, kv := range there { // in any order: each is deleted
			if err := p.add(nil, kv); err != nil {
				return err
			}
		}
		next = end
		return nil
	}
	err := eachKey(u.f.o.Member, &command.Range{Revision: p.compacted}, func(here []state.KeyValue) error {
		return page([]byte(here[len(here)-1].Key+"\x00"), here)
	})
	if err == nil {
		err = page([]byte{0}, nil)
	}
	heap.Init(p)
	return err
}

// readValues reads the values and leases at the compaction.
func (u *etcdUndo) readValues(r *revisionChanges, compacted int64) error {
	for i := range r.changes {
		c := &r.changes[i]
		if c.deleted || c.unchanged {
			continue
		}
		var found state.RangeResult
		code := state.OK
		u.f.o.Member.Read(func(v state.View) {
			code = v.Range(&command.Caller{}, &command.Range{Key: c.key, Revision: compacted}, &found)
		})
		switch {
		case code == state.Compacted:
			return errCompactedAgain
		case code != state.OK || len(found.KVs) != 1:
			return fmt.Errorf("read the key %q: %v", c.key, code)
		}
		c.value, c.lease = found.KVs[0].Value, found.KVs[0].Lease
	}
	return nil
}

// togetherMax is how many revisions are written at once. Each waits for the disks of the etcd.
const togetherMax = 64

// runTogether makes changes at the next revisions, in any order.
func (u *etcdUndo) runTogether(ctx context.Context, all []revisionChanges) error {
	last := u.reached + int64(len(all))
	errs := make([]error, len(all))
	var running sync.WaitGroup
	for i := range all {
		running.Go(func() {
			revision, err := u.source.commit(ctx, all[i].changes, last+1)
			if errs[i] = err; err == nil && revision > last {
				errs[i] = errForeignWrites
			}
		})
	}
	running.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	u.reached = last
	return nil
}
