package registry

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/recipes"
)

const (
	checkIntervalDefault = 5 * time.Second
	// startingIntervalMax keeps a long interval from delaying an instance that has become ready.
	startingIntervalMax = time.Second
	// checkFailuresMax is the number of failed checks in a row that make an instance Down.
	checkFailuresMax = 3
	// healthWriteWait is how long a check waits for the servers to store a new status.
	healthWriteWait = 500 * time.Millisecond
	graceDefault    = 3 * time.Second
)

// RegisterOptions are the options of a registration. The zero value has the defaults.
type RegisterOptions struct {
	// Check reports the health of the instance: nil means healthy. It must return when its context ends. See
	// [HTTPCheck] and [TCPCheck].
	//
	// With a check, an instance is Starting until the first success, Down after three failures in a row, and Up again
	// after a success. An [Instance.Status] other than Up overrules the check.
	Check func(context.Context) error
	// CheckInterval is the pause between two checks, and the time limit of each. If it is zero, it is 5 seconds. While
	// the instance is Starting, the pause is at most a second.
	CheckInterval time.Duration
	// Grace is how long Leave keeps the instance as Draining, so that clients stop calling it. If it is zero, it is 3
	// seconds. If it is negative, Leave does not wait. It is at least 250 ms if the removal cannot be recorded.
	Grace time.Duration
}

// Registration keeps one instance in the registry. It is safe for concurrent use.
type Registration struct {
	registry      *Registry
	service, name string
	registered    time.Time
	grace         time.Duration
	log           *slog.Logger
	membership    membership
	stopCheck     context.CancelFunc

	mu sync.Mutex
	// instance is as the caller has given it.
	instance Instance
	// health is the status according to the check.
	health  Status
	leaving bool
}

// Register adds an instance to a service. If opts is nil, the defaults are used.
//
// It returns when the entry is there. While the servers are gone it waits until ctx ends, so start to serve before you
// call it. After that, ctx has no effect: the entry is written again whenever it is lost, until Leave or Close.
func (r *Registry) Register(ctx context.Context, service string, instance Instance, opts *RegisterOptions) (*Registration, error) {
	reg, err := r.register(ctx, service, instance.withDefaults(), *cmp.Or(opts, &RegisterOptions{}))
	if err != nil {
		return nil, fmt.Errorf("registry: register in %q: %w", service, err)
	}
	return reg, nil
}

func (r *Registry) register(ctx context.Context, service string, in Instance, opts RegisterOptions) (*Registration, error) {
	if err := cmp.Or(validateName(service), in.validate()); err != nil {
		return nil, err
	}
	if err := validateName(in.ID); err != nil {
		return nil, fmt.Errorf("ID %q: %w", in.ID, err)
	}
	if opts.CheckInterval < 0 {
		return nil, errors.New("check interval is negative")
	}
	in.Metadata = maps.Clone(in.Metadata)
	reg := &Registration{
		registry: r, service: service, name: service + "/" + in.ID, registered: time.Now(), grace: cmp.Or(opts.Grace, graceDefault),
		log: r.log.With("service", service, "id", in.ID), instance: in, health: Up,
	}
	if opts.Check != nil {
		reg.health = Starting
	}
	value, err := reg.value()
	if err != nil {
		return nil, err
	}
	if err := r.reserve(reg.name); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	reg.membership, err = r.group(path.Join(r.folder, service)).Join(ctx, in.ID, value)
	if err == nil && r.add(reg, opts) {
		return reg, nil
	}
	if err == nil {
		reg.membership.Leave(r.ctx)
	}
	r.release(reg.name)
	if r.ctx.Err() != nil {
		return nil, recipes.ErrClosed
	}
	return nil, err
}

// reserve refuses a second registration of a name. Only one of them could have the entry.
func (r *Registry) reserve(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil {
		return recipes.ErrClosed
	}
	if _, ok := r.registrations[name]; ok {
		return fmt.Errorf("%s is already registered", name)
	}
	r.registrations[name] = nil
	return nil
}

// add hands a registration to Close, and starts its check. It returns false if the Registry is closed.
func (r *Registry) add(reg *Registration, opts RegisterOptions) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil {
		return false
	}
	ctx, cancel := context.WithCancel(r.ctx)
	r.registrations[reg.name], reg.stopCheck = reg, cancel
	if opts.Check != nil {
		r.runLocked(func() { reg.keepHealth(ctx, opts.Check, cmp.Or(opts.CheckInterval, checkIntervalDefault)) })
	}
	return true
}

func (r *Registry) release(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.registrations, name)
}

// Update changes the instance, and waits until the servers have the change. The function gets a copy, and may change
// all of it except the ID. It must not call methods of the Registration.
//
// If ctx ends first, Update returns its error, and the change is written later. After Leave it returns
// [recipes.ErrClosed].
func (reg *Registration) Update(ctx context.Context, change func(*Instance)) error {
	err := reg.apply(change)
	if err == nil {
		err = reg.write(ctx)
	}
	if err != nil {
		return fmt.Errorf("registry: update %s: %w", reg.name, err)
	}
	return nil
}

