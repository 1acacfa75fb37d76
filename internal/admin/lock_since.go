package admin

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// queued is a holder that may have waited for its lock. number is that of its place.
type queued struct {
	*api.Contender
	number int64
}

// waited returns the holders of a lock that may have waited for it. all are its contenders.
func (h leaseHandlers) waited(lock *api.Lock, all []contender) (holders []queued) {
	first := int64(0) // the zxid of the last change of the queue, if it is known
	h.data.Read(func(v state.View) {
		if it, code := state.Browse(v, &command.Caller{Protocol: command.Internal}).Item(lock.Name.Path, true); code == state.OK {
			first = it.Stat.Pzxid
		}
	})
	for i := range all {
		if all[i].Holds && all[i].kind != api.Semaphore && !all[i].isWholeLock() && all[i].Token != first {
			holders = append(holders, queued{&lock.Contenders[i], all[i].number})
		}
	}
	return holders
}

// findSince replaces the time at which holders came by the time at which they got their locks: when the last contender
// before them went. That is in the history. The time is zero if the history does not reach back to it.
func (h leaseHandlers) findSince(waited map[api.Name][]queued) {
	h.data.Read(func(v state.View) {
		b := state.Browse(v, &command.Caller{Protocol: command.Internal})
		for _, all := range [...]state.Subtree{{Name: "/", Node: true, Deep: true}, {Deep: true}} {
			b.Changes(state.ChangeQuery{Subtree: all}, func(c *state.ItemChange) bool {
				lock := api.NameOf(strings.TrimSuffix(path.Dir(c.Name), "/"), c.Node)
				holders := slices.DeleteFunc(waited[lock], func(q queued) bool {
					at := api.Stamp(c.ChangedMS)
					switch {
					case c.Kind == state.Created && api.NameOf(c.Name, c.Node) == q.Name:
						return true // It has held the lock from the beginning.
					case c.Kind != state.Removed || !wasBefore(b, c, q.number):
						return false
					}
					q.Since = at
					return true
				})
				if waited[lock] = holders; len(holders) == 0 {
					delete(waited, lock)
				}
				return len(waited) > 0
			})
		}
	})
	for _, holders := range waited {
		for _, q := range holders {
			q.Since = time.Time{}
		}
	}
}

// wasBefore reports whether a removed item was a place before this number.
func wasBefore(b state.Browser, c *state.ItemChange, number int64) bool {
	was, code := b.At(c.Seq-1).Item(c.Name, c.Node)
	if code != state.OK {
		return false
	}
	p, is := placeOf(state.Owned{Owner: was.Owner, Name: was.Name, Node: was.Node})
	return is && contenderAt(p, &was).number < number
}
