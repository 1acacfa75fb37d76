package consul

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/registry"
)

// session is a lease with a key that describes it.
type session struct {
	ID, Name, Node, Behavior, TTL string
	LockDelay                     time.Duration
	indexes
	lease int64
}

const (
	sessionPrefix   = "consul.sessions/"
	behaviorRelease = "release"
	behaviorDelete  = "delete"

	// These are Consul's limits. It ends a session after twice its TTL, and clients count on that.
	sessionTTLMin    = 10 * time.Second
	sessionTTLMax    = 24 * time.Hour
	sessionTTLFactor = 2
	lockDelayDefault = 15 * time.Second
	lockDelayMax     = time.Minute
)

// sessionDefinition is a session as clients send it.
type sessionDefinition struct {
	Name, Node, Behavior, TTL string
	LockDelay                 duration
	Checks, NodeChecks        []string
	ServiceChecks             []struct{}
	Scope
}

// check returns the time for the lease.
func (d *sessionDefinition) check() (time.Duration, error) {
	switch ttl, err := time.ParseDuration(cmp.Or(d.TTL, "0")); {
	case err != nil || ttl != 0 && (ttl < sessionTTLMin || ttl > sessionTTLMax): // Patroni reads the status, the beginning and the limits.
		return 0, registry.Refuse(http.StatusInternalServerError, "Invalid Session TTL %.40q: want [%v=%v]", d.TTL, sessionTTLMin, sessionTTLMax)
	case d.Behavior != "" && d.Behavior != behaviorRelease && d.Behavior != behaviorDelete:
		return 0, registry.Invalid("Behavior %.40q: want release or delete", d.Behavior)
	case max(len(d.Name), len(d.Node), len(d.TTL)) > keyBytesMax:
		return 0, registry.Invalid("Name and Node: want at most %d bytes", keyBytesMax)
	case len(d.ServiceChecks) > 0 || slices.ContainsFunc(slices.Concat(d.Checks, d.NodeChecks), func(id string) bool { return id != "serfHealth" }):
		return 0, unsupported("a session that ends with a check")
	default:
		return cmp.Or(sessionTTLFactor*ttl, forever), nil
	}
}

func (c *call) createSession(ctx context.Context) (any, error) {
	d := sessionDefinition{LockDelay: duration(lockDelayDefault)}
	if err := c.decode(&d); err != nil {
		return nil, err
	}
	ttl, err := d.check()
	if err != nil {
		return nil, err
	}
	delay := time.Duration(max(d.LockDelay, 0))
	if delay < time.Microsecond { // A number below 1000 means seconds.
		delay *= time.Second
	}
	s := session{
		ID: newUUID(), Name: d.Name, Node: cmp.Or(d.Node, c.node), Behavior: cmp.Or(d.Behavior, behaviorRelease),
		TTL: d.TTL, LockDelay: min(delay, lockDelayMax),
	}
	_, err = c.create(ctx, c.caller, &command.Put{Key: sessionPrefix + s.ID, Value: registry.AppendJSON(nil, s)}, ttl)
	return registry.Object{"ID": s.ID}, err
}

func newUUID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // It never fails.
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// readSession returns nil if there is none.
func readSession(v state.View, caller *command.Caller, id string) (*session, error) {
	kvs, err := keyRange{sessionPrefix + id, false}.read(v, caller)
	return cmp.Or(sessionsOf(pairsOf(kvs))...), err
}

func sessionsOf(pairs []*pair) []*session {
	all := []*session{}
	for _, p := range pairs {
		if s := (session{lease: p.stored[0].Lease}); s.lease != 0 && json.Unmarshal(p.value, &s) == nil {
			s.ID, s.indexes = p.key[len(sessionPrefix):], p.indexes
			all = append(all, &s)
		}
	}
	return all
}

// currentSession returns the session of the call; nil if there is none.
func (c *call) currentSession(ctx context.Context) (s *session, err error) {
	if err := c.RequireCurrent(ctx); err != nil {
		return nil, err
	}
	c.Member.Data.Read(func(v state.View) { s, err = readSession(v, &c.caller, c.subject) })
	return s, err
}

func (c *call) renewSession(ctx context.Context) (any, error) {
	s, err := c.currentSession(ctx)
	var isKept bool
	if s != nil {
		isKept, err = c.renew(ctx, c.caller, s.lease)
	}
	if err == nil && !isKept {
		err = registry.Refuse(http.StatusNotFound, "the session %q has ended: create another", c.subject)
	}
	return []*session{s}, err
}

func (c *call) destroySession(ctx context.Context) (any, error) {
	ctx = context.WithoutCancel(ctx) // A client that exits may not wait. Ids are random, so this ends no later session.
	s, err := c.currentSession(ctx)
	if s != nil {
		err = c.revoke(ctx, c.caller, s.lease)
	}
	return true, err
}

func (c *call) getSession(ctx context.Context) (any, error) {
	return c.awaitKeys(ctx, keyRange{sessionPrefix + c.subject, false}, func(pairs []*pair) any { return sessionsOf(pairs) })
}

// getSessions returns all sessions, or those of the node that the call names.
func (c *call) getSessions(ctx context.Context) (any, error) {
	return c.awaitKeys(ctx, keyRange{sessionPrefix, true}, func(pairs []*pair) any {
		return slices.DeleteFunc(sessionsOf(pairs), func(s *session) bool { return c.subject != "" && s.Node != c.subject })
	})
}
