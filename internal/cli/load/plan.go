package load

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/internal/support/parallel"
)

// Plan is one workload or a mix of several, with the keys that they use.
type Plan struct {
	Load
	Data
	// Mix has the workloads. All of them must use the same protocol.
	Mix []Share
}

// Share is a workload in a mix. Its weight is relative to the others.
type Share struct {
	Workload
	Weight int
}

func (p *Plan) zooKeeper() bool { return p.Mix[0].ZooKeeper }

func (p *Plan) needs(what ...Need) bool {
	return slices.ContainsFunc(p.Mix, func(s Share) bool { return slices.Contains(what, s.Needs) })
}

// DropUnreachable connects to each target and removes the ones that do not answer. It returns their errors in lost. If
// none is left, err is the first of them.
func (p *Plan) DropUnreachable(ctx context.Context) (lost []error, err error) {
	errs := make([]error, len(p.Targets))
	parallel.Run(len(p.Targets), func(i int) {
		l, err := p.Targets[i].dial(ctx, p.zooKeeper(), 1)
		if errs[i] = err; err == nil {
			l.disconnect()
		}
	})
	var there []Target
	for i, err := range errs {
		if err == nil {
			there = append(there, p.Targets[i])
			continue
		}
		lost = append(lost, err)
	}
	if len(there) == 0 {
		return nil, lost[0]
	}
	p.Targets = there
	return lost, nil
}

// Run makes the requests. The keys and znodes that they need must exist; see Fill.
func (p *Plan) Run(ctx context.Context) (*Result, error) {
	p.prepare()
	l, sum := p.Load, 0
	for _, s := range p.Mix {
		sum += s.Weight
	}
	l.Parts, l.Make = len(p.Mix), func(n int64, r *Request) { p.make(n, sum, r) }
	// Each existing key can be removed only once.
	if one := p.Mix[0]; len(p.Mix) == 1 && one.New && one.Needs != Nothing && one.Needs != Parents {
		l.Requests = int64(p.Keys)
		if p.Requests > 0 {
			l.Requests = min(l.Requests, p.Requests)
		}
	}
	return l.Run(ctx)
}

// make sets r to request n. It draws the workload of the request from the mix.
func (p *Plan) make(n int64, sum int, r *Request) {
	part := 0
	if len(p.Mix) > 1 {
		const other = 1 << 40 // so that the workload and the key are drawn independently
		for at := int(scatter(uint64(n)+other) % uint64(sum)); at >= p.Mix[part].Weight; part++ {
			at -= p.Mix[part].Weight
		}
	}
	w, key := &p.Mix[part], 0
	switch {
	case !w.New && w.Name != "list":
		key = p.Draw(n)
	case w.New && (w.Needs == Nothing || w.Needs == Parents):
		key = p.Keys + int(n)
	default:
		key = int(n)
	}
	*r = Request{Part: part, Key: r.Key, End: r.End[:0], Batch: r.Batch[:0]}
	w.make(&p.Data, key, r)
}

// batchBytes and batchKeys limit the size of a request that writes several keys: servers refuse larger ones.
const (
	batchBytes = 256 << 10
	batchKeys  = 100
)

// helper returns a load that prepares or removes data. It makes this many requests, without a time limit.
func (p *Plan) helper(requests int, fn func(n int64, r *Request)) *Load {
	const connections, callers = 8, 32
	return &Load{Targets: p.Targets, Connections: connections, Callers: callers, Requests: int64(requests), Make: fn, Progress: p.Progress}
}

// Fill writes the keys, leases and znodes that the workloads need.
func (p *Plan) Fill(ctx context.Context) error {
	p.prepare()
	if p.zooKeeper() {
		return p.fillNodes(ctx)
	}
	if p.needs(Leases) {
		if err := all(p.helper(p.Keys, func(n int64, r *Request) { p.grant(int(n), r) }).Run(ctx)); err != nil {
			return err
		}
	}
	if !p.needs(Keys) {
		return nil
	}
	return p.fillAll(ctx, Txn, p.addKey)
}

