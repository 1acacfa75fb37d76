package registry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/recipes/internal/store"
)

const (
	// firstAnswerWait is how long the servers have to answer before the cache file is used.
	firstAnswerWait = time.Second
	// doubtInterval is how often a view looks for doubt that has ended.
	doubtInterval = 10 * time.Second
	// saveIntervalMin is the pause between two writes of the cache file.
	saveIntervalMin = time.Second
	// saveIntervalMax is how often an unchanged list is written, so that its age is known after a crash.
	saveIntervalMax = time.Minute
)

// view keeps the list of one service. One goroutine receives the answers of the servers, one turns them into
// snapshots, and one saves those. So a slow disk does not delay a change.
type view struct {
	service  string
	group    group
	removals removals
	// file is nil if there is no cache.
	file *cacheFile
	log  *slog.Logger

	// These belong to the goroutine of follow.
	decoded map[string]decodedEntry
	doubt   doubt

	mu sync.Mutex
	// current is nil until there is a first list.
	current *snapshot
	// changed is closed and replaced when current or lastErr changes, or the view ends.
	changed chan struct{}
	// lastErr is why the servers do not answer.
	lastErr error
	// ended is why the view has ended, or nil.
	ended error
}

// snapshot is a list that does not change.
type snapshot struct {
	instances []Instance
	// marks name the registrations of the instances in the removals, by ID.
	marks  map[string]string
	source Source
	// staleSince is zero if source is FromServers.
	staleSince time.Time
	// err is why the source is not FromServers, if that is known.
	err error
}

func (s *snapshot) list() List {
	list := List{Instances: slices.Clone(s.instances), Source: s.source, Err: s.err}
	if s.source != FromServers {
		list.Age = max(time.Since(s.staleSince), 0)
	}
	return list
}

type decodedEntry struct {
	member   recipes.Member
	instance Instance
	mark     string
	valid    bool
}

// answer is one result of a group's Watch.
type answer struct {
	members []recipes.Member
	err     error
}

// run keeps the list until ctx ends or the client is closed.
func (v *view) run(ctx context.Context) {
	var wg sync.WaitGroup
	answers := make(chan answer) // Watch collects changes while follow is busy.
	wg.Go(func() {
		defer close(answers)
		for members, err := range v.group.Watch(ctx) {
			answers <- answer{members, err}
		}
	})
	stop := make(chan struct{})
	if v.file != nil {
		wg.Go(func() { v.keepFile(stop) })
	}
	v.follow(ctx, answers)
	v.end(v.whyEnded(ctx))
	close(stop)
	wg.Wait()
}

// follow publishes snapshots until answers is closed.
func (v *view) follow(ctx context.Context, answers <-chan answer) {
	firstAnswer, tick := time.After(firstAnswerWait), time.Tick(doubtInterval)
	cached := v.load()
	if cached != nil && time.Since(cached.staleSince) < doubtTime {
		// The first answer is compared with a recent file. The addresses in an old one may have other owners by now.
		v.doubt.restore(cached, time.Now())
	}
	for {
		select {
		case a, ok := <-answers:
			switch {
			case !ok:
				return
			case a.err == nil:
				v.accept(ctx, a.members)
			case ctx.Err() == nil:
				if isRefusal(a.err) {
					v.fallBack(cached, a.err)
				}
				v.loseContact(a.err)
			}
		case <-firstAnswer:
			v.fallBack(cached, v.lastErr) // Only this goroutine writes lastErr.
			cached = nil
		case <-tick:
			v.expireDoubt(ctx)
		}
	}
}

// load returns the list in the cache file, or nil.
func (v *view) load() *snapshot {
	if v.file == nil {
		return nil
	}
	cached, err := v.file.load()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		v.log.Warn("ignoring the cache file", "file", v.file.path, "error", err)
	}
	return cached
}

// fallBack publishes the list of the cache file, which may be nil, unless there is a list already.
func (v *view) fallBack(cached *snapshot, err error) {
	if s, _ := v.peek(); s != nil || cached == nil {
		return
	}
	v.log.Warn("the servers send no list; using the one in the cache file", "age", time.Since(cached.staleSince))
	v.doubt.restore(cached, time.Now())
	cached.err = err
	v.publish(cached)
}

// decode returns the instances of the valid entries, and their marks. It decodes only those that have changed.
func (v *view) decode(members []recipes.Member) ([]Instance, map[string]string) {
	decoded := make(map[string]decodedEntry, len(members))
	instances := make([]Instance, 0, len(members))
	marks := make(map[string]string, len(members))
	for _, m := range members {
		d, ok := v.decoded[m.ID]
		// Servers that have lost their data use the same revisions again, so the value is compared too.
		if !ok || d.member.Revision != m.Revision || !bytes.Equal(d.member.Value, m.Value) {
			in, err := decodeEntry(m.ID, m.Value)
			if err != nil {
				v.log.Warn("ignoring an entry", "id", m.ID, "error", err)
			}
			d = decodedEntry{member: m, instance: in, mark: markOf(v.service, m.ID, registeredMS(m.Value)), valid: err == nil}
		}
		decoded[m.ID] = d
		if d.valid {
			instances, marks[m.ID] = append(instances, d.instance), d.mark
		}
	}
	v.decoded = decoded
	return instances, marks
}

