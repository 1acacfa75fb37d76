package zkfollow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkclient"
	"github.com/okapi-kv/okapi/internal/support/parallel"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// The ports between the servers do not show all that an ensemble does. A leader can be deposed without knowing it, the
// AdminServer can replace its data, and a server can restart standalone. The answers to srvr show these.

// serverAnswer is what has come from a server's client address for srvr.
type serverAnswer struct {
	address, text string
	err           error // of the connection
	isOkapi       bool
	// These are zero if another program has that port.
	zxid                int64
	leads, isStandalone bool
}

// askServer sends srvr to a server.
func (f *Follower) askServer(ctx context.Context, s *listedServer) serverAnswer {
	a := serverAnswer{address: s.clientAddress()}
	a.text, a.err = f.ask(ctx, a.address)
	a.isOkapi = zkclient.IsOkapi(a.text)
	zxid, _ := zxidIn(a.text)
	isStandalone := strings.Contains(a.text, "\nMode: standalone")
	isUnrelated := isStandalone && zxid>>32 == 0 && s.clients == "" // The port is only a guess.
	if !isUnrelated && !a.isOkapi {
		a.zxid, a.leads, a.isStandalone = zxid, strings.Contains(a.text, "\nMode: leader"), isStandalone
	}
	return a
}

// zxidIn returns the last zxid in a server's answer to srvr.
func zxidIn(answer string) (zxid int64, known bool) {
	_, after, _ := strings.Cut(answer, "\nZxid: ")
	_, err := fmt.Sscanf(after, "0x%x", &zxid)
	return zxid, err == nil
}

// askAll asks the servers at once. It notes those that run standalone, so that no caller can forget to.
func (f *Follower) askAll(ctx context.Context, servers []listedServer) []serverAnswer {
	ctx, cancel := context.WithTimeout(ctx, follow.AskTimeout)
	defer cancel()
	answers := make([]serverAnswer, len(servers))
	parallel.Run(len(servers), func(i int) {
		answers[i] = f.askServer(ctx, &servers[i])
		isOnlyVoter := !servers[i].isObserver && len(voters(servers)) == 1 // It brings its writes back.
		if answers[i].isStandalone && !isOnlyVoter {
			f.noteStandalone(ctx, &answers[i])
		}
	})
	return answers
}

// noteStandalone stores that a server has left the others, which never get its writes.
func (f *Follower) noteStandalone(ctx context.Context, a *serverAnswer) {
	if f.o.Member == nil || !f.o.following().IsCopy() { // okapi follow check has no member.
		return
	}
	err := f.o.Records.Set(context.WithoutCancel(ctx), func(r *follow.Record) { r.WentBackFrom = max(r.WentBackFrom, a.zxid, 1) })
	if err != nil {
		f.o.Log.Error("a ZooKeeper server runs standalone, and okapi cannot record that: check its writes before a cutover", "server", a.address, "reason", err)
	}
}

// findStandalone returns a server of the ensemble that runs on its own.
func (f *Follower) findStandalone(ctx context.Context) (serverAnswer, bool) {
	for _, a := range f.askAll(ctx, f.o.listed()) {
		if a.isStandalone {
			return a, true
		}
	}
	return serverAnswer{}, false
}

// hasGoneOn reports whether a server serves after the end that this member has seen, or has later transactions. Then a
// firewall has ended the connection, or the server has restarted standalone.
func (f *Follower) hasGoneOn(ctx context.Context, copied int64) bool {
	f.mu.Lock()
	sawEnd, stopping := f.sawEnd, time.Since(f.endedAt) < answerMax
	f.mu.Unlock()
	return sawEnd && slices.ContainsFunc(f.askAll(ctx, f.o.listed()), func(a serverAnswer) bool {
		return a.isStandalone || a.zxid > copied && uint32(a.zxid) != 0 || !stopping && a.leads
	})
}

// followedLeader is the connection to a leader at one moment. live is nil without one.
type followedLeader struct {
	f             *Follower
	live          *liveConnection
	epoch, copied int64
}

func (f *Follower) followedLeader() followedLeader {
	f.mu.Lock()
	live := f.live
	f.mu.Unlock()
	if live == nil || !f.o.following().IsCopy() {
		return followedLeader{}
	}
	l := followedLeader{f: f, live: live, epoch: live.source.Epoch}
	if !f.Status().At.IsZero() { // Until then the writer judges a leader that is behind, and needs its pings.
		l.copied = f.copiedZxid()
	}
	return l
}

// applyLagMax is how long a leader may take to apply a transaction that it has sent to its observers.
const applyLagMax = time.Second

// check returns an error if a later answer to srvr contradicts the connection. It keeps what it has found, so
// that stopping the servers does not allow a cutover. If the leader is behind the copy, it closes the connection.
func (l followedLeader) check(ctx context.Context, s *listedServer, a serverAnswer) error {
	if l.live == nil {
		return nil
	}
	isBehind := func(a serverAnswer) bool { return a.leads && a.zxid < l.copied }
	for asked := time.Now(); isBehind(a) && time.Since(asked) < applyLagMax && wait.Sleep(ctx, applyLagMax/10); {
		a = l.f.askServer(ctx, s)
	}
	switch {
	case a.isStandalone:
		return fmt.Errorf("%s runs as a standalone server, and may have writes of its own", a.address)
	case a.zxid>>32 > l.epoch:
		err := l.f.o.Records.Set(ctx, func(r *follow.Record) { r.NewerEpoch, r.NewerAt = max(r.NewerEpoch, a.zxid>>32), a.address })
		return errors.Join(l.f.CheckNewestLeader(), err)
	case isBehind(a):
		err := fmt.Errorf("its leader is at zxid %#x, before the copy: it may have been restored", a.zxid)
		_ = l.live.source.Close() // The connection is of no use.
		l.f.report(err)
		return err
	}
	return nil
}

// CheckNewestLeader returns an error if a server has reported an epoch that okapi has not followed yet.
func (f *Follower) CheckNewestLeader() error {
	if r := f.o.Records.Load(); r.NewerEpoch > f.epoch.Load() && r.NewerEpoch > f.copiedZxid()>>32 && f.o.following().IsCopy() {
		return fmt.Errorf("%s has a newer leader than the one that okapi follows", r.NewerAt)
	}
	return nil
}
