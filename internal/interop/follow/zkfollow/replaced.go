package zkfollow

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// A ZooKeeper has no fence, so clients can write there after a cutover. okapi observes it as long as it runs, and
// stores the first such write as a verdict. Until then, it evicts clients that go back there.

// notLeaderPauseMax limits the extra time between two checks while a server there closes each connection.
const notLeaderPauseMax = 10 * time.Minute

var errRanAlone = errors.New("the ZooKeeper has run alone without okapi follow undo, and may have taken writes. " + follow.AdviceDiverged)

var errOlderData = errors.New("the ZooKeeper runs with older data than it had, and may have taken writes. " + follow.AdviceDiverged)

var errRunsAgain = errors.New("the ZooKeeper that this cluster has replaced runs: clients that write there write to old data, so stop it")

// checkReplaced reports a replaced ZooKeeper that runs, and observes it.
func (f *Follower) checkReplaced(ctx context.Context, now *state.Following) {
	wasRejected := f.isRejected
	f.isRejected = f.o.Records.Rejection() != nil
	isResumed := wasRejected && !f.isRejected // A rejected ZooKeeper is not observed, so it may have stopped unnoticed.
	if len(now.Servers) > 0 && time.Since(f.checkedAt) < follow.ReplacedInterval && !isResumed {
		return
	}
	server, since := f.findReplaced(ctx, now)
	if server == "" {
		if time.Since(f.closedAt) < electionMax && !f.checkedAt.After(time.Now()) {
			f.checkedAt = time.Time{} // The other servers may elect a leader.
		}
		f.setStatus(func(s *Status) { *s = Status{} })
		if !f.hasUnobservedLog(now) {
			return
		}
	} else {
		f.reportRunning(ctx, now, server)
	}
	if !f.mayObserve(now.Servers) || f.replacedSnapshots.Left() > 0 {
		return
	}
	if !ReadsFiles(now.Servers) {
		defer f.keepReporting(ctx, now, server)()
	}
	f.observeReplaced(ctx, now, since)
}

// mayObserve reports whether this member may observe these servers as the replaced ZooKeeper, and evict there.
func (f *Follower) mayObserve(servers []string) bool {
	return f.hasReplaced() && slices.Equal(servers, f.o.following().Servers) && f.o.Member.Leads() && f.o.Records.Rejection() == nil
}

// reportRunning sets the Status of a replaced ZooKeeper that runs.
func (f *Follower) reportRunning(ctx context.Context, now *state.Following, server string) {
	switch {
	case !ReadsFiles(now.Servers) && f.checkUnused(ctx) == nil:
		f.setStatus(func(s *Status) { *s = Status{Unstopped: true} })
	case ctx.Err() == nil:
		f.report(fmt.Errorf("%w (%s)", errRunsAgain, server))
	}
}

// keepReporting repeats reportRunning beside an observation. A silent server makes it slow.
func (f *Follower) keepReporting(ctx context.Context, now *state.Following, server string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for wait.Sleep(ctx, follow.ReplacedInterval) {
			f.reportRunning(ctx, now, server)
		}
	})
	return func() { cancel(); reporting.Wait() }
}

// AwaitCheck waits a moment if this leader has yet to check the ZooKeeper that the cluster has replaced. Until then,
// the Status is that of one which has stopped.
func (f *Follower) AwaitCheck(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, follow.AskTimeout)
	defer cancel()
	_ = wait.Until(ctx, func() (isChecked bool) { // An address that does not answer takes longer.
		f.o.Member.Read(func(v state.View) { isChecked = f.checkedIn.Load() == follow.TermOf(v) })
		return isChecked || !f.hasReplaced()
	})
}

// IsFork reports whether a zxid is one that the replaced ZooKeeper has reached after the cutover. An epoch begins
// without a transaction, so clients may have seen the start of the cutover's epoch although the copy has not.
func (f *Follower) IsFork(zxid int64) bool {
	now := f.o.following()
	if now.IsCopy() || len(now.Servers) == 0 {
		return false
	}
	record := f.o.Records.Load()
	if c := record.AtCutover(*now); c.ReplacedAt <= follow.NoCutover || zxid <= c.ReplacedAt || zxid>>32 >= c.FirstOwnEpoch() {
		return false
	}
	return uint32(zxid) != 0 || record.LastEpoch != 0 && zxid>>32 > record.LastEpoch
}

