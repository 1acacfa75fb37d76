package transport

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// peer is the sending side of the links to one member.
type peer struct {
	id uint64
	// redial says that dialing may succeed now, and jobs that a snapshot waits. Each holds one token.
	redial, jobs chan struct{}
	// stop ends the goroutines of the peer. It is nil until they are started. It is written under Transport.mu while
	// the peer is in the table, and read by the goroutine that has removed the peer from it.
	stop context.CancelFunc

	// reportedDown says that, by the log, the member is not connected. Only runPeer uses it.
	reportedDown bool

	// bulk has the frames of SendBulk, and quick those of Send.
	bulk, quick *queue

	roundTripNS   atomic.Int64
	framesSent    atomic.Uint64
	bytesSent     atomic.Uint64
	framesDropped atomic.Uint64
	bytesReceived atomic.Uint64
	linksLost     atomic.Uint64
	linksBroken   atomic.Uint64
	feature       atomic.Uint64
	// roundTrips takes the round-trip time of each ping, in seconds. It is set before the peer is started.
	roundTrips observer

	mu        sync.Mutex
	addresses []string // from the membership
	// unlisted says that the addresses do not come from the membership; see MarkUnlisted.
	unlisted       bool
	otherAddresses otherAddresses
	// atKnownAddress says that the member also answers at one of its known addresses, although the link goes to another
	// one.
	atKnownAddress bool
	// next counts the attempts to dial, because each attempt takes the next address.
	next  int
	since time.Time
	// link is nil if there is none.
	link *link
	// job is a snapshot that waits. busy says that one waits or is being sent.
	job    *snapshotJob
	busy   bool
	closed bool
}

// observer takes measurements.
type observer interface{ Observe(seconds float64) }

func newPeer(id uint64, addresses []string) *peer {
	return &peer{
		id:           id,
		reportedDown: true,
		bulk:         newQueue(),
		quick:        newQueue(),
		redial:       make(chan struct{}, 1),
		jobs:         make(chan struct{}, 1),
		addresses:    slices.Clone(addresses),
		since:        time.Now(),
	}
}

// sent counts a frame that was written.
func (p *peer) sent(frame []byte) {
	p.framesSent.Add(1)
	p.bytesSent.Add(uint64(len(frame) + frameHeaderBytes))
}

// up opens the queues for a new link. The addresses may have changed while the link was dialed.
func (p *peer) up(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.link, p.since, p.atKnownAddress = l, time.Now(), false
	l.leave(p.candidatesLocked())
	// The new link fulfills an earlier request to redial.
	select {
	case <-p.redial:
	default:
	}
}

// down closes the queues and drops their frames. It returns how long the link has lasted.
func (p *peer) down() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	lived := now.Sub(p.since)
	for _, q := range []*queue{p.bulk, p.quick} {
		for _, frame := range q.frames {
			q.written(frame)
		}
		p.framesDropped.Add(uint64(len(q.frames)))
		q.frames, q.idle, q.rest = nil, nil, nil
	}
	p.link, p.since = nil, now
	return lived
}

func (p *peer) nextAddress() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.candidatesLocked()
	if len(all) == 0 {
		return ""
	}
	p.next++
	return all[(p.next-1)%len(all)]
}

// dialed makes the next attempt begin with this address, because it has worked.
func (p *peer) dialed(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = max(slices.Index(p.candidatesLocked(), address), 0)
}

func (p *peer) update(addresses []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.Equal(p.otherAddresses.announced, p.addresses) && !p.unlisted {
		// The process runs at the former addresses of the membership. It is yet to move to the new ones.
		p.otherAddresses.stale = p.otherAddresses.announcedBy
	}
	p.addresses, p.unlisted = slices.Clone(addresses), false
	p.next = 0
	if p.link != nil {
		p.link.leave(p.candidatesLocked())
	}
	wait.Signal(p.redial)
}

// confirm reports whether the membership has the same addresses as p.
func (p *peer) confirm(addresses []string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	same := slices.Equal(p.addresses, addresses)
	p.unlisted = p.unlisted && !same
	return same
}

// refusedSuffix makes refusals a subject of their own in the log. Otherwise an earlier line about a lost link could
// suppress the reason.
const refusedSuffix = " refused"

// subject returns the subject of p for the line limit.
func (p *peer) subject() string { return "peer " + strconv.FormatUint(p.id, 16) }

// hosts returns the hosts for which the certificate of the member may be valid: those of the membership, and those of
// this member's configuration. What the member says about itself does not count.
func (p *peer) hosts() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append(hostsOf(p.addresses), hostsOf(p.otherAddresses.configured)...)
}

func (p *peer) status() PeerStatus {
	p.mu.Lock()
	defer p.mu.Unlock()
	return PeerStatus{
		ID:            p.id,
		Addresses:     slices.Clone(p.addresses),
		Moved:         p.movedLocked(),
		Linked:        p.link != nil,
		Since:         p.since,
		RoundTrip:     time.Duration(p.roundTripNS.Load()),
		QueuedBytes:   p.bulk.bytes.Load() + p.quick.bytes.Load(),
		FramesSent:    p.framesSent.Load(),
		BytesSent:     p.bytesSent.Load(),
		FramesDropped: p.framesDropped.Load(),
		BytesReceived: p.bytesReceived.Load(),
		LinksLost:     p.linksLost.Load(),
		LinksBroken:   p.linksBroken.Load(),
		Feature:       p.feature.Load(),
	}
}

// errAddressGone is the reason for ending a link that works.
var errAddressGone = errors.New("the address is no longer among the peer URLs")
