package admin

import (
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// ServiceReader reads the instances of all services from the member's own state, with the rights of one user. It is not
// safe for concurrent use.
type ServiceReader struct {
	data Data
	user string

	// index and users are those of the last call of Changes.
	index *serviceIndex
	users *state.Auth
}

// NewServiceReader returns a reader for an etcd user. If there is no user of that name, it has the rights of a caller
// without credentials.
func NewServiceReader(data Data, user string) *ServiceReader {
	return &ServiceReader{data: data, user: user, index: &serviceIndex{}}
}

// Changes returns the instances of each service that may have changed since the last call. A service that has gone has
// none. The instances are shared: do not change them.
//
// If anything was written since the last call, it walks over all sessions and leases. The caller limits how often.
func (r *ServiceReader) Changes() map[string][]api.Instance {
	old, oldUsers := r.index, r.users
	r.data.Read(func(v state.View) { r.users = v.Auth() })
	if seqOf(r.data) != old.seq {
		r.index = walkServices(r.data, old)
	} else if r.users == oldUsers {
		return nil
	}
	changes := map[string][]api.Instance{}
	for name := range old.byService {
		if r.index.byService[name] == nil {
			changes[name] = nil
		}
	}
	for name, s := range r.index.byService {
		if s != old.byService[name] || r.users != oldUsers {
			changes[name] = s.instances(memberItems{r.data, r.caller()})
		}
	}
	return changes
}

// Vanished reports whether an entry was deleted without notice: the user may still read it, and its last status was
// neither down nor draining. If the history does not have its last value, that counts as no notice.
func (r *ServiceReader) Vanished(name api.Name) (vanished bool) {
	var last *services.Entry
	r.data.Read(func(v state.View) {
		b, item := state.Browse(v, r.caller()), state.Subtree{Name: name.Path + name.Key, Node: name.Node()}
		if _, code := b.Item(item.Name, item.Node); code != state.NoNode && code != state.KeyNotFound {
			return
		}
		vanished = state.OK == b.Changes(state.ChangeQuery{Subtree: item}, func(c *state.ItemChange) bool {
			if c.Kind != state.Removed {
				last = new(entryOf(&c.Item))
			}
			return last == nil
		})
	})
	return vanished && (last == nil || !services.Decode(*last).IsOff())
}

func (r *ServiceReader) caller() *command.Caller {
	if r.users == nil || r.users.User(r.user) == nil {
		return &command.Caller{Protocol: command.Etcd}
	}
	return &command.Caller{Protocol: command.Etcd, User: r.user, AuthRevision: r.users.Revision}
}
