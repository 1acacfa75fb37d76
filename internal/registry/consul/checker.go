package consul

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/catalog"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/registry/probe"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// checker keeps the statuses of all checks true, while its member holds checkerKey.
//
// # Idea
//
// It compares each stored status with the facts: the lease of a TTL check, or the result of a probe. A write needs the
// check to be the same. So a new checker needs no handover, and two at a time do no harm.
//
// # Why not simpler
//
// The leader could do this. But if it ran without --listen-consul, dead instances would stay passing.
type checker struct {
	*Server
	// writableSince is the time since which clients could revive their checks.
	writableSince time.Time
	seq           uint64
	byEntry       map[*services.Decoded][]watched
	tasks         map[string]*task // by the key of the check

	running sync.WaitGroup
	// probes and writes have a token for each one under way. Others wait, at most one for each check.
	probes, writes chan struct{}
	hasWarned      atomic.Bool
}

// watched is a check as it was last read.
type watched struct {
	check
	who admin.Registrant
	key string
}

// task is the work for one check. Its goroutine owns the other fields while isBusy is set.
type task struct {
	isBusy atomic.Bool
	due    time.Time
	// fullAt is the last time at which the entry had no space for a report that revives the check.
	fullAt time.Time
	// streak counts the probes in a row that differ from the stored status.
	streak int
	// isUntried says that the last probe has failed by the member's own fault.
	isUntried bool
}

const (
	checkerKey  = "consul.checker"
	checkerTTL  = 5 * time.Second
	checkerTick = 500 * time.Millisecond
	probesMax   = 256
	writesMax   = 64
	// removeAfterMin is Consul's limit. It is also how long clients have to report after a quorum is back.
	removeAfterMin = time.Minute
	// removeAfterDefault is how long Consul keeps the services of a dead agent.
	removeAfterDefault = 72 * time.Hour
	// sweepInterval is how often unused keys are deleted, and their least age: a key is written before its entry.
	sweepInterval = 5 * time.Minute
)

// runChecks runs a checker whenever there are checks and no other member does, until ctx ends.
func (s *Server) runChecks(ctx context.Context) {
	for hasWarned := false; wait.Sleep(ctx, checkerTick); {
		if !wait.IsClosed(s.Serving) || s.ownKey(checkerKey).Owner != 0 || s.requireWritable(itself()) != nil || !s.hasChecks() {
			continue
		}
		keep, err := s.elect(ctx)
		if err != nil && !hasWarned {
			s.Log.Warn("cannot start the checks of Consul clients: their statuses stay as they are", "error", err)
		}
		if hasWarned = err != nil; keep != nil {
			s.Log.Info("this member runs the checks of Consul clients")
			(&checker{Server: s, probes: make(chan struct{}, probesMax), writes: make(chan struct{}, writesMax)}).run(ctx, keep)
		}
	}
}

// hasChecks also counts the keys of refused registrations, which need a sweep.
func (s *Server) hasChecks() (has bool) {
	s.Member.Data.Read(func(v state.View) {
		state.Browse(v, new(itself())).Items(state.Scope{Below: checkPrefix}, func(*state.Item) bool { has = true; return false })
	})
	return has || HasCheckedInstances(s.Member.Catalog)
}

// HasCheckedInstances reports whether the status of an instance depends on a check.
func HasCheckedInstances(c *catalog.Catalog) bool {
	entries, _ := c.Find(checkedHandle, new(itself())) // During a copy, there are none.
	return len(entries) > 0
}

// elect returns nil if another member is the checker. keep confirms with a quorum that this one still is. While there
// is no space for checkerKey, each member is.
func (s *Server) elect(ctx context.Context) (keep func() (bool, error), _ error) {
	if s.isFull() {
		return func() (bool, error) { return s.isFull(), s.RequireCurrent(ctx) }, nil
	}
	put := &command.Put{Key: checkerKey, Value: []byte(s.Member.Cluster.Describe().AnsweredBy.String())}
	if isElected, err := s.create(ctx, itself(), put, checkerTTL); !isElected {
		return nil, err
	}
	return func() (bool, error) {
		isKept, err := s.renew(ctx, itself(), put.Lease)
		return isKept && s.ownKey(checkerKey).Owner == put.Lease, err
	}, nil
}

