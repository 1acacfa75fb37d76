package zkfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// finish makes the copy the cluster's own tree: its clients can write, and sessions go on with their whole timeout.
//
// All clients of the ZooKeeper must have moved to this cluster, or all its servers must have stopped. Otherwise clients
// could still write there, and okapi would lack those writes. If the servers have stopped, okapi must have been
// connected until the leader closed the connection, and that connection must be verified. The other servers have to
// stop first: then nothing more is committed, and the leader has time to send the rest.
func (f *Follower) finish(ctx context.Context, a *follow.ActiveAttempt) (paused time.Duration, err error) {
	if err := f.checkCopy(f.o.following()); err != nil {
		return 0, err
	}
	unverified := f.verify(ctx) // It can take long, so the checks are repeated.
	now := f.o.following()
	if err := cmp.Or(f.o.Records.Rejection(), f.checkCopy(now)); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, finishTimeout)
	defer cancel()
	if err := f.o.Records.Update(ctx, f.resetAdmission); err != nil {
		return 0, err
	}
	switch err := f.checkStopped(ctx, now); {
	case err == nil:
		return f.replaceStopped(ctx, a)
	case !errors.Is(err, errStillRuns):
		return 0, err
	case unverified != nil && !ReadsFiles(f.o.servers(now)):
		return 0, fmt.Errorf("%w, and %w. Try again", err, unverified)
	default:
		paused, inUse := f.replaceRunning(ctx, a)
		if inUse != nil {
			if err := f.checkCopy(now); err != nil { // To stop the servers would not help.
				return 0, err
			}
			return 0, fmt.Errorf("%w: %w. Let all its clients connect to okapi, or stop its servers: the leader a few seconds after the others", err, inUse)
		}
		return paused, nil
	}
}

// finishTimeout limits the steps of finish after the comparison.
const finishTimeout = 30 * time.Second

// checkCopy returns an error unless there is a complete copy on which clients could go on.
func (f *Follower) checkCopy(now *state.Following) error {
	switch now.Phase {
	case command.NotFollowing:
		return errors.New("the cluster follows no ZooKeeper")
	case command.Copying:
		return errors.New("not all znodes are copied yet")
	case command.GivenBack:
		return errors.New("the ZooKeeper gets the last changes: try again in a few seconds")
	}
	record := f.o.Records.Load()
	if record.Mismatch.AwaitsResume() { // The order is that of Resume.
		return record.Mismatch.Err()
	}
	if f.HasLeftEnsemble() {
		return errLeftEnsemble
	}
	var ranAlone, deposed error
	if record.MayLackUpTo() != 0 && !ReadsFiles(f.o.servers(now)) {
		ranAlone = errServerRanAlone
	}
	if err := f.CheckNewestLeader(); err != nil {
		deposed = fmt.Errorf("%w: let the ZooKeeper run until okapi follow status says equal. "+
			"If that server is of another ensemble, run okapi follow resume zookeeper, which gives up its writes", err)
	}
	return cmp.Or(errors.Join(ranAlone, deposed), record.Mismatch.Err(), f.checkRoom())
}

var errServerRanAlone = errors.New("a server of the ZooKeeper has run standalone, or may have run on another directory. " +
	"Copy what you need from that server. Then run okapi follow resume zookeeper while the ZooKeeper runs, which gives up the rest")

// unseenProposals is how many proposals a leader without a quorum may log after its last ping, and still be admitted.
// okapi cannot tell them from as many later writes.
const unseenProposals = 100

var (
	errMissedEnd = errors.New("okapi was not connected when the ZooKeeper stopped, or was behind, so changes may be missing here: " +
		"start the ZooKeeper again until okapi follow status says equal, and then stop it")
	errUnverifiedEnd = fmt.Errorf("%w, so changes may be missing here: start the ZooKeeper again, run okapi follow finish --dry-run, and then stop it",
		errUnverified)
)

// checkEnd returns an error unless the copy has all that an ensemble had when it stopped.
func (f *Follower) checkEnd() error {
	f.mu.Lock()
	sawEnd := f.hasWatchedEndLocked()
	f.mu.Unlock()
	switch err := f.checkVerified(); {
	case !sawEnd:
		return errMissedEnd
	case errors.Is(err, errUnverified):
		return errUnverifiedEnd
	default:
		return err
	}
}

