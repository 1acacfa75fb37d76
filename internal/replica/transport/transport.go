// Package transport carries frames and snapshot streams between the members of one cluster, over TCP, in clear text or
// with mutual TLS. It does not look into them.
//
// # Idea
//
// Every member dials every other member, and sends only on connections that it has dialed. It receives on connections
// that it has accepted. So each direction has one owner, and a member that can send but not receive is seen as exactly
// that.
//
// A member dials twice: one connection is for large frames, one for urgent ones. So heartbeats never wait behind
// megabytes of entries. Each snapshot has a connection of its own too.
//
// # Guarantees
//
//   - Send never blocks. A frame waits in the bounded queue of its peer, or is dropped, and a drop is reported. A slow
//     or absent peer delays no other peer.
//   - Nothing is sent twice. Frames on a link that breaks may or may not have arrived; the layers above ask again.
//   - Frames of one process and one kind (Send, SendBulk) arrive one at a time and in the order of sending, possibly
//     with gaps. A new connection from a peer delivers frames only after the old one of that kind has ended.
//   - The protocol, the cluster, both members and the certificate are checked before any frame is decoded. The memory
//     for a frame grows with what has arrived of it.
//   - Pings find links without progress, and end them.
//
// # Why not simpler
//
// One connection for both directions would halve the number of sockets. But both sides dial at the same time, and a
// rule that chooses one of the two connections costs more than a socket. HTTP would add multiplexing, which conflicts
// with the third guarantee.
package transport

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Identity is the identity of this member. Neither number is zero.
type Identity struct {
	ClusterID, MemberID uint64
}

// Handler receives frames, snapshots and reports. The goroutines of the links call its methods. All methods except
// ReceiveSnapshot must return soon. They must not wait for a method of Transport that needs the same goroutine.
type Handler interface {
	// Receive takes one frame, and owns it afterwards. The frames that a peer has sent with Send come one at a time and
	// in order, and so do those sent with SendBulk. Calls for the two kinds, and for different peers, are concurrent.
	Receive(from uint64, frame []byte)
	// Unreachable reports that frames to this peer were dropped, or may have been lost with a link. One call may stand
	// for many frames.
	Unreachable(to uint64)
	// PeerExited reports that the process of a peer has ended: its machine answers, but nothing listens at the port.
	PeerExited(peer uint64)
	// SnapshotSent ends each SendSnapshot, exactly once. ok says that the peer has stored the snapshot.
	SnapshotSent(to uint64, ok bool)
	// ReceiveSnapshot stores a snapshot stream, and may take as long as it needs. It returns nil only after it has read
	// body to io.EOF and stored the snapshot; io.EOF means that all bytes have arrived intact. An error refuses the
	// snapshot, and the sender gets its text. The next call for the same peer comes only after this one has returned.
	ReceiveSnapshot(from uint64, header []byte, body io.Reader) error
}

// Caller is a member that asks for a link.
type Caller struct {
	ID uint64
	// Known says that the member is a peer already.
	Known bool
	// URLs are the peer URLs that the member gives for itself.
	URLs []string
	// Directory, Starts and Feature are as in the member's Options.
	Directory, Starts, Feature uint64
}

// named returns the log attribute for a member: its name, or else its addresses, or else its id in hex.
func (t *Transport) named(member uint64) slog.Attr { return slog.String("member", t.nameOf(member)) }

func (t *Transport) nameOf(member uint64) string {
	name := t.options.NameOf(member)
	if p := t.peer(member); name == "" && p != nil {
		name = strings.Join(p.status().Addresses, ",")
	}
	return cmp.Or(name, strconv.FormatUint(member, 16))
}

// Transport is this member's side of all links. Its methods are safe for concurrent use.
type Transport struct {
	options     Options
	urls        string // AdvertiseURLs, as in a hello
	acceptor    acceptor
	incarnation uint64
	attempts    atomic.Uint64
	log         *slog.Logger
	lines       *lineLimit
	reports     *reports
	// wantsCertificate says that callers must show a certificate, and anyCertificate that any certificate is accepted.
	// Both stay as they are when the files are replaced.
	wantsCertificate, anyCertificate bool
	// sendSlots holds one token for each snapshot that is being sent.
	sendSlots chan struct{}
	// changed wakes Run when a peer was added.
	changed  chan struct{}
	moves    chan struct{} // see Moves
	apiLinks chan net.Conn // see ListenAPI
	running  sync.WaitGroup
	records  sync.Pool // for ports.RecordConn

	// mu guards the fields below. Lock order: Transport.mu, then peer.mu or acceptor.mu.
	mu      sync.RWMutex
	peers   map[uint64]*peer
	stopped bool
}