// run works until ctx ends, or this member is not the checker any more.
func (k *checker) run(ctx context.Context, keep func() (bool, error)) {
	defer k.running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	k.running.Go(func() { k.runSweeps(ctx) })
	for k.writableSince = time.Now(); k.requireWritable(itself()) == nil && wait.Sleep(ctx, checkerTick); {
		isKept, err := keep()
		if err == nil && !isKept {
			return
		}
		if err == nil {
			err = k.reload()
		}
		if err != nil || k.isFull() {
			k.writableSince = time.Now()
		}
		if err == nil {
			k.runDue(ctx)
		}
	}
}

// reload decodes the entries that have changed. It fails during a copy.
func (k *checker) reload() error {
	last := k.seq
	if k.Member.Data.Read(func(v state.View) { k.seq = v.Seq() }); k.seq == last {
		return nil
	}
	entries, code := k.Member.Catalog.Find(checkedHandle, new(itself()))
	if code != state.OK {
		k.seq = last
		return registry.ListError(code)
	}
	if len(entries) == len(k.byEntry) && !slices.ContainsFunc(entries, func(e *services.Decoded) bool { return k.byEntry[e] == nil }) {
		return nil
	}
	byEntry, tasks := make(map[*services.Decoded][]watched, len(entries)), make(map[string]*task, len(entries))
	for _, entry := range entries {
		if byEntry[entry] = k.byEntry[entry]; byEntry[entry] == nil {
			byEntry[entry] = k.watchedOf(entry)
		}
		for _, w := range byEntry[entry] {
			if tasks[w.key] = k.tasks[w.key]; tasks[w.key] == nil {
				tasks[w.key] = &task{}
			}
		}
	}
	k.byEntry, k.tasks = byEntry, tasks
	return nil
}

func (k *checker) watchedOf(entry *services.Decoded) []watched {
	all, in := []watched{}, cmp.Or(k.instanceAt(entry), &instance{})
	for _, one := range in.Checks[:min(len(in.Checks), checksMax)] {
		if who := in.as(itself()); one.Type != "" {
			all = append(all, watched{one, who, one.key(who)})
		}
	}
	return all
}

func (k *checker) runDue(ctx context.Context) {
	now := time.Now()
	mayRemove := now.Sub(k.writableSince) >= removeAfterMin
	for _, checks := range k.byEntry {
		for i := range checks {
			w, t := &checks[i], k.tasks[checks[i].key]
			if t.isBusy.Load() || now.Before(t.due) {
				continue
			}
			if w.Type == typeTTL && w.Status == probe.Critical && !k.HasSpaceFor(w.who) {
				t.fullAt = now
			}
			isOverdue := mayRemove && now.Sub(t.fullAt) >= removeAfterMin && k.isOverdue(w)
			if w.Type == typeTTL && !isOverdue && (w.Status == probe.Critical || k.hasKey(w)) {
				continue
			}
			t.isBusy.Store(true)
			k.running.Go(func() {
				defer t.isBusy.Store(false)
				if result := k.examine(ctx, w, t); isOverdue && !t.isUntried && result.Status == probe.Critical {
					k.write(ctx, func() error { return k.remove(ctx, w) })
				} else if result.Status != "" && (result.Status != w.Status || w.Output == "") {
					k.write(ctx, func() error { return k.record(ctx, w, result) })
				}
			})
		}
	}
}

func (k *checker) hasKey(w *watched) bool { return k.ownKey(w.key).Owner != 0 }

