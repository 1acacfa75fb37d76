package zkfollow

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// A zxid that a standalone server has reported, and that its files did not get, is stored as follow.Unlogged. It
// prevents a cutover. Following goes on, because a slow network file system looks the same.

var (
	// errOtherFolder says that the server writes elsewhere.
	errOtherFolder = errors.New("the ZooKeeper has reported newer transactions than these files have. " +
		"If its directories have moved, restart okapi with the new ones. " +
		"Otherwise also name its dataLogDir, if it has one, and the address where its clients connect. " +
		"If those transactions are lost, or are of another ZooKeeper, okapi follow resume zookeeper gives them up")
	errWroteElsewhere = errors.New("the ZooKeeper has reported zxids that did not match its files, and may have run on another directory. " +
		"If so, copy what you need from there. Then run okapi follow resume zookeeper while the ZooKeeper runs, which gives up the rest")
)

// unknownZxid is the last zxid of files that okapi may not read: they are not known to lack any.
const unknownZxid = math.MaxInt64

// storeUnlogged updates Record.Unlogged and WentBackFrom. logged is the last zxid in the files.
func (f *Follower) storeUnlogged(ctx context.Context, logged int64) error {
	f.storing.Lock()
	defer f.storing.Unlock()
	f.mu.Lock()
	missed, wentBackFrom, logDir := f.reported.missed, f.reported.wentBackFrom, f.logDir
	f.mu.Unlock()
	copied, stored := f.copiedZxid(), f.o.Records.Load().Unlogged
	next := stored
	switch {
	case missed > stored.Zxid || logged < stored.Zxid:
		next.Zxid, next.LogDir = max(missed, stored.Zxid), logDir
	case stored.Zxid == 0 || stored.Reused || copied < stored.Zxid:
	case stored.LogDir == logDir:
		next.Reused = true
	default: // The operator has named the directory that has them.
		next = follow.Unlogged{}
	}
	if next != stored || wentBackFrom != 0 {
		store := func(r *follow.Record) { r.Unlogged, r.WentBackFrom = next, max(r.WentBackFrom, wentBackFrom) }
		if err := f.o.Records.Set(follow.InAnyTerm(ctx), store); err != nil {
			return fmt.Errorf("record what the ZooKeeper has reported: %w", err)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reported.missed == missed && f.reported.wentBackFrom == wentBackFrom {
		f.reported.missed, f.reported.wentBackFrom = 0, 0
	}
	return nil
}

// checkLogged returns an error unless files that end at a zxid have all that the server has reported.
func (f *Follower) checkLogged(logged int64) error {
	r, record := f.lastReport(), f.o.Records.Load()
	switch {
	case r.isBehind:
		return errServerBehind
	case max(r.missed, record.Unlogged.Zxid) > logged:
		return errOtherFolder
	case max(r.missed, r.wentBackFrom, record.MayLackUpTo()) != 0:
		return errWroteElsewhere
	}
	return nil
}
