package state

import "github.com/okapi-kv/okapi/internal/core/mvcc"

// ChangeSelection selects changes of a Subtree. The zero value selects all.
type ChangeSelection struct {
	// Kinds has the bit 1<<kind for each ChangeKind that is wanted; 0 is for all.
	Kinds uint8
	// Depth is how many levels below the item are wanted, as in Scope; 0 is for all.
	Depth int
	// SkipEphemeral leaves out the changes for which IsEphemeral is true.
	SkipEphemeral bool
	// UntilMS leaves out the changes with a later ChangedMS; 0 is for no limit.
	UntilMS int64
}

// Has says whether a change of a Subtree is selected.
func (s *ChangeSelection) Has(e *Subtree, c *ItemChange) bool {
	return s.hasKind(c.Kind, c.IsEphemeral()) && (s.Depth == 0 || s.reaches(e.prefix(), c.Name)) && (s.UntilMS == 0 || c.ChangedMS <= s.UntilMS)
}

func (s *ChangeSelection) hasKind(kind ChangeKind, ephemeral bool) bool {
	return (s.Kinds == 0 || s.Kinds&(1<<kind) != 0) && (!s.SkipEphemeral || !ephemeral)
}

// reaches says whether a name of a Subtree is within the depth. below is the prefix of the Subtree.
func (s *ChangeSelection) reaches(below, name string) bool {
	d := prefixWalk{prefix: below, depth: s.Depth}
	return len(name) < len(below) || d.cut(name) == 0
}

// IsEphemeral says whether the item ends with a session or lease, or did so until this deletion.
func (c *ItemChange) IsEphemeral() bool { return c.Owner != 0 || c.HadOwner }

// selectsKey is Has for a version of a plain key, without the depth. It makes no ItemChange and does not yield, so a
// walk can pass many versions in one iteration.
func (w *changeWalk) selectsKey(k *plainVersion) bool {
	s := &w.query.Only
	return s.hasKind(keyChangeKind(k), k.Record.lease != 0 || keyHadOwner(k)) && (s.UntilMS == 0 || w.view.changedAt(k.Seq()) <= s.UntilMS)
}

// selectsNode is selectsKey for a znode.
func (w *changeWalk) selectsNode(k *treeVersion) bool {
	s, kind := &w.query.Only, changeKindOf(k, k.Prev())
	if kind == unchanged || !s.hasKind(kind, kind != Removed && k.Record.owner != 0 || nodeHadOwner(k)) {
		return false
	}
	return s.UntilMS == 0 || w.nodeChangedAt(k, kind) <= s.UntilMS
}

// keyHadOwner and nodeHadOwner return ItemChange.HadOwner for a version.
func keyHadOwner(k *plainVersion) bool {
	was := deletedBy(k)
	return was != nil && was.Record.lease != 0
}

func nodeHadOwner(k *treeVersion) bool {
	was := deletedBy(k)
	return was != nil && was.Record.owner != 0
}

// deletedBy returns the version that k has deleted. It is nil if k is no tombstone, or that version was freed.
func deletedBy[R any](k *mvcc.Version[R]) *mvcc.Version[R] {
	if !k.Deleted() {
		return nil
	}
	return k.Prev().Live()
}
