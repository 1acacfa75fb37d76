package consul

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// blockingQuery is a read that can wait until its index is above that of the request.
type blockingQuery struct {
	// needsLeader says that only a stale request is answered without a quorum.
	needsLeader bool
	// newest returns the highest index of a state.
	newest func(state.View) uint64
	// watch calls wake when the result may have changed.
	watch func(wake func()) (stop func())
	read  reader
}

// reader reads one state. known is the index of the client's last result, or 0. result returns nil if it is missing.
type reader func(known uint64) (result func() any, index uint64, _ error)

const (
	waitDefault = 5 * time.Minute
	waitMax     = 10 * time.Minute
	// jitterPart spreads clients that have begun together: a wait is up to this part longer.
	jitterPart = 16
)

// await answers a query with the headers of an index.
func (c *call) await(ctx context.Context, q blockingQuery) (any, error) {
	q.needsLeader = c.flag("consistent") || q.needsLeader && !c.flag("stale")
	known, patience, err := c.blockingParameters()
	if err != nil {
		return nil, err
	}
	if q.needsLeader || c.isAhead(q, known) { // A client must not get an older list than it has.
		if err := c.RequireCurrent(ctx); err != nil {
			return nil, err
		}
	} else if !c.flag("stale") {
		c.CatchUp(ctx)
	}
	if c.isAhead(q, known) { // It is from a real Consul or from before a restore.
		known = 0
	}
	build, index, err := c.readAfter(ctx, q, known, patience)
	if err != nil {
		return nil, err
	}
	result := build()
	if c.setIndex(max(index, known, 1)); result == nil {
		return nil, registry.Refuse(http.StatusNotFound, "")
	}
	return result, nil
}

func (c *call) blockingParameters() (known uint64, patience time.Duration, err error) {
	if c.flag("stale") && c.flag("consistent") {
		return 0, 0, registry.Invalid("stale and consistent exclude each other: give one")
	}
	if patience, err = time.ParseDuration(cmp.Or(c.query.Get("wait"), "0")); err != nil {
		return 0, 0, registry.Invalid("wait %.40q: want a duration with a unit, such as 55s", c.query.Get("wait"))
	}
	if c.query.Get("index") == "" {
		return 0, 0, nil
	}
	err = c.number("index", &known)
	patience = min(cmp.Or(max(patience, 0), waitDefault), waitMax)
	return known, patience + rand.N(patience/jitterPart+1), err
}

func (c *call) isAhead(q blockingQuery, known uint64) (is bool) {
	c.Member.Data.Read(func(v state.View) { is = known > max(q.newest(v), 1) })
	return is
}

// readAfter waits for an index above known. It keeps no result while it waits.
func (c *call) readAfter(ctx context.Context, q blockingQuery, known uint64, patience time.Duration) (func() any, uint64, error) {
	if known == 0 {
		return q.read(0)
	}
	if err := registry.AllowWait(c.w, time.Now().Add(patience)); err != nil {
		return nil, 0, err
	}
	changed, timeout := make(chan struct{}, 1), time.After(patience)
	defer q.watch(func() { wait.Signal(changed) })()
	for isLast := false; ; {
		if q.needsLeader && c.Registry.IsCutOff() { // The holder of a lock must learn of this before its session ends.
			return nil, 0, registry.ErrNoQuorum
		}
		result, index, err := q.read(known)
		waitsForCopy := !q.needsLeader && errors.Is(err, admin.ErrIncomplete)
		if isLast || !waitsForCopy && (err != nil || index > known) {
			return result, index, err
		}
		select {
		case <-changed:
		case <-timeout:
			isLast = true
		case <-c.Member.Draining:
			isLast = true
		case <-ctx.Done():
			return nil, 0, ctx.Err()
		}
	}
}

func (c *call) setIndex(index uint64) {
	var age time.Duration
	if c.Registry.IsCutOff() {
		age = c.Member.SinceConfirmed()
	}
	c.w.Header().Set("X-Consul-Index", strconv.FormatUint(index, 10))
	c.w.Header().Set("X-Consul-Knownleader", strconv.FormatBool(age == 0))
	c.w.Header().Set("X-Consul-Lastcontact", strconv.FormatInt(age.Milliseconds(), 10))
}
