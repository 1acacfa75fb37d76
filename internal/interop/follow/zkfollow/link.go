package zkfollow

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/remote"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// link is one connection of a Forwarder.
type link struct {
	member follow.Member
	source *quorum.Observer
	// server is the address of the ZooKeeper's leader, and ensemble has the server lines that it has sent.
	server, ensemble string
	// bytesMax is Options.RequestBytesMax.
	bytesMax int
	// answered gets a value when answers has a new one.
	answered chan struct{}
	// seqs has a sentKey for each write without an answer. Its value is 0, or the sequence number of the copy directly
	// after that write. The applier sets it, and must not wait for mu.
	seqs sync.Map

	// writing is held while a packet is made and written, so that the ZooKeeper gets packets in the order in which they
	// are recorded. It is locked before mu.
	writing sync.Mutex

	mu sync.Mutex
	// sessions are those that the ZooKeeper's leader expects from this member. active are those whose clients
	// have sent something since the last report, with their timeouts.
	sessions map[int64]numbering
	active   map[int64]int32
	usedAt   time.Time
	// heardAt is when the ZooKeeper has last sent something. liveUntil is when each session expires without a touch.
	heardAt   time.Time
	liveUntil map[int64]time.Time
	// reportedAt is when the ZooKeeper has last got the active sessions.
	reportedAt time.Time
	// shown is the zxid of the copy at the last ping. stuckSince is when it has fallen behind and stopped, or zero.
	shown      int64
	stuckSince time.Time
	// pingInterval is the mean time between the pings since the first one, at firstPing.
	pingInterval time.Duration
	firstPing    time.Time
	pings        int
	// last is the number of the last request. Those in pending have been sent. The ZooKeeper answers questions about
	// sessions and syncs in the order in which they were sent.
	last          int32
	pending       map[int32]*request
	revalidations []*request
	syncs         []*request
	zxid          int64 // of the last transaction that has come, or the beginning of an epoch that has none
	answers       []answer
	ended         bool
	// hasPrompted says that promptTransaction has sent its request. writing guards it.
	hasPrompted bool
}

// numbering says how far a connection of a client has numbered its requests: see command.Caller.
type numbering struct{ generation, last uint64 }

// sentKey identifies a request in the transactions of the ZooKeeper.
type sentKey struct {
	session int64
	number  int32
}

// answer is the outcome of a request that the client may learn when everything up to zxid is applied here.
type answer struct {
	request *request
	zxid    int64
	outcome *zkfile.Outcome // of a write; nil for others
	refused state.Code
}

func newLink(m follow.Member, source *quorum.Observer) *link {
	return &link{
		member:    m,
		source:    source,
		answered:  make(chan struct{}, 1),
		sessions:  map[int64]numbering{},
		active:    map[int64]int32{},
		pending:   map[int32]*request{},
		usedAt:    time.Now(),
		liveUntil: map[int64]time.Time{},
		last:      rand.Int32N(1 << 30), // A client may come from another server while a request of its own is pending there.
	}
}

// requestMax is the largest request, in bytes, that a ZooKeeper accepts by default (jute.maxbuffer). It closes the
// connection if it gets a larger one.
const requestMax = 1<<20 - 1

// send sends a request, or returns why it was not sent.
func (l *link) send(r *request) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	p, err := l.packet(r)
	if err == nil {
		l.write(p)
	}
	if err == nil && r.command.Kind() == command.KindAttachSession {
		l.promptTransaction()
	}
	return err
}

// promptTransaction makes the ZooKeeper log a transaction if its epoch has none, and the copy is in an earlier one.
// Only a transaction moves the copy on, and proves that it has all of the earlier epoch. Clients that attach wait for
// that. The request closes a session that does not exist, which changes nothing (PrepRequestProcessor).
func (l *link) promptTransaction() {
	l.mu.Lock()
	zxid := l.zxid
	l.mu.Unlock()
	if l.hasPrompted || uint32(zxid) != 0 || l.member.Published().Zxid >= zxid {
		return
	}
	l.hasPrompted = true
	const noSession = observerID << 56 // No server has this number.
	l.write(closeSessionPacket(noSession))
}

