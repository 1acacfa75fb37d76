package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// Group is a set of processes that know of each other. A member is in the group while its process lives and has contact
// with the servers.
//
// Its counterparts are Curator's GroupMember and kazoo's Party.
type Group struct{ recipe recipe }

// Member is a member of a [Group].
type Member struct {
	ID string
	// Value is shared between the lists of one Watch. Do not change it.
	Value []byte
	// Revision differs after each write of the value.
	Revision int64
}

// Group returns the group with a name. It does no I/O.
func (c *Client) Group(name string) *Group { return &Group{c.recipe(name)} }

// Members returns the current members, sorted by ID.
func (g *Group) Members(ctx context.Context) (members []Member, _ error) {
	err := g.recipe.do(ctx, "list", func(ctx context.Context) (err error) {
		view := newGroupView(g)
		reading, stop := context.WithCancel(ctx)
		defer stop()
		for backoff := g.recipe.client.backoff(); ; {
			err := g.recipe.client.store.Watch(reading, g.recipe.path, func(change store.Change) {
				view.apply(change)
				stop()
			})
			if members, _ = view.current(); members != nil {
				return nil
			}
			if !errors.Is(err, store.ErrNoContact) && ctx.Err() == nil {
				return err
			}
			if backoff.Wait(ctx) != nil {
				return fmt.Errorf("%w: %v", ctx.Err(), err)
			}
		}
	})
	return members, err
}

// Watch yields the current members, sorted by ID, and then the whole list again after each change. Changes that come
// fast are collected into one list.
//
// If the servers cannot be reached or refuse the watch, it yields one error, and a list again when they answer. It
// yields another error if one of these two causes replaces the other. An error does not end it: see the package's
// section on watches.
func (g *Group) Watch(ctx context.Context) iter.Seq2[[]Member, error] {
	return func(yield func([]Member, error) bool) {
		watching, cancel := store.MergeCancel(ctx, g.recipe.client.ctx)
		defer cancel()
		view := newGroupView(g)
		err := g.recipe.do(ctx, "watch", func(context.Context) error {
			g.recipe.client.run(func() { view.follow(watching) })
			return nil
		})
		if err != nil {
			yield(nil, err)
			return
		}
		for {
			select {
			case <-view.changed:
			case <-watching.Done():
			}
			members, err := view.current()
			if watching.Err() != nil || !yield(members, g.recipe.wrap("watch", err)) {
				return
			}
			// The cost of a list grows with its length, so long lists come less often.
			_ = store.Sleep(watching, min(time.Duration(len(members))*pausePerMember, time.Second))
		}
	}
}

// pausePerMember makes a list of 10,000 members come at most twice a second.
const pausePerMember = 50 * time.Microsecond

// groupView is the members of a group as a watch has reported them.
type groupView struct {
	group *Group
	// changed has a signal if there is news since the last call of current.
	changed chan struct{}

	mu sync.Mutex
	// members are by the names of their entries. The map is nil before the first list.
	members map[string]Member
	// err says why members may be old.
	err error
}

func newGroupView(g *Group) *groupView { return &groupView{group: g, changed: make(chan struct{}, 1)} }

// follow keeps the view current until ctx ends.
func (v *groupView) follow(ctx context.Context) {
	r := v.group.recipe
	for backoff := (store.Backoff{Max: r.client.settings.TTL / 2}); ; {
		began := time.Now()
		err := r.client.store.Watch(ctx, r.path, v.apply)
		if ctx.Err() != nil {
			return
		}
		v.fail(err)
		if time.Since(began) > 2*r.client.settings.TTL {
			backoff.Reset()
		}
		if backoff.Wait(ctx) != nil {
			return
		}
	}
}

func (v *groupView) apply(change store.Change) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if change.Whole {
		v.members, v.err = make(map[string]Member, len(change.Put)), nil
	} else if len(change.Put)+len(change.Deleted) == 0 {
		return
	}
	for _, name := range change.Deleted {
		delete(v.members, name)
	}
	for _, entry := range change.Put {
		id := strings.TrimSuffix(entry.Name, v.group.recipe.client.layout.memberSuffix)
		v.members[entry.Name] = Member{ID: id, Value: entry.Value, Revision: entry.Revision}
	}
	store.Signal(v.changed)
}

// fail reports the first error after a list, and each change between a refusal and a lack of contact.
func (v *groupView) fail(err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.err == nil || errors.Is(v.err, store.ErrNoContact) != errors.Is(err, store.ErrNoContact) {
		v.err = err
		store.Signal(v.changed)
	}
}

// current returns the members, or why they are not known. Both are nil before the first news.
func (v *groupView) current() ([]Member, error) {
	v.mu.Lock()
	select {
	case <-v.changed:
	default:
	}
	if v.err != nil || v.members == nil {
		defer v.mu.Unlock()
		return nil, v.err
	}
	members := slices.AppendSeq(make([]Member, 0, len(v.members)), maps.Values(v.members))
	v.mu.Unlock()
	slices.SortFunc(members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return members, nil
}
