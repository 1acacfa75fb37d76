package apply

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// ErrTooOld stops a member whose program does not understand what the cluster uses.
var ErrTooOld = errors.New("this okapi is too old for the cluster: start a newer one with the same --data-dir")

// Applier applies committed entries, one after the other, and delivers the results. It is separate from the Node so
// that a long command never delays heartbeats. Use it from one goroutine at a time.
type Applier struct {
	// Logged is how many bytes of entries were applied since the last snapshot.
	Logged uint64
	// Counts are the operations of the last job.
	Counts Counts

	member     uint64
	feature    uint64 // the highest level that this program understands
	store      *Store
	waiters    *Waiters
	conf       *raftpb.ConfState // at the last applied entry, or at the present one
	term       uint64            // of the last applied entry
	batch      command.Batch
	heard      []bool // see wanted
	out        state.Output
	notified   int         // state.Publication.Notified
	timer      *applyTimer // nil measures nothing
	openChange openMemberChange
	// reclaimed and reclaimedLog are the sequence number and Store.logged at the last call of Reclaim.
	reclaimed, reclaimedLog uint64
}

// NewApplier returns an Applier for the results of a member. store is at a snapshot. feature is the highest feature
// level that this program understands; 0 accepts all.
func NewApplier(member uint64, feature uint64, store *Store, waiters *Waiters) *Applier {
	_, term := store.machine.Index()
	return &Applier{
		member: member, feature: feature, store: store, waiters: waiters, conf: store.conf, term: term, reclaimed: store.machine.View().Seq(),
	}
}

// NewReplayer returns an Applier that applies entries again which a member has applied. Nobody waits for the results.
// m is at a snapshot with the configuration conf.
func NewReplayer(m *state.Machine, conf *raftpb.ConfState) *Applier {
	m.UndoDefects(func(state.Defect) {}) // The member has undone them too, and has reported them.
	return NewApplier(0, command.LevelNewest, NewStore(m, conf, 0), NewWaiters(0))
}

// Apply applies the entries of a job, and returns the input for the Node. After an error this member cannot follow the
// log, and must stop.
func (a *Applier) Apply(job *consensus.Apply) (consensus.Applied, error) {
	done := consensus.Applied{Apply: job}
	a.Counts = Counts{}
	for _, e := range job.Entries {
		began, compactions := a.timer.begin(), a.Counts.Compactions
		if err := a.applyEntry(e, &done); err != nil {
			return done, fmt.Errorf("apply entry %d: %w", e.GetIndex(), err)
		}
		a.timer.end(began, e, &a.batch, a.Counts.Compactions > compactions)
	}
	done.Members = a.store.Members()
	return done, nil
}

// Results returns the results of the commands in the last applied entry. They are valid until the next one is applied.
func (a *Applier) Results() []state.Result { return a.out.Results }

// Conf returns raft's configuration at the last applied entry.
func (a *Applier) Conf() *raftpb.ConfState { return a.conf }

// decode decodes an entry: its commands into the batch, and its configuration change into conf.
func (a *Applier) decode(e *raftpb.Entry, done *consensus.Applied) (err error) {
	clear(a.batch.Proposals) // each holds on to the entry that it came with
	a.batch.Time, a.batch.Proposals = 0, a.batch.Proposals[:0]
	switch {
	case e.GetType() != raftpb.EntryNormal:
		cc, err := decodeChange(e, &a.batch)
		if err != nil {
			return err
		}
		a.conf, err = a.configure(e, cc, a.store.published(), done)
		return err
	case len(e.GetData()) > 0:
		return command.DecodeBatch(e.GetData(), &a.batch)
	}
	return nil
}

func (a *Applier) applyEntry(e *raftpb.Entry, done *consensus.Applied) error {
	a.Logged += consensus.EntryBytes(e)
	a.store.logged.Add(consensus.EntryBytes(e))
	if err := a.decode(e, done); err != nil {
		return err
	}
	digest := a.store.apply(&state.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Batch: a.batch, Wanted: a.wanted()}, a.conf, &a.out)
	done.Digests = append(done.Digests, digest)
	done.Leases = append(done.Leases, a.out.Leases...)
	for i := range a.batch.Proposals {
		c := a.batch.Proposals[i].Command
		a.Counts.add(c, &a.out.Results[i])
		if _, isEdit := c.(*command.Edit); isEdit {
			a.store.lastEdit.Store(e.GetIndex())
		}
	}
	if a.out.TablesChanged {
		done.Bootstrapped = a.store.bootstrapped()
		changes := func(p command.Proposal) bool { return changesMembers(p.Command.Kind()) }
		done.MembersChanged = done.MembersChanged || slices.ContainsFunc(a.batch.Proposals, changes)
		if err := CheckFeature(a.feature, a.store.machine.View()); err != nil {
			return err
		}
	}
	a.publish(e.GetTerm())
	return nil
}

// wanted tells for which commands of the batch a caller waits here. It matters only for txns.
func (a *Applier) wanted() []bool {
	a.heard = a.heard[:0]
	for i := range a.batch.Proposals {
		p := &a.batch.Proposals[i]
		a.heard = append(a.heard, p.Command.Kind() != command.KindTxn || p.ID.Member == a.member && a.waiters.Has(p.ID.Number))
	}
	return a.heard
}

// changesMembers tells whether commands of a kind may change the members in the state. That includes their numbers,
// which decide about later changes.
func changesMembers(k command.Kind) bool {
	return k == command.KindBootstrap || k == command.KindSetLevel || k == command.KindPublishMember || k == command.KindChangeMembers ||
		k == command.KindRenumber
}

// CheckFeature returns ErrTooOld if a program that understands a feature level is too old for a state: it would
// misunderstand the entries that follow. Other members refuse such a member too. But a single member meets nobody, and
// a linked one is not asked again.
func CheckFeature(feature uint64, v state.View) error {
	if feature > 0 && v.Level() > feature {
		return ErrTooOld
	}
	return nil
}