// packet records a request, and returns the packet for it.
func (l *link) packet(r *request) (*quorum.Packet, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return nil, command.NotDone
	}
	l.usedAt = time.Now()
	session := r.caller.Session
	switch c := r.command.(type) {
	case *command.AttachSession:
		l.revalidations = append(l.revalidations, r)
		return revalidatePacket(c.ID, c.Timeout), nil
	case *command.OpenSession:
		session = c.ID
	default:
		if _, is := l.sessions[session]; !is {
			return nil, command.NotDone
		}
		l.sessions[session] = numbering{r.caller.Generation, r.caller.Sequence}
	}
	op, record, known := remote.ZooKeeperRequest(r.command)
	switch {
	case len(record) > max(requestMax, l.bytesMax):
		return nil, command.TooLarge
	case !known, l.ensemble == "" && (op == jute.OpCreateContainer || op == jute.OpCreateTTL): // ZooKeeper 3.4 would end the link.
		r.refused = state.Unimplemented
		op, record, _ = remote.ZooKeeperRequest(&command.Multi{}) // It changes nothing, and keeps the refusal in its place.
	}
	l.last++
	l.pending[l.last] = r
	l.seqs.Store(sentKey{session, l.last}, uint64(0))
	data := jute.AppendInt32(jute.AppendInt32(jute.AppendInt64(make([]byte, 0, 16+len(record)), session), l.last), int32(op))
	return &quorum.Packet{Type: quorum.TypeRequest, Zxid: -1, Data: append(data, record...), Identities: identitiesOf(&r.caller)}, nil
}

// write writes a packet. If that fails, the connection ends, and all requests are answered then.
func (l *link) write(p *quorum.Packet) {
	if err := l.source.Send(p); err != nil {
		_ = l.source.Close() // It has failed already.
	}
}

// sync asks for everything that was committed before.
func (l *link) sync(done func(state.Result, error)) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	ended := l.ended
	if !ended {
		l.syncs = append(l.syncs, &request{done: done})
	}
	l.mu.Unlock()
	if ended {
		return command.NotDone
	}
	l.write(syncPacket())
	return nil
}

// syncPacket is a request for everything that was committed before. The answer is a TypeSync.
func syncPacket() *quorum.Packet {
	data := jute.AppendInt32(jute.AppendInt32(jute.AppendInt64(nil, 0), 0), int32(jute.OpSync))
	return &quorum.Packet{Type: quorum.TypeRequest, Zxid: -1, Data: jute.AppendString(data, "/")}
}

// revalidatePacket asks whether a session lives.
func revalidatePacket(session int64, timeoutMS int32) *quorum.Packet {
	return &quorum.Packet{Type: quorum.TypeRevalidate, Zxid: -1, Data: jute.AppendInt32(jute.AppendInt64(nil, session), timeoutMS)}
}

// revalidated decodes the answer to a revalidatePacket.
func revalidated(data []byte) (session int64, lives bool, err error) {
	if len(data) < 9 {
		return 0, false, io.ErrUnexpectedEOF
	}
	return int64(binary.BigEndian.Uint64(data)), data[8] != 0, nil
}

// closeSessionPacket ends a session in the same way as its expiry.
func closeSessionPacket(session int64) *quorum.Packet {
	data := jute.AppendInt32(jute.AppendInt32(jute.AppendInt64(nil, session), 0), int32(jute.OpCloseSession))
	return &quorum.Packet{Type: quorum.TypeRequest, Zxid: -1, Data: data}
}

// touch reports whether the session is certain to live until its client has had time to connect elsewhere. The
// ZooKeeper has the touches up to the last report, and clients ping at each third of their timeout. A session that is
// shorter than the ZooKeeper would allow is confirmed until a ping is overdue.
func (l *link) touch(session int64, timeoutMS int32) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, is := l.sessions[session]
	now, timeout := time.Now(), time.Duration(timeoutMS)*time.Millisecond
	if is {
		l.active[session], l.liveUntil[session] = timeoutMS, now.Add(timeout)
	}
	isStuck := !l.stuckSince.IsZero() && now.Sub(l.stuckSince) > timeout/2 // Another server has newer data.
	return is && !isStuck && now.Sub(l.heardAt) <= max(timeout/3, l.pingInterval*5/4)
}

