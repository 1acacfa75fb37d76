package zkfollow

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Files that do not grow prove nothing: the server may write elsewhere. So okapi keeps asking the server for its zxid.
//
// Invariant: a cutover succeeds only if the copy has the last zxid that the server has reported, and the last one in
// the files. TestFilesUnderEvents checks it.

const (
	// reachInterval is the time between two questions to the server.
	reachInterval = 10 * time.Second
	// fileDelayMax is how long it may take until a transaction of the server shows in its files. Network file systems
	// need some seconds.
	fileDelayMax = 10 * time.Second
	// catchUpMax is how long a status waits for the transactions that the server has just reported.
	catchUpMax = time.Second
)

// errOtherFolder says that the server writes elsewhere.
var errOtherFolder = errors.New("the ZooKeeper has newer transactions than these files: if its directories have moved, restart okapi with the new ones. " +
	"Otherwise also name its dataLogDir, if it has one, and the address where its clients connect")

// serverReport is what a single server has answered to srvr since this member leads.
type serverReport struct {
	askedAt time.Time
	// answered says that a server has answered, and reached that these can be its files.
	answered, reached bool
	// hasPeers says that it is one of an ensemble.
	hasPeers bool
	// tellsZxid says that an answer had a zxid. TLS or a whitelist can prevent that.
	tellsZxid bool
	// zxid is the last one that the server has reported. shared is the highest that both the server and the copy had.
	zxid, shared int64
	// awaited is a zxid that it has reported before awaitedAt. The files must get it within fileDelayMax.
	awaited   int64
	awaitedAt time.Time
}

// isDue reports whether to ask again. A server that tells nothing would only log each question.
func (r *serverReport) isDue() bool {
	return time.Since(r.askedAt) > reachInterval && (!r.reached || r.hasPeers || r.tellsZxid)
}

func (f *Follower) lastReport() serverReport {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reported
}

// askSingle sends srvr to a single server, and notes the answer.
func (f *Follower) askSingle(ctx context.Context, where *folders) (answer string, err error) {
	shared, copied := f.lastReport().shared, f.copiedZxid() // Another call may get a later answer meanwhile.
	answer, err = f.ask(ctx, where.clients)
	zxid, known := zxidIn(answer)
	inEnsemble := hasPeers(answer) || !known && where.hasEpoch()
	f.mu.Lock()
	defer f.mu.Unlock()
	r := &f.reported
	if r.askedAt = time.Now(); err != nil || strings.Contains(answer, "okapi") { // okapi may have the port now.
		return answer, err
	}
	f.status.NotServing = strings.Contains(answer, "not currently serving")
	if !known && r.tellsZxid { // It starts or stops.
		return answer, nil
	}
	r.answered, r.hasPeers, r.tellsZxid = true, inEnsemble, known
	if !inEnsemble || uint32(zxid) != 0 { // An epoch begins without a transaction.
		r.zxid = zxid
	}
	if known && !inEnsemble && r.reached {
		if r.shared = max(r.shared, min(zxid, copied)); zxid < min(shared, copied) {
			f.files.restored.Store(true)
		}
	}
	return answer, nil
}

// copiedZxid returns the zxid of the copy, or 0 if there is no complete one.
func (f *Follower) copiedZxid() (zxid int64) {
	f.o.Member.Read(func(v state.View) {
		if v.Following().Phase == command.Following {
			zxid = v.Zxid()
		}
	})
	return zxid
}

// syncSingle is askSingle for an operator. It gives the copy a moment to reach the answer, so that a server under load
// can be equal too.
func (f *Follower) syncSingle(ctx context.Context, where *folders) (answer string, err error) {
	answer, err = f.askSingle(ctx, where)
	ctx, cancel := context.WithTimeout(ctx, catchUpMax)
	defer cancel()
	for zxid := f.lastReport().zxid; f.copiedZxid() < zxid && wait.Sleep(ctx, fileInterval); {
	}
	return answer, err
}