// fillAll writes all keys or znodes, in batches.
func (p *Plan) fillAll(ctx context.Context, kind Kind, add func([]byte, int) []byte) error {
	size := max(1, min(batchKeys, batchBytes/(p.ValueBytes+p.KeyBytes+1)))
	return all(p.helper((p.Keys+size-1)/size, func(n int64, r *Request) {
		r.Kind, r.If = kind, Always
		from := int(n) * size
		count := min(size, p.Keys-from)
		r.Batch = r.Batch[:0]
		for i := range count {
			p.write(r, i, from+i, add)
		}
	}).Run(ctx))
}

// fillNodes creates the parents one after the other, and then their children.
func (p *Plan) fillNodes(ctx context.Context) error {
	ancestors := p.ancestors()
	l := p.helper(len(ancestors)+p.Parents, func(n int64, r *Request) {
		r.Kind, r.Lenient, r.Value = Create, true, nil
		if n < int64(len(ancestors)) {
			r.Key = append(r.Key[:0], ancestors[n]...)
			return
		}
		r.Key = p.addParent(r.Key[:0], int(n)-len(ancestors))
	})
	l.Connections = 1 // this keeps the order
	if err := all(l.Run(ctx)); err != nil || !p.needs(Nodes) {
		return err
	}
	return p.fillAll(ctx, CreateAll, p.addNode)
}

// ancestors returns the ancestors of the parent znodes, the highest first.
func (p *Plan) ancestors() []string {
	var paths []string
	for i, c := range p.Prefix {
		if c == '/' {
			paths = append(paths, "/"+p.Prefix[:i])
		}
	}
	return paths
}

// all returns an error if the load or one of its requests has failed.
func all(r *Result, err error) error {
	if err != nil {
		return err
	}
	if n, why := r.Failed(); n > 0 {
		return fmt.Errorf("%d of %d requests went wrong: %s", n, r.Made, why)
	}
	return nil
}

// Clean removes all keys below the prefix, and the leases. made is Result.Made of the runs before.
func (p *Plan) Clean(ctx context.Context, made int64) error {
	if p.zooKeeper() {
		return p.cleanNodes(ctx)
	}
	const step = 1000 // so that others do not wait long
	most := p.Keys + int(made)
	err := all(p.helper(most/step+1, func(n int64, r *Request) {
		from := int(n) * step
		r.Kind, r.Key, r.End = DeleteRange, p.addKey(r.Key[:0], from), p.addKey(r.End[:0], from+step)
	}).Run(ctx))
	granted := slices.ContainsFunc(p.Mix, func(s Share) bool { return s.Name == "lease" })
	if err == nil && (p.needs(Leases) || granted) {
		from, to := 0, p.Keys
		if granted {
			to = most
		}
		if !p.needs(Leases) {
			from = p.Keys
		}
		// Errors are ignored, because some leases may not exist.
		_, err = p.helper(to-from, func(n int64, r *Request) { r.Kind, r.ID = Revoke, p.Lease+int64(from)+n }).Run(ctx)
	}
	return err
}

// cleanNodes lists what is below the prefix, and removes it.
func (p *Plan) cleanNodes(ctx context.Context) error {
	l, err := p.Targets[0].dial(ctx, true, 1)
	if err != nil {
		return err
	}
	defer l.disconnect()
	defer context.AfterFunc(ctx, l.close)()
	paths, top := []string{}, len(p.ancestors())-1
	root := p.ancestors()[top]
	parents, err := l.childrenOf(root)
	for i := 0; i < len(parents) && err == nil; i++ {
		var below []string
		below, err = l.childrenOf(parents[i])
		paths = append(paths, below...)
	}
	if err != nil {
		return errors.Join(ctx.Err(), err)
	}
	if err := p.removeAll(ctx, paths, 8); err != nil {
		return err
	}
	ancestors := p.ancestors()
	slices.Reverse(ancestors)
	return p.removeAll(ctx, append(parents, ancestors...), 1) // a single connection keeps the order
}

// removeAll removes znodes. If others have created children below one of them, it stays.
func (p *Plan) removeAll(ctx context.Context, paths []string, connections int) error {
	if len(paths) == 0 {
		return nil
	}
	l := p.helper(len(paths), func(n int64, r *Request) {
		r.Kind, r.Lenient, r.Key = Delete, true, append(r.Key[:0], paths[n]...)
	})
	l.Connections = connections
	return all(l.Run(ctx))
}
