package contention

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/test/contention/check"
)

// queueLengthMax is the number of items at which producers wait.
const queueLengthMax = 12

// queue is the history of a queue. The records of the place guard it.
type queue struct {
	*place
	history check.Queue
	// pending has the acknowledged items that are certainly not finished. tried has the items that may be finished.
	pending, tried map[string]bool
	producers      map[string]*actor // by value
}

// runQueue contends for a queue or a priority queue. A hand-over is a finished item, and counts for the side of its
// consumer. etcd's recipe has no consumer that reserves items, so there it counts for the side of its producer.
func runQueue(p *place) {
	q := &queue{place: p, pending: map[string]bool{}, tried: map[string]bool{}, producers: map[string]*actor{}}
	producers := p.newActors(p.ours[0], p.other())
	consumers := p.newActors(p.ours[0], p.ours[1])
	q.checkBatch(producers[1], consumers[0])
	if p.family != etcd {
		consumers = append(consumers, p.newActors(p.other())...)
		q.checkBatch(producers[0], consumers[2])
	}

	ctx, stop := context.WithCancel(p.ctx)
	var consuming sync.WaitGroup
	for _, a := range consumers {
		consuming.Go(func() {
			for since := now(); ctx.Err() == nil; {
				since = q.consume(ctx, a, since)
			}
		})
	}
	each(producers, func(_ int, a *actor) {
		for p.turn() {
			if a.linger(); q.length() < queueLengthMax {
				q.put(a)
			} else {
				time.Sleep(20 * time.Millisecond)
			}
		}
	})
	for begin := now(); q.length() > 0 && now()-begin < patience/2 && p.ctx.Err() == nil; {
		time.Sleep(10 * time.Millisecond)
	}
	stop()
	consuming.Wait()
	for i, put := range q.history.Puts {
		if p.ctx.Err() != nil && q.pending[put.Value] {
			q.history.Puts[i].Failed = true // The run was aborted, so nobody had to finish it.
		}
	}
	p.violate(q.history.Order()...)
	p.violate(q.history.Items()...)
}

// checkBatch lets two actors fill the queue in turn, and the second one empty it. That shows the exact order. A batch
// in which a call fails or is slow proves nothing, and is repeated.
func (q *queue) checkBatch(producer, consumer *actor) {
	for q.ctx.Err() == nil {
		var puts []check.Put
		for range queueLengthMax / 2 {
			puts = append(puts, q.put(producer), q.put(consumer))
		}
		takes, doubts := len(q.history.Takes), len(q.history.Doubts)
		for since := now(); q.length() > 0 && q.ctx.Err() == nil; {
			since = q.consume(q.ctx, consumer, since)
		}
		if len(q.history.Doubts) == doubts && !slices.ContainsFunc(puts, func(put check.Put) bool { return put.Failed }) {
			q.violate(check.Batch(puts, q.history.Takes[takes:])...)
			return
		}
		consumer.close() // Curator's consumer would take the first item of the next batch at once.
	}
}

func (q *queue) length() (n int) {
	q.record(func() { n = len(q.pending) })
	return n
}

func (q *queue) put(a *actor) (put check.Put) {
	if q.recipe == "priority-queue" {
		put.Priority = []int{0, 9, 10, 100, 999}[a.random.IntN(5)]
	}
	q.record(func() {
		put.Value = fmt.Sprintf("%s-%d", a.name, len(q.producers))
		q.producers[put.Value] = a
	})
	put.Call, _ = a.call("put", put.Value, put.Priority)
	q.record(func() {
		q.history.Puts = append(q.history.Puts, put)
		if !put.Failed && !q.tried[put.Value] {
			q.pending[put.Value] = true
		}
	})
	return put
}

// consume takes one item and finishes it. Curator takes the next item as soon as it has finished one. So a take counts
// from since, which is what the last consume returned.
func (q *queue) consume(ctx context.Context, a *actor, since time.Duration) time.Duration {
	take := check.Take{Ordered: a.agent.side == ours}
	take.Call, take.Value = a.callWithin(ctx, "take")
	if a.agent.side == foreign {
		take.Begin = since
	}
	if take.Failed {
		q.doubt(take.Begin)
		return now()
	}
	tr := a.catch()
	if tr != nil {
		<-tr.over
	}
	done, result := a.call("done")
	take.Done, take.Refused = done, result == "refused"
	take.Done.Failed = done.Failed || take.Refused
	if take.Done.Failed || take.End-take.Begin > ttl/2 {
		q.doubt(take.Begin)
	}
	if take.Done.Failed && tr != nil && a.agent.side == ours {
		q.lost.Add(1)
	}
	q.record(func() {
		q.history.Takes = append(q.history.Takes, take)
		if !take.Refused {
			q.tried[take.Value] = true
			delete(q.pending, take.Value)
		}
		if producer := q.producers[take.Value]; q.family == etcd && producer != nil {
			a = producer
		}
	})
	if !take.Done.Failed {
		a.count()
	}
	return take.Done.Begin
}

// doubt records that a consumer may have left a reservation behind: a call has failed, or has lasted long enough to
// lose a session.
func (q *queue) doubt(since time.Duration) {
	q.record(func() { q.history.Doubts = append(q.history.Doubts, check.Call{Begin: since, End: now()}) })
}
