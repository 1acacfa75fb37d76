package zkadmin

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Tree makes and restores snapshots of all znodes of the cluster.
type Tree interface {
	// Save makes a snapshot in ZooKeeper's format. It has everything that was acknowledged before.
	Save(ctx context.Context) (*Snapshot, error)
	// Restore makes the znodes equal to those in such a snapshot, or changes nothing. The text of the error tells the
	// user why.
	Restore(ctx context.Context, caller command.Caller, from io.Reader) (*Restored, error)
}

// Snapshot is the file of a snapshot.
type Snapshot struct {
	io.ReadCloser
	Size, Zxid int64
}

// Restored is the result of a restore.
type Restored struct {
	// Zxid is the cluster's zxid after the restore.
	Zxid int64
	// Created, Changed, Removed and Left count znodes; those in Left could not be changed. Examples has reasons for
	// some of them.
	Created, Changed, Removed, Left int
	Examples                        []string
	// Undo is a command that reverts the restore, as long as the history is kept.
	Undo string
}

// snapshot sends a snapshot, or only its size.
func (q *request) snapshot() {
	if q.isOff(q.server.NoSnapshots) || !q.allowedByAll(mayCopy) || !q.mayStart(&q.server.snapshots) {
		return
	}
	file, err := q.server.Tree.Save(q.r.Context())
	if err != nil {
		q.refuse(http.StatusInternalServerError, err.Error())
		return
	}
	defer file.Close()
	head := q.w.Header()
	// In lower case, as ZooKeeper writes them.
	head["last_zxid"] = []string{"0x" + strconv.FormatUint(uint64(file.Zxid), 16)}
	head["snapshot_size"] = []string{strconv.FormatInt(file.Size, 10)}
	if values := q.r.URL.Query(); values.Has("streaming") && !strings.EqualFold(values.Get("streaming"), "true") {
		return
	}
	head.Set("Content-Type", "application/octet-stream")
	head.Set("Content-Length", strconv.FormatInt(file.Size, 10))
	q.sent = true
	if q.r.Method != http.MethodHead {
		// The client knows the length, so it notices if a part is missing.
		_, _ = io.Copy(timedWriter{q.server, q.w}, file)
	}
}

// restore replaces all znodes with those of the snapshot in the request.
func (q *request) restore() {
	if q.isOff(q.server.NoRestores) || !q.allowedByAll(mayReplace) || !q.mayStart(&q.server.restores) {
		return
	}
	done, err := q.server.Tree.Restore(q.r.Context(), q.caller, timedBody{q})
	if err != nil {
		q.server.restores.reset() // A damaged file must not make the user wait for minutes.
		q.refuse(http.StatusInternalServerError, err.Error())
		return
	}
	q.add(
		field{"last_zxid", done.Zxid}, field{"created", done.Created}, field{"changed", done.Changed}, field{"removed", done.Removed}, field{"left", done.Left},
		field{"left_examples", done.Examples}, field{"undo", done.Undo},
	)
}

// timedBody is the body of a request. Each piece may take one IdleTimeout.
type timedBody struct{ q *request }

// Read implements io.Reader.
func (b timedBody) Read(into []byte) (int, error) {
	// An error means that this reader has no deadlines.
	_ = http.NewResponseController(b.q.w).SetReadDeadline(time.Now().Add(b.q.server.IdleTimeout))
	return b.q.r.Body.Read(into)
}

// refuse ends a command with a status and an error.
func (q *request) refuse(status int, why string) { q.answer.status, q.answer.err = status, why }

// isOff refuses a command that is turned off, and reports whether it is.
func (q *request) isOff(off bool) bool {
	if off = off || q.server.Tree == nil; off {
		q.refuse(http.StatusServiceUnavailable, "this command is turned off: see admin.snapshot.enabled and admin.restore.enabled")
	}
	return off
}

// mayStart reports whether a command may run now. If it runs too often, it is refused.
func (q *request) mayStart(turns *rateLimit) bool {
	now := turns.allow(time.Now())
	if !now {
		q.refuse(http.StatusTooManyRequests, "too soon after the last one: see admin.rateLimiterIntervalInMS")
	}
	return now
}

// allowedByAll reports whether the access lists of all znodes allow the command. ZooKeeper checks only the root, so an
// open root there shows everything to every caller.
func (q *request) allowedByAll(allowed func(v state.View, caller *command.Caller, path string, list []command.ACL) bool) bool {
	refused := ""
	q.server.Member.Read(func(v state.View) {
		var last *command.ACL // neighbours usually share a list
		v.Znodes(func(path string, z *state.Znode) {
			if refused != "" || len(z.ACL) == 0 || &z.ACL[0] == last {
				return
			}
			if !allowed(v, &q.caller, path, z.ACL) {
				refused = path
			}
			if !ofSystem(path) { // their rules differ
				last = &z.ACL[0]
			}
		})
	})
	if refused != "" {
		q.refuse(http.StatusForbidden,
			"Not authorized: the ACL of "+telemetry.Line(refused)+" forbids it, and this command is about all znodes; a superuser may")
	}
	return refused == ""
}

// mayCopy reports whether a caller may read a znode with its access list. If the list has hashes of passwords, the
// caller must also be allowed to change it.
func mayCopy(v state.View, caller *command.Caller, _ string, list []command.ACL) bool {
	hashes := slices.ContainsFunc(list, func(a command.ACL) bool { return a.Scheme == "digest" })
	return v.Allows(caller, list, command.PermRead) && (!hashes || v.Allows(caller, list, command.PermAdmin))
}

// mayReplace reports whether a caller may do everything with a znode. Nodes of the cluster itself are allowed, because
// a restore does not change them.
func mayReplace(v state.View, caller *command.Caller, path string, list []command.ACL) bool {
	return ofSystem(path) || v.AllowsAll(caller, list)
}

func ofSystem(path string) bool {
	return path == "/zookeeper" || strings.HasPrefix(path, "/zookeeper/")
}

// lastSnapshot shows the zxid and the time of the newest snapshot.
func (q *request) lastSnapshot() {
	zxid, written := q.server.Member.LastSnapshot()
	if written.IsZero() {
		q.add(field{"zxid", "ffffffffffffffff"}, field{"timestamp", -1})
		return
	}
	q.add(field{"zxid", strconv.FormatUint(uint64(zxid), 16)}, field{"timestamp", written.Unix()})
}

// rateLimit allows one call in each interval (org.apache.zookeeper.server.util.RateLimiter).
type rateLimit struct {
	every time.Duration

	mu   sync.Mutex
	last time.Time
}

// allow reports whether a call may run now.
func (t *rateLimit) allow(now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.last.IsZero() && now.Sub(t.last) <= t.every {
		return false
	}
	t.last = now
	return true
}

// reset allows the next call at once.
func (t *rateLimit) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = time.Time{}
}
