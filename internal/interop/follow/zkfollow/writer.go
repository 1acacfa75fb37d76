package zkfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// writer proposes what the ZooKeeper's leader has sent on one connection.
type writer struct {
	f       *Follower
	servers []string
	server  string // of this connection
	waiting *follow.Spool
	reader  *reader
	// verifier is nil for the files of a single server.
	verifier *verifier
	// term is that of this member as the leader.
	term uint64
	// last is the zxid of the last transaction that was proposed here, or that the state had before. copied is that of
	// the newest data in the copy, or 0.
	last, copied int64
	// copying has a snapshot whose transactions have not all come yet; nil if there is none. It is complete at the zxid
	// complete, if that is known.
	copying           *zkfile.Stream
	complete          int64
	pinged, hasCopied bool
	proposer          *follow.Proposer
	history           historyCheck
	// ensemble has the server lines that the leader has named, until they are stored.
	ensemble *string
}

// runUntilEnd runs the reader, the writer and the verifier until the connection ends, and returns why.
func (w *writer) runUntilEnd(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	var reading sync.WaitGroup
	var isWhole atomic.Bool
	reading.Go(func() {
		err := w.reader.run(ctx)
		w.f.proposed.Store(w.reader.pinged)
		isWhole.Store(w.reader.isWhole(err, len(voters(w.f.o.listed())) == 1))
		w.waiting.End(err)
	})
	if w.verifier != nil {
		reading.Go(func() { w.verifier.run(ctx) })
	}
	defer w.reader.dropSnapshot()
	defer reading.Wait()
	defer w.reader.source.Close()
	defer stop()
	if err := w.reader.awaitCommitted(ctx); err != nil {
		return err
	}
	err := w.waiting.Each(ctx, func(ctx context.Context, e *follow.SpoolEvent) error {
		return w.handle(ctx, &quorum.Event{Type: quorum.PacketType(e.Type), Zxid: e.Position, Data: e.Data}, e.AddedAt)
	})
	if unsettled := w.proposer.Settle(ctx); unsettled != nil && !errors.Is(err, errOtherHistory) {
		return unsettled
	}
	w.f.setEnd(isClosed(err) && isWhole.Load() && w.copying == nil && !w.history.isShorter)
	return err
}

// errNoSnapshotSent ends a connection from before the first epoch, when the leader has zxid 0 too.
var errNoSnapshotSent = errors.New("the ZooKeeper was starting, and has sent no snapshot")

// handle handles one event.
func (w *writer) handle(ctx context.Context, e *quorum.Event, arrivedAt time.Time) error {
	if w.history.isShorter = w.history.isShorter || lacksCopy(e, w.copied); w.history.isShorter {
		return w.history.judgeShorter(e, w.copied)
	}
	switch e.Type {
	case quorum.TypeSnapshot:
		snapshot, err := w.reader.takeSnapshot()
		if err := cmp.Or(err, w.f.o.Free.Require(int64(len(snapshot)))); err != nil {
			return err
		}
		if w.copying, err = zkfile.NewStream(snapshot, e.Zxid); err != nil {
			return fmt.Errorf("%w: %w", errUnreadable, err)
		}
		w.copying.FromLeader = !ReadsFiles(w.servers)
		return nil
	case quorum.TypeInform:
		if w.copying == nil {
			return w.replay(ctx, e.Data)
		}
		c, err := w.copying.Add(e.Data)
		if err != nil {
			return fmt.Errorf("%w: %w", errUnreadable, err)
		}
		w.noteChange(c)
	case quorum.TypeNewLeader:
		if w.mayEndInGap(e) {
			return errLogGap
		}
		w.ensemble = new(string(e.Data))
		return w.f.o.Records.Set(ctx, func(r *follow.Record) { r.Census = nil }) // A former leader of okapi may have left one.
	case quorum.TypeUpToDate:
		if w.last == 0 && w.copying == nil && !w.hasCopied {
			return errNoSnapshotSent
		}
		w.f.setLive(w.reader.source)
	case quorum.TypeSync:
		return w.synced(ctx)
	case quorum.TypePing:
		if err := w.proposer.Problem(); err != nil {
			return err
		}
		if !w.pinged {
			if err := w.proposer.Settle(ctx); err != nil { // Zxids of two epochs do not tell how many are missing.
				return err
			}
			w.complete, w.pinged, w.history.unproven = e.Zxid, true, false
		}
		if !w.f.o.Member.Leads() {
			return follow.ErrNotLeading
		}
		w.f.names.refresh(ctx, w.f.allServers(w.servers))
		if w.copying == nil {
			return w.caughtUp(ctx, e.Zxid, arrivedAt)
		}
	}
	if w.copying == nil {
		return nil
	}
	// The snapshot was sent before the first ping. So it has no transaction behind that one. In a new epoch, the zxid
	// of the ping can be that of no transaction.
	if !w.pinged || w.copying.Zxid() < w.complete && uint32(w.complete) != 0 {
		return nil
	}
	return w.copy(ctx, arrivedAt)
}

