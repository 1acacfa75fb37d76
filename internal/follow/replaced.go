package follow

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
	"github.com/okapi-kv/okapi/internal/zkfile"
)

// A ZooKeeper has no fence, so clients can write there after a cutover. okapi observes it as long as it runs, and
// stores the first such write as a verdict.

const (
	// replacedInterval is the time between two looks at a source that this cluster has replaced.
	replacedInterval = 10 * time.Second
	// notLeaderInterval is added to it if a server there closes the connection.
	notLeaderInterval = 10 * time.Minute
)

// adviceDiverged ends a verdict about a replaced source.
const adviceDiverged = "Only it has these writes: copy what you need to okapi. Then stop it, and run okapi follow resume, which gives up the rest"

var errRanAlone = errors.New("the ZooKeeper has run alone without okapi follow undo, and may have taken writes. " + adviceDiverged)

var errRunsAgain = errors.New("the ZooKeeper that this cluster has replaced runs: clients that write there write to old data, so stop it")

// checkReplaced reports a replaced ZooKeeper that runs, and observes it until the next check.
func (f *Follower) checkReplaced(ctx context.Context, now *state.Following) {
	if len(now.Servers) > 0 && time.Since(f.checkedAt) < replacedInterval {
		return
	}
	server, since := f.findReplaced(ctx, now)
	switch {
	case server == "":
		f.noteEnd(ctx, now)
		f.setStatus(func(s *Status) { *s = Status{} })
		return
	case !ReadsFiles(now.Servers) && f.checkUnused(ctx) == nil:
		f.setStatus(func(s *Status) { *s = Status{Unstopped: true} })
	default:
		f.report(fmt.Errorf("%w (%s)", errRunsAgain, server))
	}
	if f.hasReplaced() && f.o.Records.Rejection() == nil && f.replacedSnapshots.left() <= 0 {
		f.observeReplaced(ctx, now, since)
	}
}

// noteEnd is called while the replaced ZooKeeper shows no leader. If okapi has seen that stop, its epoch is checked.
func (f *Follower) noteEnd(ctx context.Context, now *state.Following) {
	mayLead := func(server string) bool {
		conn, err := f.o.Dial(ctx, server)
		if err == nil {
			_ = conn.Close() // The connection only shows that a server listens.
		}
		return !isGone(err)
	}
	if watched := f.watched.Load(); watched > 0 {
		f.closedAt = time.Now()
		if slices.ContainsFunc(candidates(now.Servers, f.o.listed()), mayLead) || f.setChecked(ctx, watched) == nil {
			f.watched.Store(0)
		}
	}
	if time.Since(f.closedAt) < electionMax && !f.checkedAt.After(time.Now()) {
		f.checkedAt = time.Time{} // The other servers may elect a leader.
	}
}

// observeReplaced stores a write at the replaced ZooKeeper, or up to which zxid there is none.
func (f *Follower) observeReplaced(ctx context.Context, now *state.Following, since int64) {
	cutover := state.Following{ReplacedAt: cmp.Or(f.o.Records.Load().ReplacedAt, now.ReplacedAt)}
	f.observed = max(f.observed, cutover.ReplacedAt)
	if since>>32 >= cutover.FirstOwnEpoch() { // Its servers have followed okapi, so their own zxids look like okapi's.
		f.o.Records.reject(ctx, errRanAlone)
		return
	}
	path, err := f.awaitWrite(ctx, now.Servers)
	if path != "" && f.hasReplaced() {
		f.o.Records.reject(ctx, fmt.Errorf("clients have written to the ZooKeeper since the cutover, such as to %s. %s", path, adviceDiverged))
	}
	if isClosed(err) {
		f.checkedAt, f.closedAt = time.Time{}, time.Now() // It may have stopped.
	} else {
		defer f.watched.Store(0)
	}
	f.observesOn = err == nil && path == ""
	err = errors.Join(err, f.setChecked(ctx, f.observed))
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
			f.checkedAt = time.Now().Add(notLeaderInterval) // Another program should not be disturbed all the time.
		}
	}
	return "", 0
}

// awaitWrite returns a znode that a client has changed after the zxid f.observed. It gives up at the next check.
func (f *Follower) awaitWrite(ctx context.Context, servers []string) (path string, err error) {
	_, source, err := f.connect(ctx, servers, f.observed)
	if err != nil {
		return "", err
	}
	defer source.Close()
	defer context.AfterFunc(ctx, func() { _ = source.Close() })() // Next returns the error.
	for {
		e, err := source.Next()
		switch {
		case err != nil:
		case e.Type == quorum.TypeSnapshot:
			if path, err = writeInSnapshot(source, e.Zxid, f.observed); err != nil {
				f.replacedSnapshots.extend(snapshotPauseMax)
			}
		case e.Type == quorum.TypeInform && e.Zxid > f.observed:
			path, err = writeInTransaction(e.Data)
		case e.Type != quorum.TypePing:
			continue
		case time.Since(f.checkedAt) >= replacedInterval || !f.hasReplaced() || !f.o.Member.Leads():
			return "", nil
		default:
			err = source.AnswerPing(e.Zxid, nil)
		}
		if path != "" || err != nil {
			return path, err
		}
		if e.Type != quorum.TypePing { // A ping can have the zxid of a proposal.
			f.observed = max(f.observed, e.Zxid)
		} else if !ReadsFiles(servers) {
			f.watched.Store(state.LastOfEpoch(e.Zxid))
		}
	}
}

// writeInTransaction leaves out what a ZooKeeper does by itself: it ends sessions, and deletes containers.
func writeInTransaction(transaction []byte) (path string, err error) {
	c, err := zkfile.DecodeTransaction(transaction)
	if err != nil || c.Session == 0 || len(c.Changes) == 0 || isSystem(c.Changes[0].Path) {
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

// isSystem reports whether a znode is /zookeeper or below it.
func isSystem(path string) bool { return strings.HasPrefix(path+"/", "/zookeeper/") }

// hasReplaced reports whether this cluster has replaced the ZooKeeper.
func (f *Follower) hasReplaced() bool {
	now := f.o.following()
	return !now.IsCopy() && len(now.Servers) > 0
}
