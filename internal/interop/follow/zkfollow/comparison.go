package zkfollow

import (
	"context"
	"errors"
	"hash/maphash"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// comparison compares the copy with a snapshot from a second connection to the same leader. It changes nothing, and
// clients go on writing, so both must be brought to one zxid:
//
//  1. The snapshot is fuzzy up to the zxid of the first ping. Wait until the copy has that zxid.
//  2. Take the fingerprint of the copy, wherever it is by then.
//  3. Add transactions to the snapshot until it is there too.
type comparison struct {
	f     *Follower
	epoch int64

	// hasDialed says that the comparison has reached the network, so it may have cost the ZooKeeper something.
	hasDialed bool

	reader   *reader
	snapshot *zkfile.Stream
	// pinged is the zxid of the last ping, or 0.
	pinged int64
}

// copyLagMax is how long a comparison waits for the copy.
const copyLagMax = 15 * time.Second

// run returns the zxid of the comparison, and its result.
func (c *comparison) run(ctx context.Context, server string) (zxid int64, d difference, err error) {
	o := &c.f.o
	var treeBytes int64
	o.Member.Read(func(v state.View) { treeBytes = v.Sizes().Tree })
	if err := errors.Join(c.awaitCopy(ctx), o.Free.Require(treeBytes)); err != nil {
		return 0, d, err
	}
	waiting, err := follow.NewSpool(o.Folder, follow.SpoolBytes, o.Free)
	if err != nil {
		return 0, d, err
	}
	defer waiting.Close()
	c.hasDialed = true
	_, leader, err := findLeader(ctx, o.open, []string{server}, observerID, 0)
	if err != nil {
		return 0, d, err
	}
	c.reader = newReader(leader, waiting, o.Folder)
	var reading sync.WaitGroup
	reading.Go(func() { waiting.End(c.reader.run(ctx)) })
	defer c.reader.dropSnapshot()
	defer reading.Wait()
	defer leader.Close()
	if leader.Epoch != c.epoch {
		return 0, d, errors.New("the ZooKeeper has another leader")
	}
	return c.compare(ctx)
}

func (c *comparison) compare(ctx context.Context) (zxid int64, d difference, err error) {
	var here fingerprint
	seed := maphash.MakeSeed()
	err = follow.InTurn(
		func() error { return c.readUntil(ctx, func() bool { return c.pinged != 0 }) },
		func() error { return c.awaitCopy(ctx) },
		func() error {
			c.f.o.Member.Read(func(v state.View) {
				if zxid, err = c.position(v.Zxid()), follow.CheckTerm(ctx, v); err == nil { // The next leader may be copying.
					here = fingerprintOf(v, seed)
				}
			})
			return err
		},
		func() error { return c.readUntil(ctx, func() bool { return c.position(c.snapshot.Zxid()) >= zxid }) },
	)
	if err != nil {
		return 0, d, err
	}
	there, err := c.snapshot.Machine(anySeed)
	if err != nil {
		return 0, d, err
	}
	return zxid, here.diff(fingerprintOf(there.View(), seed)), nil
}

// position makes zxids comparable. Until the first transaction of an epoch, one state has several.
func (c *comparison) position(zxid int64) int64 { return max(zxid, c.epoch<<32) }

// awaitCopy waits until the first connection has caught up, and the copy has all that the snapshot may have.
func (c *comparison) awaitCopy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, copyLagMax)
	defer cancel()
	if wait.Until(ctx, func() bool { return !c.f.Status().At.IsZero() && c.position(c.f.copiedZxid()) >= c.pinged }) != nil {
		return errors.New("the copy is behind: see okapi follow status")
	}
	return nil
}

// readUntil handles events until reached returns true.
func (c *comparison) readUntil(ctx context.Context, reached func() bool) error {
	for !reached() {
		e, err := c.reader.waiting.Next(ctx)
		if err == nil {
			err = c.handle(&e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) handle(e *follow.SpoolEvent) (err error) {
	switch kind := quorum.PacketType(e.Type); {
	case kind == quorum.TypeSnapshot:
		snapshot, err := c.reader.takeSnapshot()
		if err != nil {
			return err
		}
		if c.snapshot, err = zkfile.NewStream(snapshot, e.Position); err != nil {
			return err
		}
		c.snapshot.FromLeader = true
	case c.snapshot == nil:
		err = errNoSnapshotSent
	case kind == quorum.TypeInform:
		_, err = c.snapshot.Add(e.Data)
	case kind == quorum.TypePing: // It can be queued behind later transactions.
		c.pinged = c.position(max(e.Position, c.snapshot.Zxid()))
	}
	return err
}
