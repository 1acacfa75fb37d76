package zk

import (
	"math"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// localSessions are the sessions that only this member knows (org.apache.zookeeper.server.quorum.LocalSessionTracker).
// No command opens, renews or ends them, so they cost the cluster nothing, and the replicated state does not have them.
// Their clients can only come back to this member.
type localSessions struct {
	// max is the limit for their number.
	max int
	// enabled and noEphemerals are as LocalSessions and NoEphemerals of the Options.
	enabled, noEphemerals bool

	mu   sync.Mutex
	byID map[int64]*localSession
}

// localSession is a session that only this member knows.
type localSession struct {
	password  [command.PasswordSize]byte
	timeoutMS int32
	// generation counts the connections of the session, as in the state.
	generation uint64
	// untilNS is when the session expires unless its client comes back, by services.nowNS. A session with a connection
	// does not expire.
	untilNS int64
}

func newLocalSessions(o *Options) *localSessions {
	return &localSessions{max: o.MaxSessions, enabled: o.LocalSessions, noEphemerals: o.LocalSessions && o.NoEphemerals, byID: map[int64]*localSession{}}
}

// open makes a session. It returns nil if there are too many.
func (l *localSessions) open(c *command.OpenSession) *state.SessionResult {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.byID) >= l.max {
		return nil
	}
	s := &localSession{password: c.Password, timeoutMS: c.Timeout, generation: 1, untilNS: math.MaxInt64}
	l.byID[c.ID] = s
	return s.result(c.ID)
}

// attach moves a session to a new connection. known says that there is a session with that id, even if the password is
// wrong.
func (l *localSessions) attach(c *command.AttachSession) (result *state.SessionResult, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.byID[c.ID]
	if s == nil || s.password != c.Password {
		return nil, s != nil
	}
	s.timeoutMS, s.untilNS = c.Timeout, math.MaxInt64
	s.generation++
	return s.result(c.ID), true
}

// restore takes back a session whose first write was not done.
func (l *localSessions) restore(c *command.Caller, o *command.Opening) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byID[c.Session] = &localSession{password: o.Password, timeoutMS: o.Timeout, generation: c.Generation, untilNS: math.MaxInt64}
}

// disconnected records that the connection of a session has ended. touchedNS is when its client was last heard of.
func (l *localSessions) disconnected(id int64, generation uint64, touchedNS int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.byID[id]; s != nil && s.generation == generation {
		s.untilNS = touchedNS + int64(s.timeoutMS)*int64(time.Millisecond)
	}
}

// upgrade gives the session of a caller to the cluster: submit proposes its first write, which opens it there. If the
// client then connects again, the command that attaches the session comes after that write in the log. If the session
// has moved to a newer connection, upgrade returns errSessionGone and does not call submit.
func (l *localSessions) upgrade(c *command.Caller, submit func() error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.byID[c.Session]; s == nil || s.generation != c.Generation {
		return errSessionGone
	}
	err := submit()
	if err == nil {
		delete(l.byID, c.Session)
	}
	return err
}

// expire ends the sessions whose time is up.
func (l *localSessions) expire(nowNS int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, s := range l.byID { // in any order
		if s.untilNS <= nowNS {
			delete(l.byID, id)
		}
	}
}

// count returns the number of sessions.
func (l *localSessions) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.byID)
}

// opensLocally reports whether only this member knows new sessions. That needs a feature level at which all members
// understand a write that also opens its session.
func (s *services) opensLocally() (does bool) {
	if s.localSessions.enabled {
		s.notifier.read(func(v state.View) {
			following := v.Following()
			does = v.Level() >= command.LevelClickHouse && !following.IsCopy()
		})
	}
	return does
}

// refuseEphemeral refuses a write that would make an ephemeral node, where sessions must not own any. In a multi, it
// makes only the create fail.
func (s *services) refuseEphemeral(it *item) {
	if !s.opensLocally() {
		return
	}
	switch cmd := it.command.(type) {
	case *command.Create:
		if isEphemeral(cmd) {
			it.command, it.code = &command.Multi{}, jute.CodeEphemeralOnLocalSession
		}
	case *command.Multi:
		for i, op := range cmd.Ops {
			if create, ok := op.(*command.Create); ok && isEphemeral(create) {
				create.Flags, it.replies[i] = noMode, jute.OpError
			}
		}
	}
}

// isEphemeral reports whether a create would make an ephemeral node. One with a TTL would not: it is refused because of
// the TTL.
func isEphemeral(c *command.Create) bool {
	return (c.Flags == command.FlagEphemeral || c.Flags == command.FlagEphemeralSequential) && c.TTL < 0
}

// knowsSession reports whether the replicated state has a session.
func (s *services) knowsSession(id int64) (known bool) {
	s.notifier.read(func(v state.View) { _, known = v.Session(id) })
	return known
}

func (s *localSession) result(id int64) *state.SessionResult {
	return &state.SessionResult{ID: id, Password: s.password, TimeoutMS: s.timeoutMS, Generation: s.generation}
}