// caughtUp handles a ping once the snapshot is copied.
func (w *writer) caughtUp(ctx context.Context, zxid int64, arrivedAt time.Time) error {
	if err := w.acceptServers(ctx); err != nil {
		return err
	}
	if err := w.storeLastChange(ctx); err != nil {
		return err
	}
	w.f.setStatus(func(s *Status) { s.Sent, s.At = zxid, arrivedAt })
	if w.verifier != nil {
		w.verifier.maybeBegin()
	}
	return follow.InTurn(func() error { return w.acceptEnsemble(ctx) }, w.compare)
}

// acceptServers stores where the operator has named the ZooKeeper, if that has changed.
func (w *writer) acceptServers(ctx context.Context) error {
	if slices.Equal(w.servers, w.f.o.following().Servers) {
		return nil
	}
	return w.f.o.Records.SetServers(ctx, w.servers)
}

// acceptEnsemble stores the servers that the leader has named. Call it only after the checks of the leader's history:
// okapi connects and forwards to those servers too.
func (w *writer) acceptEnsemble(ctx context.Context) error {
	lines := w.ensemble
	if w.ensemble = nil; lines == nil {
		return nil
	}
	sender := follow.Sender{Address: w.server}
	if leader, is := w.reader.source.(*quorum.Observer); is {
		sender.IP = leader.RemoteIP()
	}
	return w.f.o.Records.Set(ctx, func(r *follow.Record) { r.Ensemble, r.Sender = *lines, sender })
}

// errRecopy ends a connection for Mismatch.Recopy. Unlike errNeedsSnapshot, it leaves nothing that outlasts a verdict.
var errRecopy = errors.New("an operator has asked for a new copy")

// compare returns errDiffers if the copy is wrong. Then it is made again. It does so at most once in copyAgainInterval.
// After a mismatch, the operator decides that.
func (w *writer) compare() error {
	now, mismatch := w.f.o.following(), w.f.o.Records.Load().Mismatch
	if mismatch.Recopy {
		return errRecopy
	}
	if w.verifier != nil && w.verifier.needsCopy.Load() {
		return errCopyLacks
	}
	if now.DiffersSince == 0 || mismatch.AwaitsResume() || time.Since(w.f.copiedAgain) < copyAgainInterval {
		return nil
	}
	return fmt.Errorf("%w since zxid %#x: okapi copies them again", errDiffers, now.DiffersSince)
}

// replay proposes a transaction.
func (w *writer) replay(ctx context.Context, transaction []byte) error {
	c, err := zkfile.DecodeTransaction(transaction)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	}
	if c.Zxid <= w.last {
		return nil
	}
	if w.hasGap(c.Zxid) {
		return errLogGap
	}
	if c.Zxid>>32 != w.last>>32 {
		if err := w.beginEpoch(ctx); err != nil {
			return err
		}
	}
	if err := w.checkFirst(ctx, c); err != nil {
		return err
	}
	if w.mayHideGap(c) { // A sign of a restore comes first: a snapshot would replace the copy.
		return errLogGap
	}
	if len(c.Changes) == 1 && c.Changes[0].Kind == command.ChangeData && c.Changes[0].Path == configPath {
		w.ensemble = new(string(c.Changes[0].Data))
		if err := w.acceptEnsemble(ctx); err != nil {
			return err
		}
	}
	w.noteChange(c)
	w.last = c.Zxid
	return w.submit(ctx, c)
}

// beginEpoch waits until all transactions of the last epoch are applied. The state accepts the first one of an epoch
// even if one before it is missing.
func (w *writer) beginEpoch(ctx context.Context) error {
	if w.pinged && ReadsFiles(w.servers) {
		return errNewEpoch
	}
	return w.proposer.Settle(ctx)
}

// tryReplay returns the checksum and the code that a transaction would give. It changes nothing in the copy.
func (w *writer) tryReplay(c *command.Replay) (checksum int64, code state.Code) {
	c.Term = w.term
	w.f.o.Member.Read(func(v state.View) { checksum, code = v.TryReplay(c) })
	return checksum, code
}

// submit proposes a command, and does not wait for it.
func (w *writer) submit(ctx context.Context, c command.Command) error {
	switch c := c.(type) {
	case *command.Replay:
		c.Term = w.term
	case *command.Follow:
		c.Term = w.term
	}
	unproven := w.history.unproven
	return w.proposer.Submit(ctx, c, func(code state.Code) error {
		if unproven && code != state.OK && code != state.Stale {
			return follow.ErrForeignChange
		}
		return refusal(c, code)
	})
}

// refusal returns the error for the code of a command, or nil.
func refusal(c command.Command, code state.Code) error {
	switch code {
	case state.OK:
		return nil
	case state.Stale: // Another member leads, or a transaction before it was not done.
		return fmt.Errorf("%v was refused: %v", c.Kind(), code)
	}
	return fmt.Errorf("%w: %v was refused: %v", errDiffers, c.Kind(), code)
}
