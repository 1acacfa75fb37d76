package main

import (
	"context"
	"fmt"
	"log"
	"path/filepath"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	pageKeys           = 500
	listInterval       = 4 * time.Second
	compactionInterval = 5 * time.Minute
)

// apiServers makes requests like Kubernetes' API servers, one for each of the job's connections. Each updates pods and
// leases in turn, and watches both. Keys must be a multiple of Callers: each key has one writer, so no compare fails.
type apiServers struct {
	load      *load
	resources [2]*resource // pods and leases
	writes    []int        // by caller
	pending   sync.WaitGroup

	mu        sync.Mutex
	latencies []time.Duration // of events
	seen      []int64         // the last revision, by watch
}

// resource is a kind of object. As in Kubernetes, it has its own connections.
type resource struct {
	prefix    string
	object    *object
	clients   etcdClients
	revisions map[string]*int64 // the last modification, by key
}

func (r *resource) key(number int) string { return fmt.Sprint(r.prefix, "default/web-", number) }

func (l *load) pods() workload {
	clients, pod := l.connect(), readPod(l.Objects)
	return workload{operate: func(op operation) error {
		return clients.put(op.caller, l.key(op.number), pod.version(op.number%l.Keys, op.due))
	}}
}

func (l *load) kubernetes() workload {
	a := &apiServers{load: l, writes: make([]int, l.Callers), resources: [2]*resource{
		{prefix: l.Prefix + "/pods/", object: readPod(l.Objects)},
		{prefix: l.Prefix + "/leases/", object: readObject(filepath.Join(l.Objects, "lease.value"))},
	}}
	a.seen = make([]int64, len(a.resources)*l.Connections)
	for i, r := range a.resources {
		r.clients, r.revisions = l.connect(), map[string]*int64{}
		l.maybeFill(func(key int) error { return r.clients.put(key, r.key(key), r.object.version(key, time.Now())) })
		all, err := r.clients[0].Get(context.Background(), r.prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		check("read revisions", err)
		for _, kv := range all.Kvs {
			r.revisions[string(kv.Key)] = &kv.ModRevision
		}
		for j, c := range r.clients {
			receive := func(e *clientv3.Event) { a.receive(r, i*l.Connections+j, e) }
			serveWatch(c, r.prefix, receive, clientv3.WithPrevKV(), clientv3.WithRev(all.Header.Revision+1))
		}
	}
	return workload{operate: a.update, background: a.listAndCompact, events: func() []time.Duration {
		a.pending.Wait()
		return a.latencies
	}}
}

// update is the txn of the API server's GuaranteedUpdate.
func (a *apiServers) update(op operation) error {
	n := a.writes[op.caller]
	a.writes[op.caller]++
	r, number := a.resources[(op.caller+n)%2], (op.caller+n/2*a.load.Callers)%a.load.Keys
	key := r.key(number)
	a.pending.Add(len(r.clients))
	reply, err := r.clients.of(op.caller).Txn(context.Background()).
		If(clientv3.Compare(clientv3.ModRevision(key), "=", *r.revisions[key])).
		Then(clientv3.OpPut(key, r.object.version(number, op.due))).
		Else(clientv3.OpGet(key)).Commit()
	if err != nil {
		return err
	}
	if !reply.Succeeded {
		return fmt.Errorf("%s is not at revision %d", key, *r.revisions[key])
	}
	*r.revisions[key] = reply.Header.Revision
	return nil
}

func (a *apiServers) receive(r *resource, watch int, e *clientv3.Event) {
	latency := time.Since(r.object.writtenAt(e.Kv.Value))
	if e.PrevKv == nil {
		log.Fatalf("the event of %s at revision %d has no previous value", e.Kv.Key, e.Kv.ModRevision)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.latencies, a.seen[watch] = append(a.latencies, latency), e.Kv.ModRevision
	a.pending.Done()
}

// listAndCompact does both in one goroutine, so that no list loses its revision. A short load gets one of each.
func (a *apiServers) listAndCompact() {
	l := a.load
	list, compaction := l.began.Add(min(listInterval, l.Time/4)), l.began.Add(min(compactionInterval, l.Time/2))
	for n := 0; l.waitUntil(slices.MinFunc([]time.Time{list, compaction}, time.Time.Compare)); n++ {
		c := a.resources[0].clients.of(n)
		if list.Before(compaction) {
			check("list pods", a.list(c))
			list = list.Add(listInterval)
		} else {
			check("compact", a.compact(c))
			compaction = compaction.Add(compactionInterval)
		}
	}
}

// list reads all pods in pages, at the revision of the first page.
func (a *apiServers) list(c *clientv3.Client) error {
	from := a.resources[0].prefix
	end, revision, count := clientv3.GetPrefixRangeEnd(from), int64(0), 0
	for {
		page, err := c.Get(context.Background(), from, clientv3.WithRange(end), clientv3.WithLimit(pageKeys), clientv3.WithRev(revision))
		if err != nil {
			return err
		}
		if count += len(page.Kvs); !page.More {
			break
		}
		if revision == 0 {
			revision = page.Header.Revision
		}
		from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
	if count != a.load.Keys {
		return fmt.Errorf("got %d, want %d", count, a.load.Keys)
	}
	return nil
}

// compact drops the history that all watches have received.
func (a *apiServers) compact(c *clientv3.Client) error {
	a.mu.Lock()
	revision := slices.Min(a.seen)
	a.mu.Unlock()
	_, err := c.Compact(context.Background(), revision)
	return err
}
