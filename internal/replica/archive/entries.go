package archive

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
)

// ErrGone says that an entry is not available: neither the log nor the archive has it, or it has been forgotten.
var ErrGone = errors.New("this member does not have these entries")

// EntriesAfter returns the entries after an index, from the log or from a part. They end at head, or at the end of that
// part. head must be in the log. The entries are valid only during the call that gets them. The error is ErrGone.
//
// A part that turns out to be damaged is removed, so the next call does not return it again.
func (a *Archive) EntriesAfter(index uint64, head apply.Point) (end apply.Point, entries Pages, err error) {
	first, _ := a.opts.Log.Bounds() // before the parts: the log drops entries only after they have got a part
	a.mu.Lock()
	defer a.mu.Unlock()
	p := part{Span: Span{To: head}}
	if i := slices.IndexFunc(a.parts, func(p part) bool { return p.holds(index + 1) }); i >= 0 {
		p = a.parts[i]
	} else if index+1 < first {
		return end, nil, ErrGone
	}
	p.From.Index = index
	return p.To, a.pages(p), nil
}

// pages returns the entries of a part. If it turns out to be damaged, it is removed.
func (a *Archive) pages(p part) Pages {
	return func(fn func([]*raftpb.Entry) error) error {
		err := a.entries(&p, fn)
		if isDamage(err) {
			a.removeDamaged(p.name, err)
		}
		return err
	}
}

// removeDamaged removes the part with a name, if it is still there, and the rest of its chain.
func (a *Archive) removeDamaged(name string, damage error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := slices.IndexFunc(a.parts, func(p part) bool { return p.name == name }); i >= 0 {
		a.opts.Logger.Warn("a part of the archive cannot be read: the history has a gap", "file", name, "error", damage)
		_, end := a.chainOf(i)
		a.removeParts(i, end)
	}
}

// holds reports whether a part has an entry, and the whole point at its end. A part with a short header has no term.
func (p *part) holds(index uint64) bool {
	return p.From.Index < index && index <= p.To.Index && p.To.Term != 0
}

// entries calls fn with the entries of a part that are behind p.From. They are valid only during the call.
func (a *Archive) entries(p *part, fn func([]*raftpb.Entry) error) error {
	if p.name == "" {
		return a.opts.Log.Scan(p.From.Index+1, p.To.Index+1, fn)
	}
	r, err := snapshot.Open(a.opts.FS, p.name)
	if err != nil {
		return err
	}
	defer r.Close()
	_, entries, err := ReadPart(r)
	if err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}
	return entries(func(page []*raftpb.Entry) error {
		if page = slices.DeleteFunc(page, func(e *raftpb.Entry) bool { return e.GetIndex() <= p.From.Index }); len(page) == 0 {
			return nil
		}
		return fn(page)
	})
}

// isDamage reports whether a file has wrong content, so that another try cannot help.
func isDamage(err error) bool {
	damage, is := errors.AsType[*snapshot.CorruptError](err)
	return is && damage.Cause == nil
}
