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
	// Err says why Source is not FromServers, for example [recipes.ErrPermission]. For FromFile it is nil until the
	// first attempt has failed.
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
	// FromFile marks a list from the cache file. The servers have sent no list since the start.
	FromFile Source = "file"
)

// Lookup returns the list of a service. A service that was never registered has an empty list.
//
// The first use of a service starts a watch, which runs until Close, and waits for the first list. That list comes from
// the cache file if the servers do not answer within a second. From then on Lookup answers from memory, also while no
// server can be reached.
//
// If the servers refuse the client, for example with [recipes.ErrPermission], Lookup does not wait. It returns the
// error, or a list from memory or the file with [List.Err]. The watch keeps trying.
func (r *Registry) Lookup(ctx context.Context, service string) (List, error) {
	v, err := r.view(service)
	if err != nil {
		return List{}, fmt.Errorf("registry: look up %q: %w", service, err)
	}
	s, err := v.latest(ctx)
	if err != nil {
		return List{}, fmt.Errorf("registry: look up %q: %w", service, err)
	}
	return s.list(), nil
}

// Watch yields the list of a service as Lookup returns it, and again after each change of its instances, source or Err.
// A slow loop skips lists, and always gets the newest.
//
// A fault of the servers is no error: it only changes the source. An error is the last thing that Watch yields. It
// means that the name is invalid, ctx has ended, or the Registry or its client is closed. Unlike Lookup, Watch
// waits for its first list also while the servers refuse the client.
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