// liveSessions returns the sessions whose clients use this member. Others may have moved to another server.
func (l *link) liveSessions() (ids []int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.sessions { // in any order
		if until, touched := l.liveUntil[id]; !touched || time.Now().Before(until) {
			ids = append(ids, id)
		}
	}
	return ids
}

// withoutPending removes the sessions that have a request under way. It could arrive after a cutover.
func (l *link) withoutPending(sessions []int64) []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	waits := map[int64]bool{}
	for _, r := range l.pending { // in any order
		waits[r.caller.Session] = true
	}
	return slices.DeleteFunc(sessions, func(id int64) bool { return waits[id] })
}

// run reads what the ZooKeeper sends until the connection ends, and returns why. It calls applied after each entry that
// the cluster applies.
func (l *link) run(ctx context.Context, applied func()) error {
	ctx, stop := context.WithCancel(ctx)
	var answering sync.WaitGroup
	answering.Go(func() { l.runAnswers(ctx, applied) })
	defer answering.Wait()
	defer stop()
	defer context.AfterFunc(ctx, func() { _ = l.source.Close() })() // Next returns the error.
	for {
		e, err := l.source.Next()
		if err == nil {
			err = l.take(&e)
		}
		if err != nil {
			_ = l.source.Close() // It has failed already.
			return err
		}
	}
}

