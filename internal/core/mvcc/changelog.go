package mvcc

import (
	"math/bits"
	"sort"
)

// chunkEntries is the number of entries in a chunk, which then has 8 KiB. That is little for a space with few keys, and
// large enough to keep the list of chunks short.
const chunkEntries = 1024

type chunk[R any] struct {
	// before is the sum of the amounts of all entries before this chunk.
	before  int64
	entries [chunkEntries]*Version[R]
	// toggles has a bit for each entry that created or deleted its key. toggled is the number of such entries before
	// this chunk.
	toggles [chunkEntries / 64]uint64
	toggled int
}

// changeLog is a queue of versions. Old ones leave it at the front, undone ones at the back. Positions count from the
// beginning of the oldest chunk, so they change when a chunk is dropped.
type changeLog[R any] struct {
	chunks  []*chunk[R]
	start   int // position of the oldest entry, always in the oldest chunk
	end     int // position after the newest entry
	toggled int // number of entries ever logged that created or deleted their key
}

func (l *changeLog[R]) len() int { return l.end - l.start }

func (l *changeLog[R]) at(pos int) *Version[R] { return *l.slot(pos) }

func (l *changeLog[R]) slot(pos int) **Version[R] {
	return &l.chunks[pos/chunkEntries].entries[pos%chunkEntries]
}

func (l *changeLog[R]) first() *Version[R] { return l.at(l.start) }

func (l *changeLog[R]) last() *Version[R] { return l.at(l.end - 1) }

// push adds the newest entry. before is the sum of the amounts of all entries before it. toggles says whether the entry
// created or deleted its key.
func (l *changeLog[R]) push(v *Version[R], before int64, toggles bool) {
	if l.full() {
		l.extend(new(chunk[R]), before)
	}
	*l.slot(l.end) = v
	if toggles {
		l.chunks[l.end/chunkEntries].toggles[l.end%chunkEntries/64] |= 1 << (l.end % 64)
		l.toggled++
	}
	l.end++
}

// pushToggles adds up to n entries that create or delete their keys: as many as fit into the newest chunk. It returns
// their slots, which the caller must fill. The log must not be full.
func (l *changeLog[R]) pushToggles(n int) []*Version[R] {
	c, from := l.chunks[l.end/chunkEntries], l.end%chunkEntries
	to := min(from+n, chunkEntries)
	for at := from; at < to; at = (at/64 + 1) * 64 {
		c.toggles[at/64] |= (1<<min(to-at, 64) - 1) << (at % 64)
	}
	l.end, l.toggled = l.end+to-from, l.toggled+to-from
	return c.entries[from:to]
}

// full returns whether the next entry needs another chunk.
func (l *changeLog[R]) full() bool { return l.end == len(l.chunks)*chunkEntries }

// extend adds an empty chunk to a full log. before is as for push.
func (l *changeLog[R]) extend(c *chunk[R], before int64) {
	c.before, c.toggled = before, l.toggled
	l.chunks = append(l.chunks, c)
}

// pop removes the newest entry.
func (l *changeLog[R]) pop() {
	l.toggled -= l.togglesFrom(l.end - 1)
	l.end--
	*l.slot(l.end) = nil
	l.chunks[l.end/chunkEntries].toggles[l.end%chunkEntries/64] &^= 1 << (l.end % 64)
	if l.end == (len(l.chunks)-1)*chunkEntries && len(l.chunks) > 1 {
		l.chunks[len(l.chunks)-1] = nil
		l.chunks = l.chunks[:len(l.chunks)-1]
	}
}

// shift removes the oldest entry.
func (l *changeLog[R]) shift() {
	*l.slot(l.start) = nil
	l.start++
	if l.start < chunkEntries {
		return
	}
	l.start, l.end = 0, l.end-chunkEntries
	l.chunks[0] = nil
	l.chunks = l.chunks[1:]
}

// search returns the position of the first entry for which is returns true, or the end if there is none. is must then
// be true for all later entries too.
func (l *changeLog[R]) search(is func(*Version[R]) bool) int {
	return l.start + sort.Search(l.len(), func(i int) bool { return is(l.at(l.start + i)) })
}

// walk calls fn for each entry from position pos on, until fn returns false.
func (l *changeLog[R]) walk(pos int, fn func(*Version[R]) bool) {
	for ; pos < l.end; pos++ {
		if !fn(l.at(pos)) {
			return
		}
	}
}

// toggles is like walk, but visits only entries that created or deleted their key.
func (l *changeLog[R]) toggles(pos int, fn func(*Version[R]) bool) {
	for pos < l.end {
		word := l.chunks[pos/chunkEntries].toggles[pos%chunkEntries/64] >> (pos % 64)
		if word == 0 {
			pos = (pos/64 + 1) * 64
			continue
		}
		pos += bits.TrailingZeros64(word)
		if !fn(l.at(pos)) {
			return
		}
		pos++
	}
}

// togglesFrom returns how many entries toggles would visit from position pos on.
func (l *changeLog[R]) togglesFrom(pos int) int {
	if pos == l.end {
		return 0
	}
	c := l.chunks[pos/chunkEntries]
	sum, at := c.toggled, pos%chunkEntries
	for _, word := range c.toggles[:at/64] {
		sum += bits.OnesCount64(word)
	}
	return l.toggled - sum - bits.OnesCount64(c.toggles[at/64]&(1<<(at%64)-1))
}

// holds returns whether the log still has the entry of v. v must have been logged and not undone.
func (l *changeLog[R]) holds(v *Version[R]) bool {
	return l.len() > 0 && l.first().Seq() <= v.Seq()
}