// hasUnobservedLog reports whether a replaced single server has logged transactions of its own that okapi has not read.
// It may have run while okapi did not.
func (f *Follower) hasUnobservedLog(now *state.Following) bool {
	where, record := foldersOf(now.Servers), f.o.Records.Load()
	if where == nil || record.Rejected != "" || record.ReplacedAt == follow.NoCutover {
		return false
	}
	loggedAt := zkfile.LoggedAt(where.Files)
	if loggedAt.Equal(f.loggedAt) || where.checkPermissions() != nil {
		return false
	}
	cutover := record.AtCutover(*now)
	known := max(cutover.ReplacedAt, record.Checked, f.observed.zxid)
	if zkfile.WrittenSince(where.Files, known) != "" && zkfile.LastZxid(where.Files)>>32 < cutover.FirstOwnEpoch() {
		return true
	}
	f.loggedAt = loggedAt
	return false
}

// observation says how far a replaced ZooKeeper has shown no write of a client.
type observation struct {
	zxid, sessions int64 // as Record.Observed and Record.Sessions
	// hasGap says that it has sent a snapshot in place of transactions. That shows neither deletions nor new ACLs.
	hasGap bool
	// evicted has the sessions that it is known to lack. isEvicting says that the last eviction was interrupted.
	evicted    map[int64]bool
	isEvicting bool
}

// storeObserved stores f.observed. epoch is that of a leader which has sent everything, or 0.
func (f *Follower) storeObserved(ctx context.Context, epoch int64) error {
	return f.o.Records.Set(ctx, func(r *follow.Record) {
		if o := f.observed; !o.hasGap {
			r.Observed, r.Sessions, r.Checked = o.zxid, o.sessions, max(r.Checked, max(o.zxid, epoch<<32)+o.sessions)
		}
	})
}

// observeReplaced stores a write at the replaced ZooKeeper, or up to which zxid there is none.
func (f *Follower) observeReplaced(ctx context.Context, now *state.Following, since int64) {
	record := f.o.Records.Load()
	cutover := record.AtCutover(*now)
	if from := max(record.Observed, cutover.ReplacedAt); f.observed.zxid < from {
		f.observed = observation{zxid: from, sessions: record.Sessions}
	}
	if since>>32 >= cutover.FirstOwnEpoch() { // Its servers have followed okapi, so their own zxids look like okapi's.
		f.o.Records.Reject(ctx, errRanAlone)
		return
	}
	path, err := f.awaitWrite(ctx, now.Servers, &cutover)
	for path == "" && err == nil && !ReadsFiles(now.Servers) && f.mayObserve(now.Servers) {
		f.checkedAt = time.Now() // Only a new connection shows a restore. It comes at once, because evictions cannot wait.
		path, err = f.awaitWrite(ctx, now.Servers, &cutover)
	}
	if path != "" && f.hasReplaced() {
		f.o.Records.Reject(ctx, fmt.Errorf("clients have written to the ZooKeeper since the cutover, such as to %s. %s", path, follow.AdviceDiverged))
	}
	if isClosed(err) {
		f.checkedAt, f.closedAt = time.Time{}, time.Now() // It may have stopped.
	}
	if errors.Is(err, errOlderData) && f.hasReplaced() {
		f.o.Records.Reject(ctx, err)
	}
	f.observesOn = err == nil && path == ""
	err = errors.Join(err, f.storeObserved(ctx, 0))
	f.o.Log.Debug("okapi has observed the replaced ZooKeeper", "written", path, "end", err)
}

// findReplaced returns the server that leads a replaced ZooKeeper, or "". All after the zxid since is its own.
func (f *Follower) findReplaced(ctx context.Context, now *state.Following) (server string, since int64) {
	if len(now.Servers) == 0 {
		return "", 0
	}
	f.checkedAt = time.Now()
	if where := foldersOf(now.Servers); where != nil {
		return where.runsAgain(ctx, f)
	}
	pause := f.notLeaderPause
	f.notLeaderPause = 0
	for _, server := range candidates(now.Servers, f.o.listed()) {
		if slices.Contains(f.reused, server) {
			continue
		}
		switch _, source, err := findLeader(ctx, f.o.open, []string{server}, observerID, newestZxid); {
		case err == nil:
			_ = source.Close() // The connection only shows that a server leads.
			f.checkedAt = time.Now()
			return server, source.Epoch << 32
		case errors.Is(err, quorum.ErrPacket):
			f.reused = append(f.reused, server)
		case errors.Is(err, quorum.ErrNotLeader) && !f.listens(ctx, electionAddresses(f.o.listed())):
			// Another program should not be disturbed all the time. But ZooKeeper 3.4 looks the same while it starts.
			f.notLeaderPause = min(2*pause+follow.RetryInterval, notLeaderPauseMax)
			f.checkedAt = time.Now().Add(f.notLeaderPause)
		}
	}
	return f.findUnobservable(ctx)
}

