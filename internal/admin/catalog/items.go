package catalog

import (
	"github.com/okapi-kv/okapi/internal/admin/api"
)

// itemWatchers wait for changes of any znodes and keys, such as configuration. They share the catalog's reader of the
// change log, and its lock.
type itemWatchers struct {
	byPrefix sets[api.Name, *itemWatcher]
	// lengths counts the watchers by the length of their prefix. A change costs one lookup for each length.
	lengths map[int]int
}

type itemWatcher struct {
	accepts func(rest string) bool
	wake    func()
}

// OnItemChange calls wake when an item may have changed whose name begins with prefix, and has a rest that is accepted.
// It also does when the users change, or a quorum or a copy comes or goes. wake must neither block nor call the
// catalog.
func (c *Catalog) OnItemChange(prefix api.Name, accepts func(rest string) bool, wake func()) (stop func()) {
	w, length := &itemWatcher{accepts, wake}, len(prefix.Path+prefix.Key)
	return c.addWatcher(func() {
		c.items.byPrefix.add(prefix, w)
		c.items.lengths[length]++
	}, func() {
		c.items.byPrefix.remove(prefix, w)
		if c.items.lengths[length]--; c.items.lengths[length] == 0 {
			delete(c.items.lengths, length)
		}
	})
}

func (all *itemWatchers) wake(name string, node bool) {
	for length := range all.lengths {
		if length > len(name) {
			continue
		}
		for w := range all.byPrefix.of(api.NameOf(name[:length], node)) {
			if w.accepts(name[length:]) {
				w.wake()
			}
		}
	}
}

func (all *itemWatchers) wakeAll() {
	for prefix := range all.byPrefix {
		for w := range all.byPrefix.of(prefix) {
			w.wake()
		}
	}
}
