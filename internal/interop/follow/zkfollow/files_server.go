package zkfollow

import (
	"cmp"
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
	"github.com/okapi-kv/okapi/internal/interop/zkclient"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Files that do not grow prove nothing: the server may write elsewhere. So okapi keeps asking the server for its zxid.
//
// Invariant: a cutover succeeds only if the copy has each zxid that the server has reported or logged, and the server
// was not behind the copy at its last answer. TestFilesUnderEvents checks it.

const (
	// reachInterval is the time between two questions to the server.
	reachInterval = 10 * time.Second
	// fileDelayMax is how long it may take until a transaction of the server shows in its files. Network file systems
	// need some seconds.
	fileDelayMax = 10 * time.Second
	// catchUpMax is how long the copy and the server wait for each other when they are compared.
	catchUpMax = time.Second
)

// errServerBehind is no verdict, because a stalled disk looks the same.
var errServerBehind = errors.New("the ZooKeeper reports an older zxid than okapi has copied from these files: " +
	"it was restored, runs on another directory, or waits for its disk. okapi may have the only copy of later writes, so keep its data directory. " +
	"Run the ZooKeeper on these files until okapi follows it again")

// serverReport is what a single server has answered to srvr since this member leads.
type serverReport struct {
	askedAt time.Time
	// answered says that a server has accepted a question, and reached that these can be its files.
	answered, reached bool
	// hasPeers says that it is one of an ensemble.
	hasPeers bool
	// toldZxid says that an answer had a zxid. silences counts the questions without one since, for example because of
	// TLS, the whitelist or maxClientCnxns.
	toldZxid bool
	silences int
	// zxid is the highest one that the server has reported. isBehind says that the last one was below that of the copy.
	zxid     int64
	isBehind bool
	// awaited is a zxid that it has reported before awaitedAt. The files must get it within fileDelayMax.
	awaited   int64
	awaitedAt time.Time
	// missed is the highest zxid that they did not get, and wentBackFrom one that the server has lost, until these are
	// stored.
	missed, wentBackFrom int64
}

// isDue reports whether to ask again. A server that has never told a zxid is asked less often, because it may log
// each question.
func (r serverReport) isDue() bool {
	const doublingsMax = 6
	if r.toldZxid {
		return time.Since(r.askedAt) > reachInterval
	}
	return time.Since(r.askedAt) > reachInterval<<min(r.silences, doublingsMax)
}

// lacksCopy reports whether the server of these files lacks the end of the copy.
func (r serverReport) lacksCopy() bool { return r.reached && r.isBehind }

// note takes an answer. copied is the zxid that the copy had before the question.
func (r *serverReport) note(answer string, copied int64, hasEpoch bool) {
	zxid, known := zxidIn(answer)
	if r.answered = true; known || !r.toldZxid { // A server that starts or stops does not tell its mode.
		r.hasPeers = hasPeers(answer) || !known && hasEpoch
	}
	if known {
		r.toldZxid, r.silences, r.isBehind = true, 0, isBehind(answer, copied)
	} else if !isNotServing(answer) {
		r.silences++
	}
	if uint32(zxid) != 0 { // An epoch begins without a transaction.
		r.zxid = max(r.zxid, zxid)
	}
}

// isBehind reports whether an answer to srvr is from a standalone server that has not applied a transaction.
func isBehind(answer string, zxid int64) bool {
	reported, known := zxidIn(answer)
	return known && reported < zxid && strings.Contains(answer, "\nMode: standalone")
}

func isNotServing(answer string) bool { return strings.Contains(answer, "not currently serving") }

func (f *Follower) lastReport() serverReport {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reported
}

// askSingle sends srvr to a single server, and notes the answer. okapi reads a transaction before the server has synced
// and applied it, so a server that is behind gets a moment.
func (f *Follower) askSingle(ctx context.Context, where *folders) (answer string, err error) {
	highest, copied := f.lastReport().zxid, f.copiedZxid() // Another call may get a later answer meanwhile.
	answer, err = f.ask(ctx, where.clients)
	for _, pause := range []time.Duration{fileInterval, catchUpMax} {
		if !isBehind(answer, copied) {
			break
		}
		if !wait.Sleep(ctx, pause) {
			return "", ctx.Err()
		}
		answer, err = f.ask(ctx, where.clients)
	}
	isZooKeeper := err == nil && !zkclient.IsOkapi(answer) // okapi may have the port now.
	if isZooKeeper {
		f.notePeers(ctx, answer)
	}
	hasEpoch := where.hasEpoch()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reported.askedAt = time.Now(); isZooKeeper {
		f.reported.note(answer, copied, hasEpoch)
		if isBehind(answer, highest) {
			f.reported.wentBackFrom = highest
		}
		f.status.NotServing = isNotServing(answer)
	}
	return answer, err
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
	reported := f.lastReport().zxid
	_ = wait.Until(ctx, func() bool { // The status shows what is missing.
		copied := f.copiedZxid()
		return copied == 0 || copied >= reported
	})
	return answer, err
}

// compareWithServer returns an error if the files and the server stay apart. Call it at the end of the log.
func (f *Follower) compareWithServer(ctx context.Context, where *folders, logged int64) error {
	if f.hasReplaced() {
		return nil
	}
	if r := f.lastReport(); r.isDue() || r.lacksCopy() {
		_, _ = f.askSingle(ctx, where) // It may have stopped.
	}
	apart := f.compareReport(where, logged)
	return cmp.Or(f.storeUnlogged(ctx, logged), apart)
}

// watchServer compares the files with the server while okapi cannot copy them.
func (f *Follower) watchServer(ctx context.Context, where *folders) {
	if !f.lastReport().reached || time.Since(f.watchedAt) <= reachInterval {
		return
	}
	f.watchedAt = time.Now()
	if where.checkPermissions() != nil {
		_, _ = f.askSingle(ctx, where)
		_ = f.storeUnlogged(ctx, unknownZxid) // The next call tries again.
		return
	}
	_ = f.compareWithServer(ctx, where, max(f.copiedZxid(), zkfile.LastZxid(where.Files))) // The status has the first problem.
}

// checkPermissions returns an error if okapi may not read the newest log. Its last zxid is unknown then.
func (w *folders) checkPermissions() error {
	if err := zkfile.CheckReadable(cmp.Or(w.LogDir, w.DataDir)); errors.Is(err, os.ErrPermission) {
		return err
	}
	return nil
}

// compareReport compares what the server has reported with the last zxid in the files.
func (f *Follower) compareReport(where *folders, logged int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := &f.reported
	// The server may not have applied its last transactions yet.
	r.reached = r.reached || r.answered && (!r.toldZxid || r.hasPeers || r.zxid > logged-follow.PendingMax)
	if f.status.Unreached = where.clients; r.reached {
		f.status.Unreached = ""
	}
	if r.lacksCopy() {
		return errServerBehind
	}
	if r.awaited <= logged {
		r.awaited, r.awaitedAt = r.zxid, time.Now()
	}
	if time.Since(r.awaitedAt) > fileDelayMax {
		r.missed = r.zxid
		return errOtherFolder
	}
	return nil
}

// checkComplete returns an error unless the copy has all transactions of a stopped server. It reads the files again,
// and does not rely on the Tail.
func (f *Follower) checkComplete(where *folders) error {
	copied := f.copiedZxid()
	if err := zkfile.CheckLogsAfter(where.Files, copied); err != nil {
		return fmt.Errorf("okapi cannot tell whether it has all transactions: %w", err)
	}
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
	return isNotServing(answer) || strings.Contains(answer, "\nMode: ") && !strings.Contains(answer, "\nMode: standalone")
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
	case !errors.Is(err, syscall.ECONNREFUSED): // A server without a name may still run. An ensemble also ends its stream.
		return unknownEnd(err)
	case !r.reached:
		return fmt.Errorf("okapi cannot tell whether the ZooKeeper has stopped, because it has not seen it run at %s: "+
			"start the ZooKeeper again until okapi follow status says equal. "+
			"If its clients connect elsewhere, name that address when you start okapi, such as %s,localhost:2182", w.clients, w.DataDir)
	case f.hadPeers():
		return errLeftEnsemble
	}
	if err := w.checkPermissions(); err != nil {
		return cmp.Or(f.storeUnlogged(ctx, unknownZxid), fmt.Errorf("okapi cannot tell whether it has all transactions: %w", err))
	}
	logged := zkfile.LastZxid(w.Files)
	f.mu.Lock()
	if r.zxid > logged {
		f.reported.missed = f.reported.zxid
	}
	f.mu.Unlock()
	if err := cmp.Or(f.storeUnlogged(ctx, logged), f.checkLogged(logged)); err != nil {
		return err
	}
	if !zkfile.HasLog(w.Files) {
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
	if !known || strings.Contains(answer, "\nMode: observer") || zkclient.IsOkapi(answer) || zxid>>32 >= own>>32 && hasPeers(answer) {
		return "", 0
	}
	return w.clients, zxid
}