// findUnobservable is findReplaced for a server that runs standalone, or a leader that does not let okapi in.
func (f *Follower) findUnobservable(ctx context.Context) (server string, since int64) {
	listed := f.o.listed()
	for i, a := range f.askAll(ctx, listed) {
		switch {
		case a.isStandalone:
			return a.address, a.zxid
		case !a.leads, time.Since(f.closedAt) < electionMax: // A leader that stops still answers for a moment.
		case f.probe(ctx, listed[i].quorum) == nil: // Otherwise another ZooKeeper has that client port.
			return a.address, 0
		}
	}
	return "", 0
}

// awaitWrite returns a znode that a client has changed after f.observed. It gives up at the next check.
func (f *Follower) awaitWrite(ctx context.Context, servers []string, cutover *state.Following) (path string, err error) {
	from := f.observed.zxid
	_, source, err := f.connect(ctx, servers, from)
	if err != nil {
		return "", err
	}
	defer source.Close()
	defer context.AfterFunc(ctx, func() { _ = source.Close() })() // Next returns the error.
	if !ReadsFiles(servers) && f.epoch.Load() >= cutover.FirstOwnEpoch() {
		return "", errors.New("its leader has an epoch of okapi") // The next check rejects it.
	}
	evictor := evictor{source: source, evict: func() { f.evict(ctx, servers, cutover) }}
	for {
		e, err := source.Next()
		switch {
		case err != nil:
		case e.Zxid>>32 >= cutover.FirstOwnEpoch() && ReadsFiles(servers): // The server follows okapi now.
			return "", nil
		case e.Type == quorum.TypeTruncate && !ReadsFiles(servers):
			return "", errOlderData
		case e.Type == quorum.TypeSnapshot:
			f.observed.sessions = 0 // Record.Checked has them already.
			f.observed.hasGap = f.observed.hasGap || e.Zxid > max(f.observed.zxid, f.o.Records.Load().Checked)
			if path, err = writeInSnapshot(source, e.Zxid, f.observed.zxid); err != nil {
				f.replacedSnapshots.Extend(follow.SnapshotPauseMax)
			}
		case e.Type == quorum.TypeInform && e.Zxid > f.observed.zxid:
			f.observed.sessions = max(f.observed.sessions-1, 0)
			path, err = writeInTransaction(e.Data)
		case e.Type == quorum.TypeUpToDate:
			evictor.request()
			continue
		case e.Type == quorum.TypeSync:
			evictor.synced()
			continue
		case e.Type != quorum.TypePing:
			continue
		case e.Zxid < from && !ReadsFiles(servers):
			return "", errOlderData
		case time.Since(f.checkedAt) >= follow.ReplacedInterval || !f.mayObserve(servers):
			return "", nil
		default:
			err = source.AnswerPing(e.Zxid, nil)
			evictor.request()
		}
		if path != "" || err != nil {
			return path, err
		}
		if e.Type != quorum.TypePing { // A ping can have the zxid of a proposal.
			f.observed.zxid = max(f.observed.zxid, e.Zxid)
		} else if err := f.storeObserved(ctx, e.Zxid>>32); err != nil {
			return "", err
		}
	}
}

// writeInTransaction leaves out what a ZooKeeper does by itself: it ends sessions, and deletes containers.
func writeInTransaction(transaction []byte) (path string, err error) {
	c, err := zkfile.DecodeTransaction(transaction)
	if err != nil || c.Session == 0 || len(c.Changes) == 0 || c.Changes[0].Path == configPath {
		return "", err
	}
	return c.Changes[0].Path, nil
}

// writeInSnapshot cannot find deletions: they look like the ends of sessions.
func writeInSnapshot(source eventSource, zxid, since int64) (path string, err error) {
	var snapshot bytes.Buffer
	if err := source.ReadSnapshot(&snapshot); err != nil {
		return "", err
	}
	stream, err := zkfile.NewStream(snapshot.Bytes(), zxid)
	if err != nil {
		return "", err
	}
	return cmp.Or(slices.DeleteFunc(stream.WrittenAfter(since), isSystem)...), nil
}

// configPath is the znode that lists the servers.
const configPath = "/zookeeper/config"

// isSystem reports whether a znode is /zookeeper or below it.
func isSystem(path string) bool { return strings.HasPrefix(path+"/", "/zookeeper/") }

// hasReplaced reports whether this cluster has replaced the ZooKeeper.
func (f *Follower) hasReplaced() bool {
	now := f.o.following()
	return !now.IsCopy() && len(now.Servers) > 0
}
