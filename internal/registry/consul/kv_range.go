package consul

import (
	"context"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/registry"
)

// keyRange is a plain key with its side keys, or all keys that begin with it.
type keyRange struct {
	key      string
	isPrefix bool
}

const keyBytesMax = 2048

func (r keyRange) check() error {
	if r == (keyRange{kvPrefix, false}) || len(r.key) > len(kvPrefix)+keyBytesMax || !utf8.ValidString(r.key) || strings.Contains(r.key, sideMark) {
		return registry.Invalid("key %.80q: want 1 to %d bytes of UTF-8 without NUL", strings.TrimPrefix(r.key, kvPrefix), keyBytesMax)
	}
	return nil
}

// end is above all keys of the range. UTF-8 has no byte 0xff.
func (r keyRange) end() string {
	if r.isPrefix {
		return r.key + "\xff"
	}
	return r.key + "\x01"
}

func (r keyRange) read(v state.View, caller *command.Caller) ([]state.KeyValue, error) {
	var found state.RangeResult
	switch code := v.Range(caller, &command.Range{Key: r.key, End: r.end()}, &found); code {
	case state.OK:
		return found.KVs, nil
	case state.Incomplete:
		return nil, admin.ErrIncomplete
	default:
		return nil, errorOf(code)
	}
}

// awaitKeys answers from the keys of a range. The index is a revision.
func (c *call) awaitKeys(ctx context.Context, r keyRange, answer func([]*pair) any) (any, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	covers := func(rest string) bool { return r.isPrefix || rest == "" || strings.HasPrefix(rest, sideMark) }
	return c.await(ctx, blockingQuery{
		needsLeader: true,
		newest:      func(v state.View) uint64 { return uint64(v.Revision()) },
		watch:       func(wake func()) func() { return c.Member.Catalog.OnItemChange(api.Name{Key: r.key}, covers, wake) },
		read: func(known uint64) (_ func() any, _ uint64, err error) {
			var kvs []state.KeyValue
			var index int64
			c.Member.Data.Read(func(v state.View) {
				if kvs, err = r.read(v, &c.caller); err == nil {
					index = c.indexOf(v, r, kvs, int64(known))
				}
			})
			return func() any { return answer(slices.DeleteFunc(pairsOf(kvs), func(p *pair) bool { return !p.exists })) }, uint64(index), err
		},
	})
}

// indexOf returns a revision at which a range had the keys that it has now. It is at most known if it had them then.
//
// A deletion leaves no revision behind. But if no key is newer than a revision, and there were as many then, they are
// the same. That holds at any member, and for deletions by any client.
func (s *Server) indexOf(v state.View, r keyRange, kvs []state.KeyValue, known int64) int64 {
	var newest int64
	for i := range kvs {
		newest = max(newest, kvs[i].ModRevision)
	}
	if !r.isPrefix && len(kvs) > 0 && kvs[0].Key == r.key && newest >= known {
		// Patroni expects the ModifyIndex. Only the end of a holder does not show in it.
		switch p := pairsOf(kvs)[0]; {
		case p.holder.Session != "":
			s.counts.put(countedRange{r, newest}, len(kvs)) // An undo may have removed WasHeld.
			return newest
		case !p.meta.WasHeld && (newest > known || s.counts.at(v, r, known) <= len(kvs)):
			return newest
		}
	}
	index := known
	if known == 0 || newest > known || s.counts.at(v, r, index) != len(kvs) {
		index = v.Revision()
	}
	s.counts.put(countedRange{r, index}, len(kvs))
	return index
}

// countCache has the number of keys in the ranges that were sent lately. Without it, each compaction would look like a
// change, and Spring would reload its configuration. It is safe for concurrent use.
type countCache struct {
	mu            sync.Mutex
	recent, older map[countedRange]int
}

type countedRange struct {
	keyRange
	revision int64
}

const countsMax = 10_000

// at returns -1 if the number is not known any more.
func (c *countCache) at(v state.View, r keyRange, revision int64) int {
	c.mu.Lock()
	n, isKnown := c.recent[countedRange{r, revision}]
	if !isKnown {
		n, isKnown = c.older[countedRange{r, revision}]
	}
	c.mu.Unlock()
	if isKnown {
		return n
	}
	var then state.RangeResult
	if v.Range(new(itself()), &command.Range{Key: r.key, End: r.end(), Revision: revision, CountOnly: true}, &then) != state.OK {
		return -1
	}
	return int(then.Count)
}

func (c *countCache) put(r countedRange, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.recent == nil || len(c.recent) == countsMax {
		c.recent, c.older = map[countedRange]int{}, c.recent
	}
	c.recent[r] = n
}