// take handles one event.
func (l *link) take(e *quorum.Event) error {
	if e.Type == quorum.TypePing {
		l.noteShown(l.member.Published().Zxid)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.wake()
	l.heardAt = time.Now()
	switch e.Type {
	case quorum.TypeInform:
		if err := l.takeTransaction(e.Data); err != nil || len(l.active) == 0 || time.Since(l.reportedAt) < reportInterval {
			return err
		}
		return l.reportActive(l.zxid)
	case quorum.TypeRevalidate:
		id, lives, err := revalidated(e.Data)
		if len(l.revalidations) == 0 || err != nil {
			return io.ErrUnexpectedEOF
		}
		a := answer{request: l.revalidations[0], zxid: l.zxid}
		l.revalidations = l.revalidations[1:]
		if lives {
			l.sessions[id] = numbering{}
		} else {
			a.refused = state.SessionExpired
		}
		l.answers = append(l.answers, a)
	case quorum.TypeSync:
		if len(l.syncs) > 0 {
			l.answers, l.syncs = append(l.answers, answer{request: l.syncs[0], zxid: l.zxid}), l.syncs[1:]
		}
	case quorum.TypeNewLeader:
		l.ensemble = string(e.Data)
	case quorum.TypeTruncate:
		l.zxid = e.Zxid
	case quorum.TypeSnapshot:
		l.zxid = e.Zxid
		return l.source.ReadSnapshot(io.Discard)
	case quorum.TypeUpToDate: // The leader shows its clients this zxid, even if it has named an older one.
		l.zxid = max(l.zxid, l.source.Epoch<<32)
		l.reportedAt = l.heardAt
	case quorum.TypePing:
		l.firstPing = cmp.Or(l.firstPing, l.heardAt)
		l.pingInterval, l.pings = l.heardAt.Sub(l.firstPing)/time.Duration(max(l.pings, 1)), l.pings+1
		if len(l.sessions) == 0 && time.Since(l.usedAt) > idleMax {
			return errIdle
		}
		return l.reportActive(e.Zxid)
	}
	return nil
}

// reportInterval is the time between two reports while transactions arrive. A ping can wait behind them for longer than
// a session lasts, and the leader also takes answers that it has not asked for (LearnerHandler.run).
const reportInterval = 250 * time.Millisecond

// reportActive renews the active sessions at the ZooKeeper.
func (l *link) reportActive(zxid int64) error {
	active := make([]quorum.ActiveSession, 0, len(l.active))
	for id, timeout := range l.active { // in any order
		active = append(active, quorum.ActiveSession{ID: id, TimeoutMS: timeout})
	}
	clear(l.active)
	l.reportedAt = time.Now()
	return l.source.AnswerPing(zxid, active)
}

// takeTransaction notes the outcome of a request that was sent here, and the end of sessions.
func (l *link) takeTransaction(transaction []byte) error {
	o, err := zkfile.DecodeOutcome(transaction)
	if err != nil {
		return err
	}
	l.zxid = o.Zxid
	r := l.pending[o.Request]
	sentHere := false
	if r != nil {
		open, opens := r.command.(*command.OpenSession)
		sentHere = r.caller.Session == o.Session || opens && open.ID == o.Session
	}
	for i := range o.Changes {
		switch one := &o.Changes[i]; one.Kind {
		case command.ChangeClose:
			delete(l.sessions, one.Owner)
			delete(l.liveUntil, one.Owner)
		case command.ChangeOpen:
			if sentHere {
				l.sessions[one.Owner] = numbering{}
			}
		}
	}
	if sentHere {
		delete(l.pending, o.Request)
		l.answers = append(l.answers, answer{request: r, zxid: o.Zxid, outcome: o, refused: r.refused})
	}
	return nil
}

// noteShown notes whether the copy follows. Only the leader of okapi gets it, and that one may be cut off.
func (l *link) noteShown(zxid int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if zxid >= l.zxid || uint32(l.zxid) == 0 || zxid != l.shown { // An epoch begins without a transaction.
		l.shown, l.stuckSince = zxid, time.Time{}
	} else if l.stuckSince.IsZero() {
		l.stuckSince = time.Now()
	}
}

func (l *link) wake() { wait.Signal(l.answered) }

// noteApplied notes where the copy has a write of this link, and wakes runAnswers at the end of each entry.
func (l *link) noteApplied(p state.Publication) {
	if p.EntryEnd {
		l.wake()
	} else if c, is := p.Proposal.Command.(*command.Replay); is && p.Result.Code == state.OK {
		l.seqs.CompareAndSwap(sentKey{c.Session, c.Request}, uint64(0), p.Seq)
	}
}

// viewAfter returns the tree directly after the write of an answer, and forgets that write. It returns newest for
// other answers, and if this member got the write in a snapshot or has freed that state.
func (l *link) viewAfter(a *answer, newest state.View) state.View {
	if a.outcome == nil {
		return newest
	}
	found, _ := l.seqs.LoadAndDelete(sentKey{a.outcome.Session, a.outcome.Request})
	if seq, _ := found.(uint64); seq != 0 {
		if v, isKept := newest.TreeAt(seq, a.zxid); isKept {
			return v
		}
	}
	return newest
}

// runAnswers tells clients the outcomes, in order, when they are shown here.
func (l *link) runAnswers(ctx context.Context, applied func()) {
	defer l.member.Subscribe(l.noteApplied)()
	for {
		for l.answerNext() {
		}
		applied()
		select {
		case <-l.answered:
		case <-ctx.Done():
			return
		}
	}
}

// answerNext answers the first request that has an outcome. It returns false if there is none, or if this member does
// not show it. When the cluster has replaced the ZooKeeper, it never shows what had not come until then.
func (l *link) answerNext() bool {
	l.mu.Lock()
	if len(l.answers) == 0 {
		l.mu.Unlock()
		return false
	}
	a := l.answers[0]
	l.mu.Unlock()
	var result state.Result
	at := l.member.Published() // A client gets the event of a change before an answer that is behind it.
	if at.Zxid < a.zxid {
		return false
	}
	shown := true
	l.member.Read(func(v state.View) {
		if now := v.Following(); now.IsCopy() || a.zxid <= now.ReplacedAt {
			result = a.result(v, l.viewAfter(&a, v))
		} else {
			shown = false
		}
	})
	if !shown {
		return false
	}
	result.Seq, result.Zxid, result.Revision = at.Seq, at.Zxid, at.Revision
	l.mu.Lock()
	l.answers = l.answers[1:]
	l.mu.Unlock()
	a.request.done(result, nil)
	return true
}

// end answers the requests whose outcomes are unknown now. It returns the sessions without such a request.
func (l *link) end() map[int64]numbering {
	for l.answerNext() {
	}
	l.mu.Lock()
	l.ended = true
	var unknown []*request
	for _, a := range l.answers {
		unknown = append(unknown, a.request)
	}
	for _, r := range l.pending { // in any order: their connections end
		unknown = append(unknown, r)
	}
	unknown = append(append(unknown, l.revalidations...), l.syncs...)
	for _, r := range unknown {
		delete(l.sessions, r.caller.Session)
	}
	l.mu.Unlock()
	for _, r := range unknown {
		r.done(state.Result{}, command.Unknown)
	}
	return l.sessions
}