// replaceStopped takes over from a ZooKeeper whose end this member has seen.
func (f *Follower) replaceStopped(ctx context.Context, a *follow.ActiveAttempt) (paused time.Duration, err error) {
	select {
	case f.busy <- struct{}{}: // Everything that it has sent is applied.
		defer func() { <-f.busy }()
	case <-ctx.Done():
		return 0, errors.New("what the ZooKeeper has sent is not applied yet: try again")
	}
	f.mu.Lock()
	sawEnd, endedAt := f.sawEnd, f.endedAt
	f.mu.Unlock()
	where := foldersOf(f.o.servers(f.o.following()))
	byFiles := where != nil
	switch {
	case !byFiles:
		err = f.checkEnd()
	case sawEnd:
		err = f.checkComplete(where)
	default:
		err = errors.New("okapi has not read all that the ZooKeeper has written: see okapi follow status, and try again")
	}
	if err != nil {
		return 0, err
	}
	if checked := f.epoch.Load() << 32; !byFiles {
		if len(voters(f.o.listed())) != 1 { // They may have logged proposals that were never committed.
			checked = max(checked, f.proposed.Load(), f.o.Member.Published().Zxid) + f.o.Records.Load().Sessions + unseenProposals
		}
		if err := f.o.Records.Set(ctx, func(r *follow.Record) { r.Checked = max(r.Checked, checked) }); err != nil {
			return 0, err
		}
	}
	if err := a.InTurn(func() error { return a.Begin(ctx) }, func() error { return f.takeOver(ctx, a) }); err != nil {
		return 0, err
	}
	f.setStatus(func(s *Status) { *s, f.reported = Status{}, serverReport{} })
	if byFiles {
		return 0, nil
	}
	return time.Since(endedAt), nil
}

// checkRoom returns an error if clients could not create anything after the takeover, because the znodes fill the
// quota.
func (f *Follower) checkRoom() (err error) {
	f.o.Member.Read(func(v state.View) {
		if settings, _ := v.Settings(); settings.TreeQuotaBytes > 0 && v.Sizes().Tree >= settings.TreeQuotaBytes {
			err = errors.New("clients could not create znodes here, because those of the ZooKeeper fill the quota: " +
				"restart okapi with a higher --tree-quota-bytes")
		}
	})
	return err
}

// takeOver makes the copy the cluster's own tree.
func (f *Follower) takeOver(ctx context.Context, a *follow.ActiveAttempt) error {
	if err := f.setPhase(ctx, a, command.NotFollowing); err != nil {
		return err
	}
	f.o.Log.Info("this cluster has taken over the znodes of the ZooKeeper: never start that ZooKeeper with these clients again",
		"zxid", fmt.Sprintf("%#x", f.o.following().ReplacedAt))
	return nil
}

// undo gives the znodes back to the servers that follow this cluster.
func (f *Follower) undo(ctx context.Context, a *follow.ActiveAttempt) (time.Duration, error) {
	now := f.o.following()
	if now.IsCopy() {
		return 0, errors.New("the znodes belong to a ZooKeeper already: see okapi follow status")
	}
	var listed []listedServer
	if len(now.Servers) > 0 {
		listed = f.o.listed()
	}
	numbers := voters(listed)
	if len(a.Servers) == 0 { // All servers are needed.
		numbers = nil
		for _, s := range listed {
			numbers = append(numbers, s.number)
		}
	} else if known := candidates(now.Servers, listed); !slices.ContainsFunc(a.Servers, func(one string) bool { return slices.Contains(known, one) }) {
		numbers = nil // It is another ZooKeeper.
	}
	steps, err := f.o.GiveBack(ctx, a.Term, a.Servers, now.Servers, numbers)
	if err != nil {
		return 0, err
	}
	err = f.o.Records.Set(ctx, func(r *follow.Record) {
		r.ReplacedAt = cmp.Or(r.ReplacedAt, now.ReplacedAt, follow.NoCutover)
		if slices.Equal(a.Servers, r.Moved.From) { // It moves back.
			r.Moved = follow.Move{}
		}
	})
	if err != nil {
		return 0, err
	}
	f.setEnd(false) // The servers will run again.
	return 0, a.InTurn(slices.Insert(steps, 0, func() error { return a.Begin(ctx) })...)
}

