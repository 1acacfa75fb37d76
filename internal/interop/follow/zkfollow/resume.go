package zkfollow

import (
	"context"
	"errors"
	"fmt"

	"github.com/okapi-kv/okapi/internal/interop/follow"
)

var errLeftEnsemble = errors.New("this server was one of an ensemble, and the others may have writes that it lacks. " +
	"Stop them, and copy what you need from there. Then run okapi follow resume zookeeper, which gives up the rest")

// hasLeftEnsemble reports whether okapi reads the files of a server that it has followed together with others. Only
// the operator knows whether the ensemble has shrunk to this server, or has gone on without it.
func (f *Follower) hasLeftEnsemble() bool {
	now := f.o.following()
	return now.IsCopy() && ReadsFiles(f.o.servers(now)) && len(f.o.listed()) > 1
}

// AwaitsResume reports whether Resume would clear something that an operator has to decide.
func (f *Follower) AwaitsResume() bool {
	return new(f.o.Records.Load()).AwaitsResume() || f.hasLeftEnsemble() || f.CheckNewestLeader() != nil
}

// Resume clears one verdict: see Records.Resume. A former ensemble comes after a rejection and a mismatch.
func (f *Follower) Resume(ctx context.Context) error {
	f.storing.Lock()
	defer f.storing.Unlock()
	record, copied := f.o.Records.Load(), f.copiedZxid()
	if f.hasLeftEnsemble() && record.Rejected == "" && !record.Mismatch.AwaitsResume() {
		return f.o.Records.Set(ctx, func(r *follow.Record) { r.Ensemble, r.Sender = "", follow.Sender{} })
	}
	if err := f.o.Records.Resume(ctx); err != nil {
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
