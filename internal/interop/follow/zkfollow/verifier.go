package zkfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// verifier proves that the copy equals the ZooKeeper, for one connection to its leader. See ADR 0050.
//
// # Idea
//
// A catch-up from the leader's log can hide a gap or a restore. An unbroken connection cannot. So one snapshot proves
// the copy for the rest of a connection: the one that it began with, or one that a comparison has fetched.
//
// # Invariants
//
//   - okapi cuts over from a running ensemble only on a verified connection.
//   - A difference is stored as a follow.Mismatch, which outlasts the connection. A proof does not.
//
// # Why not simpler
//
// A large tree can take longer than a request may. So the comparison belongs to the connection, and requests only wait
// for it.
type verifier struct {
	f *Follower
	// server and epoch are those of the leader.
	server string
	epoch  int64
	// provenAt is the zxid of the last proof, or 0.
	provenAt atomic.Int64
	// requests has no buffer: callers block while a comparison runs. Each one sends the channel for its result.
	requests chan chan<- error
	// ended is closed with the connection.
	ended chan struct{}
}

var errUnverified = errors.New("okapi has not compared all znodes since it last connected to the ZooKeeper")

func newVerifier(f *Follower, server string, epoch int64) *verifier {
	return &verifier{f: f, server: server, epoch: epoch, requests: make(chan chan<- error), ended: make(chan struct{})}
}

// run answers requests until the connection ends. After a failure, it spares the ZooKeeper for a while.
func (v *verifier) run(ctx context.Context) {
	var pause follow.SnapshotPause
	var failure error
	for {
		select {
		case <-ctx.Done():
			return
		case result := <-v.requests:
			if v.f.IsUnverified() && pause.Left() == 0 {
				if failure = v.compare(ctx); failure != nil {
					pause.Extend(follow.HopelessInterval)
				}
			}
			result <- failure
		}
	}
}

// compare runs one comparison, and keeps its result. The error says why there is none.
func (v *verifier) compare(ctx context.Context) error {
	c := comparison{f: v.f, epoch: v.epoch}
	zxid, differences, err := c.run(ctx, v.server)
	if ctx.Err() != nil {
		return errors.New("that connection has ended")
	}
	if err != nil {
		return err
	}
	if differences == "" {
		v.f.o.Log.Info("the copy equals a snapshot of the ZooKeeper", "zxid", fmt.Sprintf("%#x", zxid))
		v.prove(zxid)
		return nil
	}
	found := follow.Mismatch{Zxid: zxid, Differences: differences}
	v.f.o.Log.Error("okapi refuses a cutover", "reason", found.Err())
	return v.f.o.Records.Set(ctx, func(r *follow.Record) { r.Mismatch = found })
}

// prove notes that the copy equaled a snapshot at a zxid.
func (v *verifier) prove(zxid int64) { v.provenAt.Store(max(zxid, v.epoch<<32)) }

// request asks for a comparison, and returns why it has no result.
func (v *verifier) request(ctx context.Context) error {
	result := make(chan error, 1)
	for requests := v.requests; ; requests = nil {
		select {
		case requests <- result:
		case err := <-result:
			return err
		case <-v.ended:
			return nil
		case <-ctx.Done():
			return errors.New("the comparison is still running")
		}
	}
}

// verify is checkVerified after a comparison, if the connection needs one.
func (f *Follower) verify(ctx context.Context) error {
	var failure error
	if v := f.verifier.Load(); v != nil {
		failure = v.request(ctx)
	}
	err := f.checkVerified()
	if failure != nil && errors.Is(err, errUnverified) {
		return fmt.Errorf("%w: %w", err, failure)
	}
	return err
}

// IsUnverified reports whether the last connection to an ensemble still needs a comparison.
func (f *Follower) IsUnverified() bool {
	return f.verifier.Load() != nil && errors.Is(f.checkVerified(), errUnverified)
}

// checkVerified returns a stored mismatch, or errUnverified if the last connection has no proof. A later digest that
// differs voids a proof.
func (f *Follower) checkVerified() error {
	mismatch := f.o.Records.Load().Mismatch.Err()
	if v := f.verifier.Load(); v == nil || v.provenAt.Load() < max(1, f.o.following().DiffersSince) {
		return cmp.Or(mismatch, errUnverified)
	}
	return mismatch
}
