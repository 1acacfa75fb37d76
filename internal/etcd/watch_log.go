package etcd

import (
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/core/watch"
)

// watchLog is the part of a change log that a watch reads. It implements watch.Log.
type watchLog struct {
	watcher *watcher
	hub     *hub
	to      int64 // the last revision to read

	log    state.ChangeLog
	head   int64
	pinned *viewNumbers // changes after it can be read, also below the floor; nil if there is none

	entry watch.Entry[state.KeyValue] // reused for each entry
}

// open sets the log to a view.
func (l *watchLog) open(v state.View) {
	l.log, l.head, l.pinned = v.Log(l.watcher.tree), v.Revision(), l.hub.pinned.Load()
	if l.pinned != nil && l.pinned.history != l.log.History() {
		l.pinned = nil
	}
}

// Floor implements watch.Log.
func (l *watchLog) Floor() int64 {
	if l.pinned != nil {
		return max(min(l.log.Floor(), l.pinned.revision+1), l.log.Gap())
	}
	return l.log.Floor()
}

// Head implements watch.Log.
func (l *watchLog) Head() int64 { return min(l.head, l.to) }

// Changes implements watch.Log.
func (l *watchLog) Changes(revision int64, after uint64, fn func(*watch.Entry[state.KeyValue]) bool) {
	floor, compacted, head := l.log.Floor(), l.log.Compacted(), l.Head()
	span := l.watcher.cursor.Span()
	entry := &l.entry
	entry.Revision = revision
	each := func(c *state.Change, seq uint64) bool {
		*entry = watch.Entry[state.KeyValue]{Revision: entry.Revision, Seq: seq, Hidden: true}
		if c == nil {
			return fn(entry)
		}
		if c.Revision < revision {
			return true // pinned, but below the requested revision
		}
		if c.Revision > head {
			return false
		}
		entry.Revision = c.Revision
		if c.Key != "" && c.ReadableBy(l.watcher.caller) {
			l.fill(entry, c, compacted)
		}
		return fn(entry)
	}
	r := state.LogRange{Key: span.Key, End: span.End}
	switch {
	case after > 0:
		r.After = after
	case revision >= floor:
		r.Revision = max(revision, 1)
	default:
		r.After = l.pinned.seq
	}
	l.log.EachIn(r, each)
}

// fill completes an entry that the watch may see. It leaves out a previous value from before the floor: etcd reads that
// when it sends, and finds it compacted.
func (l *watchLog) fill(e *watch.Entry[state.KeyValue], c *state.Change, compacted int64) {
	e.Hidden, e.Key, e.Deleted = false, c.Key, c.Deleted
	if !c.Deleted {
		e.Version = c.KeyValue()
	}
	e.Live = c.Existed()
	if l.watcher.prev && c.Revision > compacted {
		e.Before, e.HasBefore = c.Before()
	}
}
