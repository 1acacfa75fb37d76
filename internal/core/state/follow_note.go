package state

import (
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// SourceNote is what the cluster has recorded about a ZooKeeper or an etcd: see command.NoteSource.
type SourceNote struct {
	// Version counts the changes of the note.
	Version  uint64
	Text     string
	HasUsers bool
	// begin is the sequence number at which the first copy was complete, or 0. Earlier states are not those of the
	// source, so a restore of one would delete its data.
	begin uint64
	// gap is the result of ChangeLog.Gap.
	gap int64
}

// sourceNotes has a note for each command.Source.
type sourceNotes [command.SourceEtcd + 1]SourceNote

// NoteOf returns what the cluster has recorded about a source.
func NoteOf(v View, source command.Source) SourceNote { return v.m.notes[source] }

func noteSource(m *Machine, c *command.NoteSource) Code {
	if m.level < command.LevelSourceNotes || c.Source > command.SourceEtcd {
		return BadArguments
	}
	n := &m.notes[c.Source]
	if c.Term != m.term || c.Version != n.Version {
		return Stale
	}
	n.Version, n.Text, n.HasUsers = n.Version+1, strings.Clone(c.Text), c.HasUsers
	return OK
}

// noteCopied records the end of the first copy.
func noteCopied(m *Machine, source command.Source) {
	if n := &m.notes[source]; m.level >= command.LevelSourceNotes && n.begin == 0 {
		n.begin = m.seq
	}
}

// reset forgets the source. The history stays, and so does its beginning.
func (n *SourceNote) reset() { *n = SourceNote{begin: n.begin} }

// changesCopiedUsers reports whether a command would change users or roles that the followed etcd owns.
func changesCopiedUsers(m *Machine, k command.Kind) bool {
	return m.notes[command.SourceEtcd].HasUsers && (k == command.KindSetAuth || k == command.KindChangeUser || k == command.KindChangeRole)
}

// CopiedAt returns the sequence number at which the znodes, or else the keys, were first copied from a source. It is 0
// if they began in this cluster. No earlier state has the data of its time.
func (b Browser) CopiedAt(node bool) uint64 {
	m := b.view.m
	if b.IsPast() {
		m = b.view.today.m
	}
	if node {
		return m.notes[command.SourceZooKeeper].begin
	}
	return m.notes[command.SourceEtcd].begin
}

// IsIncomplete reports whether the znodes, or else the keys, are being copied from a source. They then are a mix that
// the source never had, which no client may see.
func (b Browser) IsIncomplete(node bool) bool { return b.view.m.isIncomplete(node) }

func (m *Machine) isIncomplete(node bool) bool {
	if node {
		return m.following.Phase == command.Copying
	}
	return m.followedEtcd.Phase == command.Copying
}

// readsIncomplete reports whether the read of a client would see a part of a copy.
func readsIncomplete(m *Machine, c *command.Caller, read command.Command) bool {
	if !m.isIncomplete(true) && !m.isIncomplete(false) || c.Protocol == command.Internal {
		return false
	}
	keys, znodes := spacesOf(m, read)
	return keys && m.isIncomplete(false) || znodes && m.isIncomplete(true)
}

// Gap returns the revision below which this log lacks changes of a followed etcd, or -1. A watch below it must end as
// compacted, also before a new copy is complete.
func (l ChangeLog) Gap() int64 {
	if gap := l.view.m.notes[command.SourceEtcd].gap; gap > 0 && !l.tree {
		return gap
	}
	return -1
}

// digest leaves out begin and gap, because no result depends on them.
func (all *sourceNotes) digest() (total uint64) {
	for source, n := range all {
		if n.Version > 0 {
			total += uint64(fold(newSum(sumSourceNote).pair(uint64(source), n.Version), n.Text))
		}
	}
	return total
}

func (e *encoder) notes(all *sourceNotes) {
	for _, n := range all {
		e.uint(n.Version)
		e.string(n.Text)
		e.bool(n.HasUsers)
		e.uint(n.begin)
		e.ints(n.gap)
	}
}

func (d *decoder) notes() (all sourceNotes) {
	for i := range all {
		all[i] = SourceNote{Version: d.uint(), Text: d.string(), HasUsers: d.bool(), begin: d.uint()}
		d.ints(&all[i].gap)
	}
	return all
}