// isOverdue reports whether a check has been critical for too long. By default, a client that still reports stays.
func (k *checker) isOverdue(w *watched) bool {
	return w.Status == probe.Critical && time.Since(time.UnixMilli(w.CriticalSinceMS)) >= max(cmp.Or(w.RemoveAfter, removeAfterDefault), removeAfterMin) &&
		(w.RemoveAfter > 0 || w.Type != typeTTL || !k.hasKey(w))
}

// examine returns the result that a due check should have. Its status is empty if that is not known yet.
func (k *checker) examine(ctx context.Context, w *watched, t *task) probe.Result {
	if w.Type == typeTTL {
		return probe.Result{Status: probe.Critical, Output: "TTL expired"}
	}
	stored, _ := k.readKey(w.key)
	if stored.Probe == nil {
		t.due = time.Now().Add(timeoutDefault)
		return probe.Result{Status: probe.Critical, Output: "the key " + w.key + " is missing: register the service again"}
	}
	k.probes <- struct{}{}
	defer func() { <-k.probes }()
	plan := stored.Probe
	t.due = time.Now().Add(plan.Interval - rand.N(max(plan.Interval/jitterPart, checkerTick)))
	ctx, cancel := context.WithTimeout(ctx, plan.Timeout)
	defer cancel()
	result, err := k.options.Reach.Run(ctx, &plan.Probe)
	if err != nil && !t.isUntried {
		k.Log.Warn("cannot run a Consul check: its service is critical, but stays registered", "service", w.who.Service, "error", err)
	}
	needed := plan.Successes
	if t.isUntried = err != nil; result.Status == probe.Critical {
		needed = plan.Failures
	}
	if t.streak++; result.Status != w.Status && t.streak < needed {
		return probe.Result{}
	}
	t.streak = 0
	return result
}

// write makes a change in its turn. After an error, the check is due again later.
func (k *checker) write(ctx context.Context, change func() error) {
	k.writes <- struct{}{}
	defer func() { <-k.writes }()
	if ctx.Err() != nil || k.requireWritable(itself()) != nil { // A probe that was cancelled says nothing.
		return
	}
	err := change()
	if hasFailed := err != nil && !errors.Is(err, errGone); !k.hasWarned.Swap(hasFailed) && hasFailed {
		k.Log.Warn("cannot store the status of a Consul check", "error", err)
	}
}

func (k *checker) record(ctx context.Context, w *watched, result probe.Result) error {
	return k.update(ctx, w.who, func(in *instance) error {
		if now := in.check(w.ID); now != nil && now.Token == w.Token { // A report after the expiry brings a new token.
			now.set(result)
		}
		return nil
	})
}

func (k *checker) remove(ctx context.Context, w *watched) error {
	return k.Registry.Remove(ctx, w.who, func(r *services.Record) bool {
		in := instanceOf(r)
		return in != nil && slices.Contains(in.Checks, w.check)
	})
}

// runSweeps deletes the keys that no check uses.
func (k *checker) runSweeps(ctx context.Context) {
	for wait.Sleep(ctx, sweepInterval) {
		for _, lease := range k.unusedKeys() {
			k.write(ctx, func() error { return k.revoke(ctx, itself(), lease) })
		}
	}
}

// unusedKeys returns their leases. No entry takes up an old token again, so any complete state will do.
func (k *checker) unusedKeys() (leases []int64) {
	k.Member.Data.Read(func(v state.View) {
		if registry.LacksEntries(v) {
			return
		}
		b := state.Browse(v, new(itself()))
		b.Items(state.Scope{Below: checkPrefix}, func(it *state.Item) bool {
			var stored checkKey
			if it.Owner == 0 || v.Time()-it.ChangedMS < sweepInterval.Milliseconds() || json.Unmarshal(it.Data, &stored) != nil {
				return true
			}
			if entry, _ := b.Item(stored.Entry, admin.EntryName(v, stored.Entry).Node()); !bytes.Contains(entry.Data, []byte(stored.Token)) {
				leases = append(leases, it.Owner)
			}
			return true
		})
	})
	return leases
}