// New returns a Transport. It does nothing before Run: frames are dropped, and snapshots wait.
func New(options Options) *Transport {
	invariant.Assert(options.Identity.ClusterID != 0 && options.Identity.MemberID != 0, "a member has an identity")
	if options.Metrics == nil {
		options.Metrics = telemetry.NewMetrics(telemetry.Labels{MemberID: options.Identity.MemberID})
	}
	invariant.Assert(options.Listener != nil && options.Handler != nil && options.Logger != nil, "a transport has a listener, a handler and a logger")
	options.setDefaults()
	t := &Transport{
		options:     options,
		urls:        joinURLs(options.AdvertiseURLs),
		incarnation: drawIncarnation(),
		log:         options.Logger,
		lines:       newLineLimit(),
		reports:     newReports(),
		sendSlots:   make(chan struct{}, options.SnapshotsMax),
		changed:     make(chan struct{}, 1),
		moves:       make(chan struct{}, 1),
		apiLinks:    make(chan net.Conn),
		peers:       make(map[uint64]*peer),
	}
	if options.TLS != nil {
		base := options.TLS()
		t.wantsCertificate, t.anyCertificate = asksCertificates(base), base.InsecureSkipVerify
	}
	t.acceptor = acceptor{
		t: t, handshakes: newHandshakes(options.HandshakesMax), inbound: make(map[inboundKey]*inbound),
		refusedMembers: newLineLimit(), refusedOthers: newLineLimit(),
	}
	for id, addresses := range options.Peers {
		t.AddPeer(id, addresses)
	}
	return t
}

func drawIncarnation() uint64 {
	var b [8]byte
	// crypto/rand.Read never returns an error.
	_, _ = cryptorand.Read(b[:])
	return binary.BigEndian.Uint64(b[:])
}

// Run accepts and dials connections until ctx is done. Then it ends all links, and returns nil when all goroutines have
// ended and all reports are delivered. It returns an error if the listener fails for good. Call it once.
func (t *Transport) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	release := guard(ctx, t.options.Listener)
	var listenErr error
	t.runGo(ctx, "transport.accept", func(ctx context.Context) {
		listenErr = t.acceptor.serveListener(ctx)
		cancel()
	})
	t.runGo(ctx, "transport.reports", t.runReports)
	t.runPeers(ctx)
	t.stopPeers()
	t.running.Wait()
	release()
	t.reports.deliver(t.options.Handler)
	return listenErr
}

// runGo starts a goroutine that Run waits for. Only goroutines that Run waits for may call it.
func (t *Transport) runGo(ctx context.Context, name string, f func(ctx context.Context)) {
	t.running.Add(1)
	go func() {
		defer t.running.Done()
		pprof.Do(ctx, pprof.Labels("goroutine", name), f)
	}()
}

// runPeers starts the goroutines of each new peer, until ctx is done.
func (t *Transport) runPeers(ctx context.Context) {
	for ctx.Err() == nil {
		t.mu.Lock()
		for _, p := range t.peers { // the order does not matter: peers are independent
			if p.stop != nil {
				continue
			}
			var peerCtx context.Context
			peerCtx, p.stop = context.WithCancel(ctx)
			t.runGo(peerCtx, "transport.peer", func(ctx context.Context) { t.runPeer(ctx, p) })
			t.runGo(peerCtx, "transport.snapshot", func(ctx context.Context) { t.runSnapshots(ctx, p) })
		}
		t.mu.Unlock()
		select {
		case <-t.changed:
		case <-ctx.Done():
		}
	}
}

// stopPeers ends all peers, and prevents new ones.
func (t *Transport) stopPeers() {
	t.mu.Lock()
	t.stopped = true
	left := t.peers
	t.peers = make(map[uint64]*peer)
	t.mu.Unlock()
	for _, p := range left { // the order does not matter: peers are independent
		t.endPeer(p)
	}
}

// endPeer ends a peer that is no longer in the table, so that runPeers cannot start it. A snapshot that has not begun
// ends here.
func (t *Transport) endPeer(p *peer) {
	if p.stop != nil {
		p.stop()
	}
	if job := p.close(); job != nil {
		_ = job.body.Close()
		t.reports.snapshotFailed(p.id)
	}
}

// AddPeer starts to dial a member, and to accept its links. For a known peer, it is UpdatePeer. This member's own id is
// ignored. The caller may change addresses afterwards.
func (t *Transport) AddPeer(id uint64, addresses []string) {
	if id == t.options.Identity.MemberID {
		return
	}
	t.mu.Lock()
	p, known := t.peers[id]
	if !known && !t.stopped {
		p = newPeer(id, addresses)
		p.roundTrips = t.options.Metrics.RoundTrip(id)
		t.peers[id] = p
	}
	t.mu.Unlock()
	if known {
		p.update(addresses)
		return
	}
	wait.Signal(t.changed)
}

// RemovePeer ends the links from and to a member, and refuses new ones unless Admit admits the member again. It does
// not wait: a frame that is just arriving may still be delivered.
func (t *Transport) RemovePeer(id uint64) {
	t.mu.Lock()
	p, known := t.peers[id]
	delete(t.peers, id)
	t.mu.Unlock()
	if known {
		t.endPeer(p)
	}
	// A link that is accepted after this does not find the peer in the table.
	t.acceptor.endPeer(id)
}

