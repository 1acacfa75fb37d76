package learners

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// attach moves a session to this observer. The observer has checked the password of the client.
func (l *learner) attach(id int64, timeoutMS int32) error {
	var known state.Session
	lives := false
	l.s.o.Member.Read(func(v state.View) { known, lives = v.Session(id) })
	if !lives {
		l.reply(revalidated(id, false))
		return nil
	}
	attach := &command.AttachSession{ID: id, Password: known.Password, Timeout: timeoutMS}
	return l.submit(command.Caller{Protocol: command.ZooKeeper}, attach, func(r state.Result) {
		attached, is := r.Body.(*state.SessionResult)
		if is {
			l.mu.Lock()
			l.sessions[id] = &session{generation: attached.Generation, activeAt: time.Now()}
			l.mu.Unlock()
		}
		// When the ZooKeeper goes on alone, its sessions stay as they are.
		l.reply(revalidated(id, is || r.Code == state.FollowsZooKeeper))
	})
}

// touchReported renews the sessions that the observer lists in its answer to a ping.
func (l *learner) touchReported(r *jute.Reader) {
	const activeBytes = 8 + 4
	var active []int64
	for r.Remaining() >= activeBytes {
		id := r.Int64()
		l.s.o.Member.Touch(id, r.Int32())
		active = append(active, id)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reportedAt = time.Now()
	for _, id := range active {
		if one := l.sessions[id]; one != nil {
			one.activeAt = l.reportedAt
		}
	}
}

// submit proposes a command. done is called with its result. If it gets none, the connection ends, because the observer
// has no other way to learn that.
func (l *learner) submit(caller command.Caller, cmd command.Command, done func(state.Result)) error {
	size := command.Size(&command.Proposal{Caller: caller, Command: cmd})
	l.pending.add(size)
	err := l.s.o.Member.Submit(caller, cmd, func(r state.Result, err error) {
		l.pending.remove(size)
		if err != nil || r.Code == state.SequenceGap {
			l.dismiss()
			return
		}
		done(r)
	})
	if err != nil {
		l.pending.remove(size)
	}
	return err
}

// unattached numbers the commands of a client whose session is not attached to its observer: the session is local or
// has ended, or the ZooKeeper is about to go on alone. No session has its generation, and no other requestKey.
func unattached() *session { return &session{generation: rand.Uint64() | unattachedMin} }

const unattachedMin = 1 << 63

// request handles the request of a client of the observer.
func (l *learner) request(r *jute.Reader, p *quorum.Packet) error {
	id, cxid, op := r.Int64(), r.Int32(), jute.OpCode(r.Int32())
	if r.Err() != nil {
		return r.Err()
	}
	record := p.Data[len(p.Data)-r.Remaining():]
	switch op {
	case jute.OpSync:
		return l.syncs.add()
	case jute.OpCreateSession:
		return l.open(id, cxid, r.Int32())
	}
	caller := command.Caller{Protocol: command.ZooKeeper, Session: id, Remote: l.address, Identities: l.s.identities(p.Identities)}
	cmd, one := l.s.translate(op, record)
	one.cxid, one.turn = cxid, l.nextTurn()
	l.mu.Lock()
	known := l.sessions[id]
	if _, ended := l.ended[id]; known == nil && !ended && byte(id>>56) == byte(l.conn.ID) && op != jute.OpCloseSession {
		known, one.local, id = l.localLocked(), id, 0
		caller.Session = 0
	}
	if known == nil { // The command will be refused, and the observer needs that answer.
		known = unattached()
		l.sessions[id] = known
	}
	known.sequence++
	caller.Generation, caller.Sequence = known.generation, known.sequence
	if op == jute.OpCloseSession {
		l.endLocked(id)
	}
	l.mu.Unlock()
	l.s.requests.put(requestKey{id, caller.Generation, caller.Sequence}, one)
	err := l.submit(caller, cmd, func(state.Result) {})
	if errors.Is(err, command.DiskFull) { // An error would disconnect all clients of the observer.
		return l.submit(caller, one.refuseWith(jute.CodeQuotaExceeded), func(state.Result) {})
	}
	return err
}

func (l *learner) nextTurn() turn { return turn{l.number, l.syncs.nextWrite()} }

// identities returns those of a client of an observer. ZooKeeper applies letAnySaslUserDoX at the leader.
func (s *Server) identities(proven []quorum.Identity) (all []command.Identity) {
	hasSASL := false
	for _, one := range proven {
		all = append(all, command.Identity{Scheme: one.Scheme, ID: one.ID})
		hasSASL = hasSASL || one.Scheme == "sasl"
	}
	if hasSASL && s.o.AnySASLUser != "" {
		all = append(all, command.Identity{Scheme: command.SchemeAnySASL, ID: s.o.AnySASLUser})
	}
	return all
}

// localLocked numbers the requests of all local sessions of the observer (localSessionsEnabled), as the session 0. Only
// the observer knows those: its number is in their ids, and it has never opened them here.
func (l *learner) localLocked() *session {
	if l.sessions[0] == nil {
		l.sessions[0] = unattached()
	}
	return l.sessions[0]
}

// endLocked forgets a session. Its last requests must not pass for those of a local one.
func (l *learner) endLocked(id int64) {
	if l.sessions[id] != nil {
		l.ended[id] = time.Now()
	}
	delete(l.sessions, id)
}

// translate returns the command for a request. A request that cannot be decoded is refused.
func (s *Server) translate(op jute.OpCode, record []byte) (command.Command, *request) {
	one := &request{op: op}
	cmd := s.o.Translate(op, record)
	if cmd == nil {
		return one.refuseWith(jute.CodeMarshallingError), one
	}
	if multi, is := cmd.(*command.Multi); is {
		one.ops = multi.Ops
	}
	return cmd, one
}

// open opens a session whose id the observer has chosen.
func (l *learner) open(id int64, cxid, timeoutMS int32) error {
	l.mu.Lock()
	l.sessions[id] = &session{generation: 1, activeAt: time.Now()}
	l.mu.Unlock()
	l.s.requests.put(requestKey{session: id}, &request{cxid: cxid, turn: l.nextTurn()})
	open := &command.OpenSession{ID: id, Password: l.s.o.Password(id), Timeout: timeoutMS}
	return l.submit(command.Caller{Protocol: command.ZooKeeper}, open, func(state.Result) {})
}
