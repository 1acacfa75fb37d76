package learners

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// learner is the connection of one observer.
type learner struct {
	s       *Server
	conn    *quorum.Learner
	address string
	// number tells this connection from all others of the Server. It is not 0.
	number uint64
	// epoch is the high half of the zxids that the observer may get.
	epoch int64
	// at is the place in the journal behind what was sent, and sent the zxid up to which the observer gets everything.
	at   place
	sent int64
	// unpinged counts the bytes for pingBytes.
	unpinged int
	// resumedAt is the last zxid of an observer that has joined without a snapshot. needsSnapshot forbids that
	// next time.
	resumedAt     int64
	needsSnapshot atomic.Bool
	// has is the zxid up to which the observer has said that it has everything.
	has     atomic.Int64
	pending pending
	syncs   syncs
	// isDismissed says that only the observer's end of the connection is still open.
	isDismissed atomic.Bool
	// wake gets a value when there may be something to send.
	wake chan struct{}

	mu sync.Mutex
	// sessions are those whose clients are connected with the observer.
	sessions map[int64]*session
	// reportedAt is when the observer has last reported its active sessions, or has connected.
	reportedAt time.Time
	// ended has the sessions of the observer that have ended lately, with the time.
	ended map[int64]time.Time
	// replies are packets that wait to be sent.
	replies []quorum.Packet
}

// session is a session whose client is connected with an observer. Its commands are numbered.
type session struct {
	generation, sequence uint64
	// activeAt is when the observer has last opened, attached or reported it.
	activeAt time.Time
}

const (
	// silenceMax is how long an observer may be silent, and joinMax how long it may take to store a snapshot.
	silenceMax, joinMax = 20 * time.Second, 10 * time.Minute
	// pingInterval is the time between two pings. An observer ends the connection after syncLimit ticks without one,
	// which is 4 seconds or more.
	pingInterval = 500 * time.Millisecond
	// pingBytes is how much may lie between two pings. An observer reports its sessions only in its answers, so they
	// would expire while it reads a backlog.
	pingBytes = 64 << 10
	// batchBytes is how much is sent at a time.
	batchBytes = 1 << 20
)

var (
	errNotLeading = errors.New("another member leads, or the znodes belong to a ZooKeeper")
	errTooSlow    = errors.New("the observer is too slow: it gets a new snapshot")
	errDiverged   = errors.New("it may have writes that okapi lacks, and would lose them")
	errOldServer  = errors.New("ZooKeeper 3.4 cannot apply this transaction: it gets a new snapshot")
	errNewEpoch   = errors.New("a new epoch has begun")
)

// serveLearner leads one observer until its connection ends.
func (s *Server) serveLearner(ctx context.Context, conn net.Conn) {
	l := &learner{
		s:          s,
		address:    conn.RemoteAddr().String(),
		wake:       make(chan struct{}, 1),
		number:     s.connections.Add(1),
		syncs:      syncs{asked: make(chan struct{}, 1)},
		sessions:   map[int64]*session{},
		ended:      map[int64]time.Time{},
		reportedAt: time.Now(),
	}
	l.pending.less.L = &l.pending.mu
	err := l.run(ctx, conn)
	for id, one := range l.sessions {
		s.requests.forget(id, one.generation, one.sequence)
	}
	if errors.Is(err, quorum.ErrNewer) {
		s.o.Admission.RejectNewer(ctx)
	}
	if ctx.Err() == nil && !errors.Is(err, errNotLeading) { // Observers try all members.
		s.report(l, err)
	}
}

// report logs why the connection of an observer has ended. A server that cannot follow tries again all the time, so its
// reason is only logged once.
func (s *Server) report(l *learner, err error) {
	if !errors.Is(err, quorum.ErrVoter) && !errors.Is(err, quorum.ErrNewer) && !errors.Is(err, errDiverged) && !errors.Is(err, errRestored) {
		s.o.Log.Info("an observer of this cluster has lost its connection: it can come again", "address", l.address, "reason", err)
		return
	}
	if s.refuse(Refused{ID: l.conn.ID, Address: l.address, Reason: err, at: time.Now()}) {
		s.o.Log.Warn("a server of a ZooKeeper cannot follow this cluster", "server", l.conn.ID, "address", l.address, "reason", err)
	}
}