func (reg *Registration) apply(change func(*Instance)) error {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	if reg.leaving || reg.registry.ctx.Err() != nil {
		return recipes.ErrClosed
	}
	in := reg.instance
	in.Metadata = map[string]string{}
	maps.Copy(in.Metadata, reg.instance.Metadata)
	change(&in)
	in = in.withDefaults()
	if in.ID != reg.instance.ID {
		return errors.New("the ID cannot change")
	}
	if _, err := encodeEntry(reg.service, in, reg.registered); err != nil {
		return err
	}
	in.Metadata = maps.Clone(in.Metadata)
	reg.instance = in
	return nil
}

// Leave removes the instance gracefully. It sets the status Draining, waits for the grace period, and removes the
// entry. Keep serving until it returns. A second call does nothing.
//
// Leave takes no context, because that of a program that stops has mostly ended. If the servers do not answer within
// two seconds, it returns an error, and the entry is removed later. If they have no space for the status, it removes
// the entry at once.
func (reg *Registration) Leave() error {
	reg.mu.Lock()
	again := reg.leaving
	reg.leaving = true
	reg.mu.Unlock()
	if again || reg.registry.ctx.Err() != nil {
		return nil
	}
	reg.stopCheck()
	defer reg.registry.release(reg.name)
	return reg.remove(reg.grace, reg.registry.ctx.Done())
}

// remove writes the status Draining, waits for grace or until interrupt is closed, and deletes the entry.
func (reg *Registration) remove(grace time.Duration, interrupt <-chan struct{}) error {
	reg.mu.Lock()
	reg.leaving = true
	id := reg.instance.ID
	reg.mu.Unlock()
	drainErr := reg.writeWithin(context.Background(), closeWait)
	if answered := drainErr == nil || isRefusal(drainErr); answered && !reg.recordRemoval(id) {
		grace = max(grace, closeGrace) // The status is the only sign then, so clients need time to see it.
	}
	if drainErr == nil {
		select {
		case <-time.After(grace):
		case <-interrupt:
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	if err := reg.membership.Leave(ctx); err != nil {
		return fmt.Errorf("registry: remove %s: %w", reg.name, err)
	}
	return nil
}

// recordRemoval reports whether the servers have stored that the instance leaves on purpose.
func (reg *Registration) recordRemoval(id string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), removalsWait)
	defer cancel()
	err := reg.registry.removals.add(ctx, markOf(reg.service, id, reg.registered.UnixMilli()))
	if err != nil {
		reg.log.Warn("cannot record the removal; clients may keep the instance as doubtful", "error", err)
	}
	return err == nil
}

// keepHealth runs the check until ctx ends.
func (reg *Registration) keepHealth(ctx context.Context, check func(context.Context) error, interval time.Duration) {
	health, failures, isStored := Starting, 0, true
	for {
		limited, cancel := context.WithTimeout(ctx, interval)
		err := check(limited)
		cancel()
		if ctx.Err() != nil {
			return
		}
		failures++
		if err == nil {
			failures = 0
		}
		if failures == checkFailuresMax {
			reg.log.Warn("the instance fails its check", "error", err)
		}
		pause := interval
		switch {
		case err == nil && health != Up:
			health, isStored = Up, false
			reg.log.Info("the instance passes its check")
		case failures == checkFailuresMax && health == Up:
			health, isStored = Down, false
		case health == Starting:
			pause = min(interval, startingIntervalMax)
		}
		next := time.After(pause)
		if !isStored { // The servers may also have refused it, for example for lack of space.
			isStored = reg.setHealth(ctx, health)
		}
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

// setHealth reports whether the servers have stored the status. It does not wait long, so that checks go on without
// them.
func (reg *Registration) setHealth(ctx context.Context, health Status) bool {
	reg.mu.Lock()
	reg.health = health
	reg.mu.Unlock()
	return reg.writeWithin(ctx, healthWriteWait) == nil
}

func (reg *Registration) writeWithin(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return reg.write(ctx)
}

// write hands the newest value to the membership. It holds no lock while it waits, so two calls may overtake each
// other. The one with the older value then notices that, and writes again.
func (reg *Registration) write(ctx context.Context) error {
	var written []byte
	var result error
	for {
		value, err := reg.value()
		if err != nil || bytes.Equal(value, written) {
			return cmp.Or(err, result)
		}
		written, result = value, reg.membership.Set(ctx, value)
	}
}

// value returns the entry as it should be now.
func (reg *Registration) value() ([]byte, error) {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	in := reg.instance
	if in.Status == Up {
		in.Status = reg.health
	}
	// An instance that has never been ready stays Starting, because Draining would make it a last resort.
	if reg.leaving && in.Status != Starting {
		in.Status = Draining
	}
	return encodeEntry(reg.service, in, reg.registered)
}
