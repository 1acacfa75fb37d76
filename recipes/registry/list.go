package registry

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"
)

// List is what a client knows about a service.
type List struct {
	// Instances has the instances of every status, sorted by ID. To choose one for a call, see Usable.
	Instances []Instance
	// Source says where the list comes from.
	Source Source
	// Age is the time since the client last knew the list to be current. It is zero if Source is FromServers.
	Age time.Duration
	// Err says why Source is FromMemory, for example [recipes.ErrPermission]. It is nil for the other sources.
	Err error
}

// Usable returns the instances that are Up. If there are none, it returns those that are Doubtful.
func (l List) Usable() []Instance {
	for _, status := range []Status{Up, Doubtful} {
		if usable := slices.DeleteFunc(slices.Clone(l.Instances), func(in Instance) bool { return in.Status != status }); len(usable) > 0 {
			return usable
		}
	}
	return nil
}

// Source says where a list comes from.
type Source string

// The sources.
const (
	// FromServers marks a list that the servers keep current.
	FromServers Source = "servers"
	// FromMemory marks the last list that the servers sent before the client lost contact.
	FromMemory Source = "memory"
	// FromFile marks a list from the cache file. The servers have not answered since the start.
	FromFile Source = "file"
)

// Lookup returns the list of a service. A service that was never registered has an empty list.
//
// The first use of a service starts a watch, which runs until Close, and waits for the first list. That list comes from
// the cache file if the servers do not answer within a second. From then on Lookup answers from memory, also while no
// server can be reached.
func (r *Registry) Lookup(ctx context.Context, service string) (List, error) {
	v, err := r.view(service)
	if err != nil {
		return List{}, fmt.Errorf("registry: look up %q: %w", service, err)
	}
	s, err := v.next(ctx, nil)
	if err != nil {
		return List{}, fmt.Errorf("registry: look up %q: %w", service, err)
	}
	return s.list(), nil
}

// Watch yields the list of a service as Lookup returns it, and again after each change of its instances or its source.
// A slow loop skips lists, and always gets the newest.
//
// A fault of the servers is no error: it only changes the source. An error is the last thing that Watch yields. It
// means that the name is invalid, ctx has ended, or the Registry or its client is closed.
func (r *Registry) Watch(ctx context.Context, service string) iter.Seq2[List, error] {
	return func(yield func(List, error) bool) {
		v, err := r.view(service)
		var s *snapshot
		for err == nil {
			if s, err = v.next(ctx, s); err == nil && !yield(s.list(), nil) {
				return
			}
		}
		yield(List{}, fmt.Errorf("registry: watch %q: %w", service, err))
	}
}