// leads returns the epoch of the zxids to come, and whether the znodes are a copy of those of a ZooKeeper. It returns
// errNotLeading if another member leads.
//
// While the znodes are being given back, they are not a copy. If the leader ends then, the observers get the last
// transactions from the next one.
func (s *Server) leads() (epoch int64, isCopy bool, err error) {
	if _, isHere := s.o.Member.Leader(); !isHere {
		return 0, false, errNotLeading
	}
	s.o.Member.Read(func(v state.View) {
		following := v.Following()
		epoch, isCopy = v.Zxid()>>32, following.Phase == command.Copying || following.Phase == command.Following
	})
	return epoch, isCopy, nil
}

// dropAllIfGivenBack ends all connections when one observer leaves after a rollback. The ZooKeeper may then run again.
// It would end the sessions at the other observers, while their clients still get answers to their pings.
func (s *Server) dropAllIfGivenBack() {
	if _, isCopy, _ := s.leads(); isCopy {
		s.mu.Lock()
		defer s.mu.Unlock()
		for l := range s.learners { // in any order
			_ = l.conn.Close() // Its reader returns an error.
		}
	}
}

func (l *learner) run(ctx context.Context, conn net.Conn) (err error) {
	if _, _, err := l.s.leads(); err != nil {
		return err
	}
	if err := l.s.o.Member.ReadIndex(ctx); err != nil { // A new leader may not have applied what the observer has.
		return err
	}
	isCopy := false
	if l.epoch, isCopy, err = l.s.leads(); isCopy {
		l.s.turnAway(ctx)
		err = errNotLeading
	}
	if err != nil {
		return err
	}
	level := l.s.admissionLevel()
	refuse := func(id, accepted int64) error { return l.s.refusal(ctx, id, accepted, l.epoch) }
	if l.conn, err = quorum.Accept(conn, l.epoch, silenceMax, refuse); err != nil {
		return err
	}
	end, err := l.s.o.Admission.Admit(ctx, l.conn.ID, l.conn.Last, l.epoch)
	if err != nil {
		return err
	}
	defer func() { end(l.sent) }()
	if err := l.join(); err != nil {
		return err
	}
	l.s.add(l)
	defer l.s.remove(l)
	defer l.s.dropAllIfGivenBack()
	l.s.o.Log.Info("an observer follows this cluster", "address", l.address, "server", l.conn.ID, "zxid", fmt.Sprintf("%#x", l.sent))
	ctx, stop := context.WithCancel(ctx)
	var sending sync.WaitGroup
	sending.Go(func() { l.runSender(ctx, level) })
	sending.Go(func() { l.runSyncs(ctx) })
	sending.Go(func() { l.runGrace(ctx) })
	defer sending.Wait()
	defer stop()
	for {
		p, err := l.conn.Next()
		if err == nil && (p.Type == quorum.TypePing || !l.isDismissed.Load()) {
			err = l.take(&p)
		}
		if err != nil {
			_ = l.conn.Close() // It ends the sender too.
			return err
		}
	}
}