func (v *view) accept(ctx context.Context, members []recipes.Member) {
	last, _ := v.peek()
	if last != nil && last.source != FromServers {
		v.log.Info("the list is current again", "age", time.Since(last.staleSince))
	}
	listed, marks := v.decode(members)
	v.doubt.update(listed, marks, time.Now())
	instances := v.withDoubtful(ctx)
	isDoubtful := func(in Instance) bool { return in.Status == Doubtful }
	if len(instances) > len(listed) && (last == nil || !slices.ContainsFunc(last.instances, isDoubtful)) {
		v.log.Warn("most instances have vanished; keeping them as doubtful", "listed", len(listed), "doubtful", len(instances)-len(listed))
	}
	v.publish(&snapshot{instances: instances, marks: v.doubt.marks, source: FromServers})
}

// withDoubtful returns the listed and the doubtful instances. It reads the removals first, so that a removed instance
// is not doubtful even for a moment. If the servers do not answer, the next call reads again.
func (v *view) withDoubtful(ctx context.Context) []Instance {
	now := time.Now()
	v.doubt.expire(now)
	reading, cancel := context.WithTimeout(ctx, removalsWait)
	defer cancel()
	marks := v.doubt.unchecked(now)
	removed, err := v.removals.runReads(reading, marks)
	if err != nil && ctx.Err() == nil {
		v.log.Warn("cannot read the removals; a removed instance may stay as doubtful", "error", err)
	}
	if err == nil || isRefusal(err) {
		v.doubt.setChecked(marks)
	}
	v.doubt.forget(removed)
	return v.doubt.list(now)
}

// loseContact notes why the servers send no list. A list that the view has stays in use.
func (v *view) loseContact(err error) {
	if isRefusal(err) {
		v.log.Warn("the servers refuse to send the list", "error", err)
	} else {
		v.log.Warn("the servers send no list", "error", err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.lastErr = err
	if v.current != nil {
		stale := *v.current
		if stale.err = err; stale.source == FromServers {
			stale.source, stale.staleSince = FromMemory, time.Now()
		}
		v.current = &stale
	}
	v.wakeLocked()
}

// isRefusal reports whether waiting does not help against an error, such as that of a wrong password.
func isRefusal(err error) bool {
	return err != nil && !errors.Is(err, store.ErrNoContact) && !errors.Is(err, context.DeadlineExceeded)
}

// expireDoubt drops the instances whose doubt has ended. A list that is not current stays as it is.
func (v *view) expireDoubt(ctx context.Context) {
	last, _ := v.peek()
	if last == nil || last.source != FromServers || len(v.doubt.missing) == 0 {
		return
	}
	if instances := v.withDoubtful(ctx); len(instances) != len(last.instances) {
		v.publish(&snapshot{instances: instances, marks: v.doubt.marks, source: FromServers})
	}
}

func (v *view) publish(s *snapshot) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.current = s
	v.wakeLocked()
}

// whyEnded keeps the error of a watch that ended before its first list, for example because the folder is invalid.
func (v *view) whyEnded(ctx context.Context) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if ctx.Err() == nil && v.current == nil && v.lastErr != nil {
		return fmt.Errorf("%w: %w", recipes.ErrClosed, v.lastErr)
	}
	return recipes.ErrClosed
}

func (v *view) end(err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.ended = err
	v.wakeLocked()
}

func (v *view) wakeLocked() {
	close(v.changed)
	v.changed = make(chan struct{})
}

// peek returns the snapshot, which may be nil, and a channel that is closed at the next change.
func (v *view) peek() (*snapshot, <-chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.current, v.changed
}

// latest returns the snapshot. It waits for the first one, unless the servers refuse the client.
func (v *view) latest(ctx context.Context) (*snapshot, error) { return v.await(ctx, nil, isRefusal) }

// next waits for a snapshot other than last, whatever the servers answer.
func (v *view) next(ctx context.Context, last *snapshot) (*snapshot, error) {
	return v.await(ctx, last, func(error) bool { return false })
}

func (v *view) await(ctx context.Context, last *snapshot, endsWait func(error) bool) (*snapshot, error) {
	for {
		v.mu.Lock()
		s, changed, ended, lastErr := v.current, v.changed, v.ended, v.lastErr
		v.mu.Unlock()
		switch {
		case ended != nil:
			return nil, ended
		case ctx.Err() != nil && s == nil && lastErr != nil:
			return nil, fmt.Errorf("%w: %w", ctx.Err(), lastErr)
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case s != last:
			return s, nil
		case endsWait(lastErr):
			return nil, lastErr
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// keepFile saves the snapshots until stop is closed, and then the last one. It saves a stale list only once, because
// another process may have a newer one.
func (v *view) keepFile(stop <-chan struct{}) {
	v.file.removeLeftovers()
	var savedStale time.Time
	failing := false
	for stopped := false; ; {
		s, changed := v.peek()
		if s != nil && (s.source == FromServers || s.source == FromMemory && !s.staleSince.Equal(savedStale)) {
			err := v.file.save(s, time.Now().Add(-s.list().Age))
			if err == nil {
				savedStale = s.staleSince
			} else if !failing {
				v.log.Warn("cannot write the cache file", "file", v.file.path, "error", err)
			}
			failing = err != nil
		}
		if stopped {
			return
		}
		pause := time.After(saveIntervalMin)
		select {
		case <-changed:
		case <-time.After(saveIntervalMax):
		case <-stop:
		}
		if s == nil {
			pause = time.After(0)
		}
		select {
		case <-pause:
		case <-stop:
			stopped = true
		}
	}
}
