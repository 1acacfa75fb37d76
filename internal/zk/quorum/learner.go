package quorum

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// Learner is a connection from an observer of a ZooKeeper to this server, which leads it
// (org.apache.zookeeper.server.quorum.LearnerHandler).
type Learner struct {
	// ID is the number of the observer (myid). Last is the zxid of the last transaction that it has; 0 if it has none.
	ID, Last int64
	// IsOld says that it is a ZooKeeper 3.4, which sends no version of its configuration.
	IsOld bool

	conn limitedConn // for writing
	from limitedConn // for reading
	in   *bufio.Reader
	mu   sync.Mutex // held while something is written
}

// OkapiID is the number with which okapi observes a ZooKeeper.
const OkapiID = 126

// ErrVoter says that a server wants a vote in elections.
var ErrVoter = errors.New("its zoo.cfg makes it a voter: add peerType=observer there, and :observer to its own server line, and start it again")

// ErrNewer says that a server has transactions, or an epoch, that this cluster does not know.
var ErrNewer = errors.New("it has run without this cluster, and may have writes that okapi lacks: " +
	"copy what you need, move the directory version-2 out of its dataDir and dataLogDir, and start it again")

// Accept begins to lead the observer at the other end of a connection. epoch is the high half of the zxids to come.
// silence is the longest time without a packet from the observer. refuse gets the last epoch that the server has
// accepted. Its error is returned before the server learns the new one, which it would keep.
// With it, ErrVoter and ErrNewer, the Learner only has its ID.
func Accept(conn net.Conn, epoch int64, silence time.Duration, refuse func(id, accepted int64) error) (*Learner, error) {
	l := &Learner{conn: limitedConn{conn, silence}, from: limitedConn{conn, silence}}
	l.in = bufio.NewReader(&l.from)
	const idBytes, oldInfoBytes = 8, 12
	info, err := l.Next()
	isVoter := info.Type == TypeFollowerInfo
	switch {
	case err != nil:
		return nil, err
	case info.Type != TypeObserverInfo && !isVoter || len(info.Data) < idBytes:
		return nil, fmt.Errorf("%w: type %d instead of the number of an observer", ErrPacket, info.Type)
	}
	l.ID, l.IsOld = int64(binary.BigEndian.Uint64(info.Data)), len(info.Data) <= oldInfoBytes
	switch refusal := refuse(l.ID, info.Zxid>>32); {
	case refusal != nil:
		return l, refusal
	case isVoter:
		return l, ErrVoter
	case info.Zxid>>32 > epoch:
		return l, ErrNewer
	}
	if err := l.Send(&Packet{Type: TypeLeaderInfo, Zxid: epoch << 32, Data: jute.AppendInt32(nil, protocolVersion)}); err != nil {
		return nil, err
	}
	last, err := l.Next()
	if err == nil && last.Type != TypeAckEpoch {
		err = fmt.Errorf("%w: type %d instead of the last zxid", ErrPacket, last.Type)
	}
	l.Last = last.Zxid
	return l, err
}

// SnapshotEnd is what the leader writes after a snapshot.
func SnapshotEnd() []byte { return jute.AppendString(nil, snapshotEnd) }

// Silence changes the longest time without a packet from the observer. Call it from the goroutine that calls Next.
func (l *Learner) Silence(longest time.Duration) { l.from.limit = longest }

// Next returns the next packet of the observer.
func (l *Learner) Next() (Packet, error) { return readPacket(l.in) }

// Send sends a packet. Several goroutines may call it.
func (l *Learner) Send(p *Packet) error {
	_, err := l.Write(p.Append(nil))
	return err
}

// Write writes encoded packets, or a part of a snapshot. An observer that takes nothing for too long gets an error.
func (l *Learner) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn.Write(b)
}

// CloseWrite tells the observer that the connection ends. Next goes on until the observer has closed it too.
func (l *Learner) CloseWrite() error {
	if half, is := l.conn.Conn.(interface{ CloseWrite() error }); is {
		return half.CloseWrite()
	}
	return l.Close()
}

// Close ends the connection.
func (l *Learner) Close() error { return l.conn.Close() }
