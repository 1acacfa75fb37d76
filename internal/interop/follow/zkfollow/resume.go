package zkfollow

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/okapi-kv/okapi/internal/interop/follow"
)

var errLeftEnsemble = errors.New("this server was one of an ensemble, and the others may have writes that it lacks. " +
	"Stop them, and copy what you need from there. Then run okapi follow resume zookeeper, which gives up the rest")

// hadPeers reports whether okapi has seen the ZooKeeper with more than one server. ZooKeeper 3.4 lists none.
func (f *Follower) hadPeers() bool {
	r, servers := f.o.Records.Load(), len(f.o.listed())
	return r.HadPeers || servers > 1 || servers == 0 && r.Sender.Address != ""
}

// notePeers stores that the server of the files has answered srvr as a voter. An observer may follow okapi.
func (f *Follower) notePeers(ctx context.Context, answer string) {
	if !f.hasReplaced() && (strings.Contains(answer, "\nMode: leader") || strings.Contains(answer, "\nMode: follower")) {
		_ = f.o.Records.Set(follow.InAnyTerm(ctx), func(r *follow.Record) { r.HadPeers = true }) // The next answer tries again.
	}
}

// HasLeftEnsemble reports whether okapi reads the files of a server that had peers, and runs standalone now. Only the
// operator knows whether the ensemble has shrunk to this server, or has gone on without it.
func (f *Follower) HasLeftEnsemble() bool {
	last := f.lastReport()
	return last.answered && !last.hasPeers && f.readsFormerPeer()
}

func (f *Follower) readsFormerPeer() bool {
	now := f.o.following()
	return now.IsCopy() && ReadsFiles(f.o.servers(now)) && f.hadPeers()
}

// AwaitsResume reports whether Resume would clear something that an operator has to decide.
func (f *Follower) AwaitsResume() bool {
	return new(f.o.Records.Load()).AwaitsResume() || f.HasLeftEnsemble() || f.CheckNewestLeader() != nil
}

// Resume clears one verdict: see Records.Resume.
func (f *Follower) Resume(ctx context.Context) error {
	f.storing.Lock()
	defer f.storing.Unlock()
	record, copied := f.o.Records.Load(), f.copiedZxid()
	resume := f.o.Records.Resume
	if f.readsFormerPeer() {
		resume = f.resumeFormerPeer
	}
	if err := resume(ctx); err != nil {
		return err
	}
	if zxid := record.MayLackUpTo(); zxid > new(f.o.Records.Load()).MayLackUpTo() {
		f.o.Log.Warn("an operator has given up what the ZooKeeper may have written to another directory", "zxid", fmt.Sprintf("%#x", zxid))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if record.MayLackUpTo() != 0 || record.Rejected != "" && (f.reported.zxid > copied || f.reported.wentBackFrom != 0) {
		f.reported = serverReport{} // The server must answer again before a cutover.
	}
	return nil
}

// resumeFormerPeer gives up the writes of the other servers, and no others. It does so only while the status shows
// that the server has left them.
func (f *Follower) resumeFormerPeer(ctx context.Context) error {
	hasLeft := f.HasLeftEnsemble()
	err := f.o.Records.ResumeWith(ctx, func(r *follow.Record) {
		if hasLeft {
			r.Ensemble, r.Sender, r.HadPeers = "", follow.Sender{}, false
		}
	})
	if !f.hadPeers() {
		f.o.Log.Warn("an operator has given up what the other servers of the ZooKeeper may have written")
	}
	return err
}