// join brings the observer up to date, and waits until it has stored that.
func (l *learner) join() error {
	var zxid int64
	l.s.o.Member.Read(func(v state.View) { zxid = v.Zxid() })
	at, known := l.s.journal.after(l.conn.Last)
	// No transaction begins an epoch. Without a snapshot, a single server would later go on in its old one.
	known = known && l.conn.Last>>32 == zxid>>32 && !l.conn.IsOld
	if l.at, l.sent = at, l.conn.Last; known && l.s.hasConfirmed(l.conn.ID, l.conn.Last) {
		l.resumedAt = l.conn.Last
		if err := l.conn.Send(&quorum.Packet{Type: quorum.TypeDiff, Zxid: l.conn.Last}); err != nil {
			return err
		}
	} else if err := l.sendSnapshot(); err != nil {
		return err
	}
	if err := l.conn.Send(&quorum.Packet{Type: quorum.TypeNewLeader, Zxid: l.epoch << 32}); err != nil {
		return err
	}
	l.conn.Silence(joinMax)
	p, err := l.conn.Next()
	if err == nil && p.Type != quorum.TypeAck {
		err = fmt.Errorf("%w: type %d before the observer has its data", quorum.ErrPacket, p.Type)
	}
	if err != nil {
		return err
	}
	l.has.Store(l.sent)
	l.conn.Silence(silenceMax)
	return l.conn.Send(&quorum.Packet{Type: quorum.TypeUpToDate, Zxid: -1})
}

// sendSnapshot sends all sessions and znodes. What the journal gets meanwhile comes after it.
func (l *learner) sendSnapshot() (err error) {
	l.at = l.s.journal.end()
	l.s.o.Member.Read(func(v state.View) {
		l.sent = v.Zxid()
		begin := func() { err = l.conn.Send(&quorum.Packet{Type: quorum.TypeSnapshot, Zxid: l.sent}) }
		if v.Aside != nil {
			v.Aside(begin)
		} else {
			begin()
		}
		if err == nil {
			err = zkfile.EncodeStream(l, v)
		}
	})
	if err != nil {
		return err
	}
	_, err = l.conn.Write(quorum.SnapshotEnd())
	return err
}

// Write implements io.Writer for a snapshot. It fails when the journal no longer has what comes after the snapshot. So
// a slow observer does not keep old versions of znodes.
func (l *learner) Write(b []byte) (int, error) {
	if !l.s.journal.holds(l.at) {
		return 0, errTooSlow
	}
	return l.conn.Write(b)
}

// runSender sends replies, transactions and pings until the connection ends. If Admit could not record the epoch, it
// ends the connection once the feature level allows that.
func (l *learner) runSender(ctx context.Context, level uint64) {
	defer l.s.journal.wait(l.wake)()
	pings := time.NewTicker(pingInterval)
	defer pings.Stop()
	for {
		upTo, err := l.sendBatch()
		if err != nil {
			l.dismiss()
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-pings.C:
			if epoch, _, err := l.s.leads(); err != nil || epoch != l.epoch || level != l.s.admissionLevel() {
				l.dismiss() // The observer looks for the leader.
				return
			}
			if err := l.conn.Send(&quorum.Packet{Type: quorum.TypePing, Zxid: upTo}); err != nil {
				return // The reader gets an error too.
			}
			l.forgetEnded()
		}
	}
}

func (l *learner) forgetEnded() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, at := range l.ended { // in any order
		if time.Since(at) <= joinMax {
			continue
		}
		delete(l.ended, id)
		// A write behind the end has left an entry. An attached one belongs to a session whose close was refused.
		if one := l.sessions[id]; one != nil && one.generation >= unattachedMin {
			delete(l.sessions, id)
		}
	}
}

// errRepeatedZxid says that the first transaction would be a refusal, which has the zxid before it. A ZooKeeper names
// a new log file by that zxid, and overwrites an older one of this name (FileTxnLog.append).
var errRepeatedZxid = errors.New("the observer needs a snapshot first")