// settle lets the clients go on whose requests an Attempt has held back, or records its takeover.
func (f *Follower) settle(ctx context.Context, a *follow.ActiveAttempt) (err error) {
	switch now := f.o.following(); {
	case now.TakesOver:
		err = f.setPhase(ctx, a, command.Following)
	case now.Phase == command.GivenBack: // The ZooKeeper may lack the last changes.
		err = f.setPhase(ctx, a, command.GivingBack)
	case a.SourceRuns && !now.IsCopy():
		if err := f.storeHeldAll(ctx, now.ReplacedAt); err != nil {
			return fmt.Errorf("record the cutover: %w", err)
		}
	}
	if err != nil {
		return fmt.Errorf("let clients write: %w", err)
	}
	return nil
}

func (f *Follower) phase(v state.View) command.FollowPhase {
	now := v.Following()
	if now.TakesOver {
		return command.TakingOver
	}
	return now.Phase
}

func (f *Follower) setPhase(ctx context.Context, a *follow.ActiveAttempt, phase command.FollowPhase) error {
	return f.Propose(ctx, &command.Follow{Phase: phase, Term: a.Term})
}

// Propose submits a change of what the cluster follows, and waits for its result.
func (f *Follower) Propose(ctx context.Context, c *command.Follow) error {
	return follow.Propose(ctx, f.o.Member, c)
}

// allServers returns where the servers of the ZooKeeper listen for each other.
func (f *Follower) allServers(named []string) []string {
	return slices.Concat(named, electionAddresses(f.o.listed()))
}

// errStillRuns says that a server of the ZooKeeper runs.
var errStillRuns = errors.New("the ZooKeeper still runs")

// checkStopped returns an error if a server of the ZooKeeper runs. Only the leader listens for observers, but every
// server listens for elections.
func (f *Follower) checkStopped(ctx context.Context, now *state.Following) error {
	if where := foldersOf(f.o.servers(now)); where != nil {
		if err := where.checkStopped(ctx, f); err != nil {
			return err
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.files != nil {
			f.files.ending.Store(true)
		}
		return nil
	}
	for began := time.Now(); ; {
		if err := f.checkClosed(ctx, now); err != nil || len(f.o.listed()) > 0 || time.Since(began) >= unlistedTime {
			return err
		}
		if !wait.Sleep(ctx, unlistedTime/20) {
			return ctx.Err()
		}
	}
}

// unlistedTime is how long a ZooKeeper must be without a leader to count as stopped, if it does not tell its ports for
// elections. ZooKeeper 3.4 does not.
const unlistedTime = 5 * time.Second

// senderProbeMax limits the wait for a server whose address may be silent for good: see electionAddresses.
const senderProbeMax = 500 * time.Millisecond

// checkClosed returns an error unless all known ports of an ensemble refuse connections.
func (f *Follower) checkClosed(ctx context.Context, now *state.Following) error {
	servers := f.allServers(f.o.servers(now))
	dialed := f.dialAll(ctx, servers) // Each stopped container takes unnamedMax, while clients wait.
	if i := slices.IndexFunc(servers, func(server string) bool { return dialed[server] == nil }); i >= 0 {
		return fmt.Errorf("%w at %s", errStillRuns, servers[i])
	}
	for _, server := range servers {
		if !isGone(dialed[server]) {
			return unknownEnd(dialed[server])
		}
	}
	soon, cancel := context.WithTimeout(ctx, senderProbeMax)
	defer cancel()
	for _, s := range f.o.listed() {
		if s.isSender && f.listens(soon, s.elections) {
			return fmt.Errorf("%w at %s", errStillRuns, s.elections[0])
		}
	}
	return f.checkNoStandalone(ctx)
}

// unknownEnd returns the error for a server that neither accepts nor refuses a connection.
func unknownEnd(err error) error {
	return fmt.Errorf("okapi cannot tell whether the ZooKeeper still runs: %w. "+
		"That address must refuse connections: open the port, start its machine, or correct okapi's flags", err)
}

// checkNoStandalone returns errStillRuns if a server has restarted without its peers.
func (f *Follower) checkNoStandalone(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, senderProbeMax)
	defer cancel()
	if a, found := f.findStandalone(ctx); found {
		return fmt.Errorf("%w at %s, as a standalone server", errStillRuns, a.address)
	}
	return nil
}

// probe returns nil if a server listens at an address.
func (f *Follower) probe(ctx context.Context, address string) error {
	conn, err := f.o.Dial(ctx, address)
	if err == nil {
		_ = conn.Close() // Nothing was sent.
	}
	return err
}