// SetPeers makes these members the only peers. It calls AddPeer, UpdatePeer and RemovePeer.
func (t *Transport) SetPeers(peers map[uint64][]string) {
	t.mu.RLock()
	var gone []uint64
	for id := range t.peers { // The order does not matter.
		if _, stays := peers[id]; !stays {
			gone = append(gone, id)
		}
	}
	t.mu.RUnlock()
	for _, id := range gone {
		t.RemovePeer(id)
	}
	for id, addresses := range peers { // The order does not matter.
		if p := t.peer(id); p == nil || !p.confirm(addresses) {
			t.AddPeer(id, addresses)
		}
	}
}

// UpdatePeer replaces the addresses of a known member, and does nothing for an unknown one. It ends a link to an
// address that is no longer in the list, and the member is dialed again.
func (t *Transport) UpdatePeer(id uint64, addresses []string) {
	if p := t.peer(id); p != nil {
		p.update(addresses)
	}
}

// MarkUnlisted says that the last addresses of a member do not come from the membership. Either the member gave them
// itself, because this member does not know the membership yet. Or they come from the configuration, because the
// membership has only a name. So if the membership later has other addresses, these may be older than what the member
// says about itself.
func (t *Transport) MarkUnlisted(id uint64) {
	if p := t.peer(id); p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.unlisted = true
	}
}

func (t *Transport) peer(id uint64) *peer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.peers[id]
}

// Send queues one frame. It must have at least 1 byte, and must not be changed afterwards. Send never blocks. It may
// overtake earlier frames of SendBulk.
//
// The frame is dropped if the member is unknown or not linked, if its queue is full, or if the frame is larger than the
// member accepts. Another goroutine then calls Unreachable.
func (t *Transport) Send(to uint64, frame []byte) {
	t.send(to, frame, func(p *peer) *queue { return p.quick })
}

// SendBulk is Send for large frames, and for small ones that must not overtake them.
func (t *Transport) SendBulk(to uint64, frame []byte) {
	t.send(to, frame, func(p *peer) *queue { return p.bulk })
}

func (t *Transport) send(to uint64, frame []byte, queueOf func(p *peer) *queue) {
	invariant.Assert(len(frame) > 0, "a frame has at least one byte")
	p := t.peer(to)
	if p == nil {
		t.reports.dropped(to)
		return
	}
	err := p.enqueue(queueOf(p), frame, t.options.QueueBytes)
	if err == nil {
		return
	}
	p.framesDropped.Add(1)
	if errors.Is(err, errFrameSize) && t.lines.allow(p.subject()+" size") {
		t.log.Error("message not sent: it is too large for the other member; if that one runs an older release, upgrade it",
			t.named(to), slog.Int("bytes", len(frame)))
	}
	t.reports.dropped(to)
}

// PeerStatus describes the links with one member at one moment.
type PeerStatus struct {
	ID        uint64
	Addresses []string
	// Moved are the peer URLs at which the member was found, if it did not answer at Addresses.
	Moved []string
	// Linked says that frames can be sent. Since is the time of the last change of Linked.
	Linked bool
	Since  time.Time
	// Feature is the highest feature level that the member understands, by its last handshake. It is 0 before that.
	Feature uint64
	// Receiving says that a link for frames from this member is open.
	Receiving bool
	// RoundTrip is the time between the newest answered ping and its answer, with the time in queues. It is 0 if none
	// was answered.
	RoundTrip time.Duration
	// QueuedBytes is the size of the frames that wait to be written.
	QueuedBytes int64
	// The counters continue over several links. FramesDropped includes the frames in the queue of a link that broke.
	FramesSent, BytesSent, FramesDropped uint64
	// BytesReceived counts the bytes of frames. LinksLost counts the links to the member that ended, and LinksBroken
	// those from it. Links that this member ended, to stop or to replace them by newer ones, do not count.
	BytesReceived, LinksLost, LinksBroken uint64
}

// Status describes all peers, by id.
func (t *Transport) Status() []PeerStatus {
	t.mu.RLock()
	defer t.mu.RUnlock()
	all := make([]PeerStatus, 0, len(t.peers))
	for id, p := range t.peers { // sorted below
		s := p.status()
		s.Receiving = t.acceptor.receiving(id)
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b PeerStatus) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// guard closes c when ctx is done. The function that it returns closes c too, and ends the guard with its goroutine.
func guard(ctx context.Context, c io.Closer) (release func()) {
	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = c.Close()
		close(ended)
	})
	return func() {
		if !stop() {
			<-ended
		}
		_ = c.Close()
	}
}

// errNoAddress says that a peer has no address to dial.
var errNoAddress = errors.New("member has no peer URL")

// wrap adds to an error what was being done.
func wrap(doing string, err error) error {
	return fmt.Errorf("%s: %w", doing, err)
}