// compareWithServer returns errOtherFolder if the files stay behind the server. Call it at the end of the log.
func (f *Follower) compareWithServer(ctx context.Context, where *folders, s *fileSource) error {
	if r := f.lastReport(); r.isDue() {
		_, _ = f.askSingle(ctx, where) // It may have stopped.
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	r := &f.reported
	// The server may not have applied its last transactions yet.
	r.reached = r.reached || r.answered && (!r.tellsZxid || r.hasPeers || r.zxid > s.zxid-follow.PendingMax)
	if f.status.Unreached = where.clients; r.reached {
		f.status.Unreached = ""
	}
	if r.awaited <= s.zxid || r.awaited > r.zxid {
		r.awaited, r.awaitedAt = r.zxid, time.Now()
	}
	if time.Since(r.awaitedAt) > fileDelayMax {
		return errOtherFolder
	}
	return nil
}

// checkComplete returns an error unless the copy has all transactions of a stopped server. It reads the files again,
// and does not rely on the Tail.
func (f *Follower) checkComplete(where *folders) error {
	copied := f.copiedZxid()
	if name := zkfile.WrittenSince(where.Files, copied); name != "" {
		return fmt.Errorf("okapi has not read all of %s: see okapi follow status, and try again", name)
	}
	if f.lastReport().zxid > copied {
		return errOtherFolder
	}
	return nil
}

var errHasPeers = errors.New("these files are of one server of an ensemble, whose other servers may go on: to take over, start okapi " +
	"with all servers and the first port of their server lines, such as zk1:2888,zk2:2888,zk3:2888. If it runs alone, let it answer srvr without TLS")

// hasPeers reports whether an answer to srvr is from a server of an ensemble.
func hasPeers(answer string) bool {
	return strings.Contains(answer, "not currently serving") || strings.Contains(answer, "\nMode: ") && !strings.Contains(answer, "\nMode: standalone")
}

// hasEpoch reports whether the server has been in an ensemble. Nothing else tells that if it answers only with TLS.
func (w *folders) hasEpoch() bool {
	_, err := os.Stat(filepath.Join(w.DataDir, "version-2", "currentEpoch"))
	return err == nil
}

// checkStopped returns an error if the server may still run. It closes its port for clients before it stops, so nobody
// gets an answer for what it writes after that.
func (w *folders) checkStopped(ctx context.Context, f *Follower) error {
	_, err := f.askSingle(ctx, w)
	r, open := f.lastReport(), zkfile.OpenForWriting(w.DataDir, w.LogDir)
	switch {
	case r.hasPeers:
		return errHasPeers
	case err == nil:
		return fmt.Errorf("the ZooKeeper still runs at %s: stop it, and make sure that nothing starts it again", w.clients)
	case open != "":
		return fmt.Errorf("the ZooKeeper still runs, and writes to %s: stop it, and make sure that nothing starts it again", open)
	case !errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("okapi cannot tell whether the ZooKeeper still runs: %w", err)
	case !r.reached:
		return fmt.Errorf("okapi cannot tell whether the ZooKeeper has stopped, because it has not seen it run at %s: "+
			"start the ZooKeeper again until okapi follow status says equal. "+
			"If its clients connect elsewhere, name that address when you start okapi, such as %s,localhost:2182", w.clients, w.DataDir)
	case r.zxid > zkfile.LastZxid(w.Files):
		return errOtherFolder
	case !zkfile.HasLog(w.Files):
		return errNoLog
	}
	return nil
}

var errNoLog = errors.New("these files have no transaction log, so the latest writes may be missing: also name the ZooKeeper's dataLogDir. " +
	"Only if it has never had a client, start it and connect one")

// runsAgain is Follower.findReplaced for a single server. okapi may have its address now, with higher zxids.
func (w *folders) runsAgain(ctx context.Context, f *Follower) (server string, since int64) {
	answer, err := f.ask(ctx, w.clients) // Usually it does not run.
	if strings.Contains(answer, "not in the whitelist") || err == nil && answer == "" && zkfile.OpenForWriting(w.DataDir, w.LogDir) != "" {
		if f.o.HasObservers != nil && f.o.HasObservers() { // It cannot tell its mode.
			return "", 0
		}
		return w.clients, 0 // okapi always answers.
	}
	zxid, known := zxidIn(answer)
	own := int64(0)
	f.o.Member.Read(func(v state.View) { own = v.Zxid() })
	if !known || strings.Contains(answer, "\nMode: observer") || strings.Contains(answer, "okapi") || zxid>>32 >= own>>32 && hasPeers(answer) {
		return "", 0
	}
	return w.clients, zxid
}
