package quorum

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// Observer is a connection to the leader of a ZooKeeper, as one of its observers
// (org.apache.zookeeper.server.quorum.Observer). The leader sends each committed transaction. It never waits for an
// observer, and keeps in memory what the observer has not read yet. So call Next again without delay.
type Observer struct {
	// Epoch is the high half of the zxids that this leader assigns.
	Epoch int64

	conn limitedConn
	in   *bufio.Reader
	// proposed are transactions that are not committed yet, in order.
	proposed []Packet
	// reads is conn with the limit for reading.
	reads limitedConn
	// joined says that this observer has acknowledged NewLeader. If it sends any other packet before that, the leader
	// closes the connection.
	joined bool
	// upToDate says that the leader has sent UpToDate. Next returns no earlier ping, so a snapshot is older than each
	// ping that it returns. ZooKeeper 3.4 queues pings while it still writes the snapshot.
	upToDate bool
	// diffEnd is the zxid that TypeDiff has announced.
	diffEnd int64

	mu sync.Mutex // held while a packet is written
}

// ErrNotLeader says that a server closed the connection at once. A leader without followers does so, and a server that
// wants TLS or a login.
var ErrNotLeader = errors.New("it does not lead, or closes the connection for another reason (see okapi follow check)")

// protocolVersion is that of all servers since 3.4.
const protocolVersion = 0x10000

// Observe begins to observe the leader at the other end of a connection. id is a number that no server of the ensemble
// has. last is the zxid of the last transaction that okapi has, and the leader sends those after it. With 0, it begins
// with a snapshot. silence is the longest time without a packet from the leader. It is half as long once this
// observer is up to date, like the usual syncLimit and initLimit.
func Observe(conn net.Conn, id, last int64, silence time.Duration) (*Observer, error) {
	o := &Observer{conn: limitedConn{conn, silence}, reads: limitedConn{conn, silence}}
	o.in = bufio.NewReaderSize(&o.reads, 256<<10)
	// An epoch of 0 does not change what a new leader proposes. A configuration of version 0 is older than any.
	info := jute.AppendInt64(jute.AppendInt32(jute.AppendInt64(nil, id), protocolVersion), 0)
	if err := o.Send(&Packet{Type: TypeObserverInfo, Data: info}); err != nil {
		return nil, err
	}
	leader, err := readPacket(o.in)
	if errors.Is(err, io.EOF) {
		return nil, ErrNotLeader
	}
	if err == nil && leader.Type != TypeLeaderInfo {
		err = fmt.Errorf("%w: type %d instead of the leader's epoch", ErrPacket, leader.Type)
	}
	if err != nil {
		return nil, err
	}
	o.Epoch = leader.Zxid >> 32
	const noEpoch = -1 // The leader then does not count this server for its majority.
	return o, o.Send(&Packet{Type: TypeAckEpoch, Zxid: last, Data: jute.AppendInt32(nil, noEpoch)})
}

// RemoteIP returns the address of the leader, without its port.
func (o *Observer) RemoteIP() string {
	host, _, _ := net.SplitHostPort(o.conn.RemoteAddr().String()) // A pipe has none.
	return host
}

// Send sends a packet. Several goroutines may call it.
func (o *Observer) Send(p *Packet) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, err := o.conn.Write(p.Append(nil))
	return err
}

// limitedConn is a connection on which each read and each write has a time limit.
type limitedConn struct {
	net.Conn
	limit time.Duration
}

// Read implements io.Reader.
func (c limitedConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.limit)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

// Write implements io.Writer.
func (c limitedConn) Write(b []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(c.limit)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// Close ends the connection.
func (o *Observer) Close() error { return o.conn.Close() }

// Event is what the leader has sent.
type Event struct {
	// Type is one of these:
	//   - TypeSnapshot: the snapshot follows. Call ReadSnapshot.
	//   - TypeTruncate: okapi has transactions after Zxid that the leader does not have.
	//   - TypeInform: Data is a committed transaction.
	//   - TypeNewLeader: Data is the configuration with the ZooKeeper's servers; empty before version 3.5. Zxid is
	//     where the catch-up from the log should have ended; 0 without one.
	//   - TypeUpToDate: requests may be sent from now on.
	//   - TypePing: the leader has sent all transactions up to Zxid.
	//   - TypeSync and TypeRevalidate: the answer to such a packet, in Data.
	Type PacketType
	Zxid int64
	Data []byte
}

// Next returns the next event. The caller answers a ping with AnswerPing.
func (o *Observer) Next() (Event, error) {
	for {
		p, err := readPacket(o.in)
		if err != nil {
			return Event{}, err
		}
		switch p.Type {
		case TypeProposal:
			o.proposed = append(o.proposed, p)
		case TypeCommit:
			if len(o.proposed) == 0 || o.proposed[0].Zxid != p.Zxid {
				return Event{}, fmt.Errorf("%w: a commit of %#x, which was not proposed before", ErrPacket, p.Zxid)
			}
			data := o.proposed[0].Data
			o.proposed = o.proposed[1:]
			return Event{TypeInform, p.Zxid, data}, nil
		case TypeInformAndActivate:
			const suggestedLeader = 8 // bytes before the transaction
			if len(p.Data) < suggestedLeader {
				return Event{}, fmt.Errorf("%w: a change of the servers in %d bytes", ErrPacket, len(p.Data))
			}
			return Event{TypeInform, p.Zxid, p.Data[suggestedLeader:]}, nil
		case TypeNewLeader:
			if err := o.Send(&Packet{Type: TypeAck, Zxid: p.Zxid}); err != nil {
				return Event{}, err
			}
			o.joined = true
			return Event{p.Type, o.diffEnd, p.Data}, nil
		case TypeDiff:
			o.diffEnd = p.Zxid
		case TypeUpToDate:
			o.upToDate, o.reads.limit = true, o.conn.limit/2
			return Event{p.Type, p.Zxid, p.Data}, nil
		case TypePing:
			if o.upToDate {
				return Event{p.Type, p.Zxid, p.Data}, nil
			}
			if o.joined { // The leader drops an observer that is silent for syncLimit.
				if err := o.AnswerPing(p.Zxid, nil); err != nil {
					return Event{}, err
				}
			}
		case TypeInform, TypeSnapshot, TypeTruncate, TypeSync, TypeRevalidate:
			return Event{p.Type, p.Zxid, p.Data}, nil
		default:
			return Event{}, fmt.Errorf("%w: type %d", ErrPacket, p.Type)
		}
	}
}

// ReadSnapshot writes the snapshot that the leader sends to a file. Call it after TypeSnapshot.
func (o *Observer) ReadSnapshot(to io.Writer) error {
	return copySnapshot(to, o.in)
}

// ActiveSession is a session whose client has sent something since the last ping.
type ActiveSession struct {
	ID        int64
	TimeoutMS int32
}

// AnswerPing answers a ping. The leader expires sessions that no server reports as active.
func (o *Observer) AnswerPing(zxid int64, active []ActiveSession) error {
	b := make([]byte, 0, len(active)*(8+4))
	for _, s := range active {
		b = jute.AppendInt32(jute.AppendInt64(b, s.ID), s.TimeoutMS)
	}
	return o.Send(&Packet{Type: TypePing, Zxid: zxid, Data: b})
}
