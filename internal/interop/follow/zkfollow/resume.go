package zkfollow

import (
	"context"
	"errors"
	"strings"

	"github.com/okapi-kv/okapi/internal/interop/follow"
)

var errLeftEnsemble = errors.New("this server was one of an ensemble, and the others may have writes that it lacks. " +
	"Stop them, and copy what you need from there. Then run okapi follow resume zookeeper while this one runs, which gives up the rest")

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

// Resume clears one verdict: see Records.Resume. A former ensemble comes before other writes that the copy may lack.
func (f *Follower) Resume(ctx context.Context) (cleared []string, err error) {
	f.storing.Lock()
	defer f.storing.Unlock()
	record, copied := f.o.Records.Load(), f.copiedZxid()
	giveUp := (*follow.Record).GiveUpUnseenWrites
	if last := f.lastReport(); !last.hasPeers && f.readsFormerPeer() {
		giveUp = (*follow.Record).GiveUpPeers
		if !last.answered { // It may return to its ensemble.
			giveUp = func(*follow.Record) {}
		}
	}
	if cleared, err = f.o.Records.Resume(ctx, giveUp); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if record.MayLackUpTo() != 0 || record.Rejected != "" && (f.reported.zxid > copied || f.reported.wentBackFrom != 0) {
		f.reported = serverReport{} // The server must answer again before a cutover.
	}
	return cleared, nil
}