// sendBatch sends a part of what waits. upTo is the zxid up to which the observer then gets everything.
func (l *learner) sendBatch() (upTo int64, err error) {
	records, reached, ok := l.s.journal.read(&l.at, batchBytes)
	if !ok {
		return 0, errTooSlow
	}
	if reached>>32 > l.epoch {
		return 0, errNewEpoch
	}
	out := output{to: l.conn}
	for i := range records {
		r := &records[i]
		if l.conn.IsOld && r.zxid > l.sent && needsNewServer(r.data) {
			return 0, errOldServer
		}
		l.fill(&out, r.zxid-1)
		if r.isRefusal && r.zxid <= l.sent && l.sent == l.resumedAt && l.resumedAt > 0 {
			l.needsSnapshot.Store(true)
			return 0, errRepeatedZxid
		}
		if r.turn.learner == l.number {
			out.answerSyncs(l.syncs.takeBefore(r.turn.write))
		}
		if r.zxid > l.sent || r.isRefusal {
			l.inform(&out, r.zxid, r.data)
		}
	}
	l.fill(&out, reached)
	for _, p := range l.takeReplies() {
		out.add(&p)
	}
	out.answerSyncs(l.syncs.takeConfirmed(reached))
	if out.flush(); out.any { // There may be more.
		wait.Signal(l.wake)
	}
	return reached, out.err
}

// inform sends a transaction, and a ping after each pingBytes.
func (l *learner) inform(out *output, zxid int64, data []byte) {
	out.add(&quorum.Packet{Type: quorum.TypeInform, Zxid: zxid, Data: data})
	l.sent = max(l.sent, zxid)
	if l.unpinged += len(data); l.unpinged >= pingBytes {
		out.add(&quorum.Packet{Type: quorum.TypePing, Zxid: l.sent})
		l.unpinged = 0
	}
}

// fill sends an empty transaction for each zxid up to the given one that okapi has used for something else, such as the
// keys of etcd clients. A ZooKeeper stops if a zxid is missing within an epoch
// (org.apache.zookeeper.server.ZKDatabase).
func (l *learner) fill(out *output, upTo int64) {
	if upTo>>32 > l.sent>>32 {
		l.sent = upTo >> 32 << 32
	}
	for l.sent < upTo && out.err == nil {
		h := header{zxid: l.sent + 1}
		l.inform(out, h.zxid, h.append(nil, refusal(jute.CodeOK)))
	}
}

// output collects packets and writes them in batches.
type output struct {
	to  io.Writer
	b   []byte
	any bool // something was added
	err error
}

func (o *output) add(p *quorum.Packet) {
	o.b, o.any = p.Append(o.b), true
	if len(o.b) >= batchBytes {
		o.flush()
	}
}

func (o *output) answerSyncs(count int) {
	for range count {
		o.add(&quorum.Packet{Type: quorum.TypeSync})
	}
}

func (o *output) flush() {
	if len(o.b) > 0 && o.err == nil {
		_, o.err = o.to.Write(o.b)
	}
	o.b = o.b[:0]
}

// takeReplies returns the packets that wait to be sent.
func (l *learner) takeReplies() []quorum.Packet {
	l.mu.Lock()
	defer l.mu.Unlock()
	replies := l.replies
	l.replies = nil
	return replies
}

// reply sends a packet soon.
func (l *learner) reply(p quorum.Packet) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.replies = append(l.replies, p)
	wait.Signal(l.wake)
}

// take handles a packet of the observer.
func (l *learner) take(p *quorum.Packet) error {
	r := &jute.Reader{}
	r.Reset(p.Data)
	switch p.Type {
	case quorum.TypePing:
		l.touchReported(r)
		l.has.Store(p.Zxid)
	case quorum.TypeRevalidate:
		id, timeout := r.Int64(), r.Int32()
		if r.Err() != nil {
			return r.Err()
		}
		return l.attach(id, timeout)
	case quorum.TypeRequest:
		return l.request(r, p)
	case quorum.TypeAck: // Observers repeat it after TypeUpToDate.
	default:
		return fmt.Errorf("%w: type %d", quorum.ErrPacket, p.Type)
	}
	return nil
}

// revalidated is the answer to a question about a session.
func revalidated(id int64, lives bool) quorum.Packet {
	return quorum.Packet{Type: quorum.TypeRevalidate, Zxid: -1, Data: jute.AppendBool(binary.BigEndian.AppendUint64(nil, uint64(id)), lives)}
}
