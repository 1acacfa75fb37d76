package admin

import (
	"context"
	"net/http"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// itemSource reads the few items without a session or lease that a list needs. An error says why the server has not
// answered.
type itemSource interface {
	// item returns an item. found is false if it does not exist, or if the caller may not read it.
	item(name api.Name) (it state.Item, found bool, err error)
	// walk calls fn for the items of a scope, in byte order, until fn returns false. Items that the caller may not read
	// are left out or Denied. fn must not block, and the Item is reused.
	walk(scope state.Scope, fn func(*state.Item) bool) error
}

// memberItems is the itemSource of this member, for one caller.
type memberItems struct {
	data   Data
	caller *command.Caller
}

func (m memberItems) item(name api.Name) (it state.Item, found bool, _ error) {
	m.data.Read(func(v state.View) {
		var code state.Code
		it, code = state.Browse(v, m.caller).Item(name.Path+name.Key, name.Node())
		found = code == state.OK
	})
	return it, found, nil
}

// walk checks the rights for each item, because the caller may have them for only a part of the scope.
func (m memberItems) walk(scope state.Scope, fn func(*state.Item) bool) error {
	m.data.Read(func(v state.View) {
		b := state.Browse(v, m.caller)
		state.Browse(v, &command.Caller{Protocol: command.Internal}).Items(scope, func(it *state.Item) bool {
			if _, code := b.Item(it.Name, it.Node); code != state.OK {
				return fn(&state.Item{Name: it.Name, Node: it.Node, Denied: true})
			}
			return fn(it)
		})
	})
	return nil
}

// commonPrefix returns the prefix of the keys that are in a folder and also within a name; nil stands for all names. ok
// is false if there are no such keys.
func commonPrefix(folder string, within *api.Name) (prefix string, ok bool) {
	if within == nil || (api.Name{Key: folder}).IsWithin(*within) {
		return folder, true
	}
	return within.Key, strings.HasPrefix(within.Key, folder)
}

// foreignSource is the itemSource of a ZooKeeper or an etcd, for one request.
type foreignSource struct {
	ctx  context.Context
	data ForeignData
}

func (f foreignSource) item(name api.Name) (state.Item, bool, error) {
	it, err := f.data.Item(f.ctx, name, 0)
	if err != nil {
		return state.Item{}, false, unlessRefused(err)
	}
	return it, true, nil
}

func (f foreignSource) walk(scope state.Scope, fn func(*state.Item) bool) error {
	return unlessRefused(f.data.Items(f.ctx, Walk{Scope: scope, Want: WantValues}, fn))
}

// unlessRefused returns nil for an error that says that there is nothing to read: the item is missing, the user may not
// read it, or the server has no items of its kind.
func unlessRefused(err error) error {
	if refused := foreignProblem(err); refused == nil || refused.status < http.StatusInternalServerError {
		return nil
	}
	return err
}
