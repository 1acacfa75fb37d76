// Package fair decides whose turn it is when clients wait for the same resource.
package fair

import (
	"container/heap"
	"container/list"
)

// Flow is a client. Users get equal shares, and the connections of a user divide its share equally. A connection
// without a user counts as a user of its own.
type Flow struct{ User, Connection string }

// TurnCost is the cost for items that all count the same. A Queue divides costs among flows, so it must not be small.
const TurnCost = 1 << 20

// Queue is a fair queue: flows that wait are served equal costs. The zero value is empty. It is deterministic, and not
// safe for concurrent use.
//
// # Idea
//
// Imagine that all flows were served at once, at equal rates. The next item is the one that would be finished first.
// So a small item of an idle flow overtakes all large ones. Round robin would make it wait for one item of each flow.
//
// A large item would then wait until each of a thousand other flows has been served as much, and its client would time
// out. So up to a quarter of the cost goes to the connection that has waited longest. That counts toward its share.
//
// # Invariants
//
//   - The items of a connection leave in order. A connection keeps its user while any of its items waits.
//   - The longest waiting item leaves when creditFactor times its cost has left before it.
//   - A flow without items takes no memory.
type Queue[T any] struct {
	root               share[T]
	users, connections map[string]*share[T]
	length             int
	// byAge has the connections, those first whose next item has been next for longest.
	byAge list.List
	// credit is the cost that was served by virtual time, and has not yet paid for an item by age.
	credit int64
}

// creditFactor is how much credit an item needs for each unit of its cost.
const creditFactor = 3

// share is a connection with its items, a user with its connections, or the root.
type share[T any] struct {
	name   string
	parent *share[T]
	// start and finish are the virtual times of the next item, by the parent's clock.
	start, finish int64
	index         int // in the parent's children

	age      *list.Element
	items    []item[T]
	children byFinish[T]
	// now is the virtual time: the cost that each child could have been served. It assumes childrenMax children. A
	// child that was served early and has left must still count, or the time would overtake those that wait.
	now, childrenMax int64
}

type item[T any] struct {
	value T
	cost  int64
}

// Len returns the number of items.
func (q *Queue[T]) Len() int { return q.length }

// Has reports whether an item of the flow's connection waits.
func (q *Queue[T]) Has(f Flow) bool { return q.connections[f.Connection] != nil }

// Push adds an item. Its cost must be positive.
func (q *Queue[T]) Push(f Flow, cost int64, value T) {
	if q.length++; q.length == 1 {
		q.users, q.connections = make(map[string]*share[T]), make(map[string]*share[T])
	}
	if c := q.connections[f.Connection]; c != nil {
		c.items = append(c.items, item[T]{value, cost})
		return
	}
	c := &share[T]{name: f.Connection, items: []item[T]{{value, cost}}}
	q.connections[f.Connection], c.age = c, q.byAge.PushBack(c)
	switch user := q.users[f.User]; {
	case f.User == "":
		q.root.add(c)
	case user == nil:
		user = &share[T]{name: f.User}
		q.users[f.User] = user
		user.add(c)
		q.root.add(user)
	default:
		user.add(c)
		user.reorder()
	}
}

// Peek returns the next item and its cost. The queue must not be empty.
func (q *Queue[T]) Peek() (value T, cost int64) {
	c, _ := q.choose()
	return c.items[0].value, c.items[0].cost
}

// Pop removes the next item, and returns it. The queue must not be empty.
func (q *Queue[T]) Pop() T {
	c, credit := q.choose()
	next := c.items[0]
	q.credit = credit
	c.items[0], c.items = item[T]{}, c.items[1:]
	if q.byAge.MoveToBack(c.age); !c.charge(next.cost) {
		q.byAge.Remove(c.age)
		delete(q.connections, c.name)
	}
	if user := c.parent; user != &q.root && !user.charge(next.cost) {
		delete(q.users, user.name)
	}
	if q.length--; q.length == 0 {
		*q = Queue[T]{}
	}
	return next.value
}

// Reprice sets the cost of the next item of the flow's connection, if there is one.
func (q *Queue[T]) Reprice(f Flow, costOf func(*T) int64) {
	c := q.connections[f.Connection]
	if c == nil {
		return
	}
	if cost := costOf(&c.items[0].value); cost != c.items[0].cost {
		c.items[0].cost = cost
		for s := c; s != &q.root; s = s.parent {
			s.reorder()
		}
	}
}

// choose returns the connection whose turn it is, and the credit after that turn.
func (q *Queue[T]) choose() (c *share[T], credit int64) {
	c = q.byAge.Front().Value.(*share[T])
	if credit = q.credit - creditFactor*c.items[0].cost; credit >= 0 {
		return c, credit
	}
	c = q.root.next()
	return c, q.credit + c.items[0].cost
}

// next returns the connection that is first by virtual time.
func (s *share[T]) next() *share[T] {
	for len(s.children) > 0 {
		s = s.children[0]
	}
	return s
}

// add adds a child that was idle.
func (s *share[T]) add(child *share[T]) {
	child.parent, child.start, child.finish = s, s.now, s.now+child.next().items[0].cost
	heap.Push(&s.children, child)
	s.childrenMax = max(s.childrenMax, int64(len(s.children)))
}

// charge counts an item that has left. If it was the last, the share leaves its parent, and charge returns false.
func (s *share[T]) charge(cost int64) bool {
	p := s.parent
	p.now = max(p.now+max(1, cost/p.childrenMax), p.children[0].start)
	if len(s.items)+len(s.children) == 0 {
		heap.Remove(&p.children, s.index)
		return false
	}
	s.start += cost
	s.reorder()
	return true
}

// reorder moves the share to its place after its next item has changed.
func (s *share[T]) reorder() {
	s.finish = s.start + s.next().items[0].cost
	heap.Fix(&s.parent.children, s.index)
}

// byFinish is a heap of shares.
type byFinish[T any] []*share[T]

func (h *byFinish[T]) Len() int           { return len(*h) }
func (h *byFinish[T]) Less(i, j int) bool { return (*h)[i].finish < (*h)[j].finish }

func (h *byFinish[T]) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].index, all[j].index = i, j
}

func (h *byFinish[T]) Push(x any) {
	s := x.(*share[T])
	s.index, *h = len(*h), append(*h, s)
}

func (h *byFinish[T]) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return s
}
