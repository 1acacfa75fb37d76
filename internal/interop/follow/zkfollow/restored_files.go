package zkfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
)

// errCopyMoved ends a connection that began before this member had applied all that a former leader has copied.
var errCopyMoved = errors.New("the copy has changed while okapi compared it with the logs")

// checkLogs reads the transactions up to the last one that this cluster has. It returns errOtherHistory if they are
// not those that the cluster has applied, because the server was started with older files.
func (f *Follower) checkLogs(s *fileSource, last int64) error {
	if !f.o.following().IsCopy() { // The tree is okapi's own, and says nothing about the logs.
		return nil
	}
	err := f.checkLastLog(s, last)
	f.o.Member.Read(func(v state.View) {
		if v.Zxid() != last {
			err = errCopyMoved
		}
	})
	return err
}

// checkNewestWrite looks up the copy's newest create or setData in the logs, and its last stored change. A server that
// has lost one has skipped its zxid, or has used that again at another time.
func (f *Follower) checkNewestWrite(where *folders) error {
	if !f.o.following().IsCopy() {
		return nil
	}
	var newest follow.TransactionID
	f.o.Member.Read(func(v state.View) {
		v.Znodes(func(path string, z *state.Znode) {
			if z.Mzxid > newest.Zxid && !isSystem(path) {
				newest = follow.TransactionID{Zxid: z.Mzxid, UnixMS: z.Mtime}
			}
		})
	})
	lacks := func(x follow.TransactionID) bool { return x.Zxid != 0 && zkfile.Lacks(where.Files, x.Zxid, x.UnixMS) }
	if last := f.o.Records.Load().LastChange; lacks(newest) || last.Zxid > newest.Zxid && lacks(last) {
		return errOtherHistory
	}
	return nil
}

// noteChange remembers a transaction for storeLastChange. It ignores a refused request, which may repeat a zxid.
func (w *writer) noteChange(c *command.Replay) {
	if len(c.Changes) > 0 {
		w.history.unstored = follow.TransactionID{Zxid: c.Zxid, UnixMS: c.Time}
	}
}

// storeLastChange updates Record.LastChange for checkNewestWrite, at most once in filePingInterval.
func (w *writer) storeLastChange(ctx context.Context) error {
	h := &w.history
	if h.unstored.Zxid == 0 || !ReadsFiles(w.servers) || time.Since(h.storedAt) < filePingInterval {
		return nil
	}
	if err := w.proposer.Settle(ctx); err != nil {
		return err
	}
	last := h.unstored
	h.unstored, h.storedAt = follow.TransactionID{}, time.Now()
	return w.f.o.Records.Set(ctx, func(r *follow.Record) { r.LastChange = last })
}

// checkLastLog compares the log that has the last transaction of the copy.
func (f *Follower) checkLastLog(s *fileSource, last int64) error {
	c := logComparison{lacking: map[string]bool{}, trustsDigests: !f.o.Records.Load().DigestDiffered}
	for c.zxid != last {
		transaction, err := s.tail.Next()
		switch {
		case err != nil && !errors.Is(err, zkfile.ErrPurged):
			return err
		case transaction == nil && max(s.tail.Zxid(), s.tail.Stored()) < last:
			return errOtherHistory
		case transaction == nil || err != nil || s.tail.Zxid() > last:
			if s.tail.Stored() != last { // Otherwise the server has got that zxid in a snapshot.
				err = cmp.Or(c.judgeMissing(last, transaction), err)
			}
			if err == nil {
				s.unread = transaction
			}
			return err
		}
		x, err := zkfile.DecodeTransaction(transaction)
		if err != nil {
			return fmt.Errorf("%w: %w", errUnreadable, err)
		}
		f.o.Member.Read(func(v state.View) { c.add(v, x) })
	}
	if c.differs || len(c.lacking) > 0 {
		return errOtherHistory
	}
	return nil
}

// logComparison compares a complete copy with the logged transactions that it should have.
type logComparison struct {
	trustsDigests bool
	// zxid is that of the last transaction.
	zxid int64
	// differs says that a transaction was not applied here.
	differs bool
	// lacking has the persistent znodes that the log has created and not deleted yet, and that the copy does not have.
	lacking map[string]bool
}

// judgeMissing handles logs that go past the last zxid of the copy, and lack it. That is no restore if they begin after
// it, or if it is the start of an epoch. The digest of the next transaction must then show that the history is the
// same. A snapshot shows less, so it is only the second choice.
func (c *logComparison) judgeMissing(last int64, next []byte) error {
	if c.differs || c.zxid != 0 && uint32(last) != 0 {
		return errOtherHistory
	}
	if x, err := zkfile.DecodeTransaction(next); err == nil && x.HasDigest && c.trustsDigests && state.FollowsZxid(last, x.Zxid) {
		return nil
	}
	return zkfile.ErrPurged
}

// add compares the next transaction.
func (c *logComparison) add(v state.View, x *command.Replay) {
	if x.Zxid > c.zxid+1 { // The log may lack deletes.
		clear(c.lacking)
	}
	c.zxid = x.Zxid
	now := v.Following()
	if now.DiffersSince != 0 { // It is known that the copy is wrong.
		return
	}
	c.differs = c.differs || c.trustsDigests && x.Zxid == v.Zxid() && x.HasDigest && x.Digest != now.Checksum()
	for i := range x.Changes {
		if one := &x.Changes[i]; !isSystem(one.Path) {
			c.addChange(v, x, one)
		}
	}
}

func (c *logComparison) addChange(v state.View, x *command.Replay, one *command.Change) {
	switch one.Kind {
	case command.ChangeDelete:
		delete(c.lacking, one.Path)
		z, is := v.ZnodeAt(one.Path)
		c.differs = c.differs || is && z.Czxid < x.Zxid
	case command.ChangeCreate, command.ChangeData:
		z, is := v.ZnodeAt(one.Path)
		c.differs = c.differs || is && (z.Mzxid < x.Zxid || z.Mzxid == x.Zxid && z.Mtime != x.Time)
		if one.Kind == command.ChangeCreate && one.Owner == 0 && z.Czxid != x.Zxid {
			c.lacking[one.Path] = true
		}
	}
}
