// Package quorum implements the protocol between the servers of a ZooKeeper (org.apache.zookeeper.server.quorum), for
// an observer and for its leader. The leader speaks it on the first port of its server line. Servers vote on the second
// port.
package quorum

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// PacketType is the type of a packet (org.apache.zookeeper.server.quorum.Leader).
type PacketType int32

// The types. → is a packet to the leader, and ← one from the leader.
const (
	TypeRequest           PacketType = 1  // → a client's request
	TypeProposal          PacketType = 2  // ← a transaction that may be committed
	TypeAck               PacketType = 3  // → everything up to NewLeader has arrived
	TypeCommit            PacketType = 4  // ← a transaction that was proposed is committed
	TypePing              PacketType = 5  // ← and → as an answer
	TypeRevalidate        PacketType = 6  // → asks whether a session is open; ← the answer
	TypeSync              PacketType = 7  // ← everything that was committed before the request has been sent
	TypeInform            PacketType = 8  // ← a committed transaction
	TypeNewLeader         PacketType = 10 // ← the transactions that were missing have been sent
	TypeFollowerInfo      PacketType = 11 // → begins the connection of a voter
	TypeUpToDate          PacketType = 12 // ← clients may be served
	TypeDiff              PacketType = 13 // ← the missing transactions follow
	TypeTruncate          PacketType = 14 // ← the leader does not have the last transactions of this server
	TypeSnapshot          PacketType = 15 // ← all znodes and sessions follow
	TypeObserverInfo      PacketType = 16 // → begins the connection
	TypeLeaderInfo        PacketType = 17 // ← the epoch of the leader
	TypeAckEpoch          PacketType = 18 // → the last transaction that this server has
	TypeInformAndActivate PacketType = 19 // ← a committed change of the servers
)

// Packet is a message between servers (org.apache.zookeeper.server.quorum.QuorumPacket).
type Packet struct {
	Type PacketType
	Zxid int64
	// Data is nil if the packet has null there.
	Data []byte
	// Identities are those of the client, if the packet is its request.
	Identities []Identity
}

// Identity is an authenticated identity of a client (org.apache.zookeeper.data.Id).
type Identity struct{ Scheme, ID string }

const (
	// dataMax limits the data of a packet. ZooKeeper accepts transactions up to a little more than jute.maxbuffer,
	// which operators raise to some MiB.
	dataMax = 256 << 20
	// identitiesMax limits the identities of a packet, and identityMax the bytes of each part of one.
	identitiesMax, identityMax = 1024, 64 << 10
)

// ErrPacket says that the other side does not speak the protocol of ZooKeeper's servers.
var ErrPacket = errors.New("not a packet of ZooKeeper's servers")

// Append appends the encoded packet to b.
func (p *Packet) Append(b []byte) []byte {
	b = jute.AppendInt64(jute.AppendInt32(b, int32(p.Type)), p.Zxid)
	b = jute.AppendBytes(b, p.Data)
	if len(p.Identities) == 0 {
		return jute.AppendInt32(b, -1)
	}
	b = jute.AppendInt32(b, int32(len(p.Identities)))
	for _, id := range p.Identities {
		b = jute.AppendString(jute.AppendString(b, id.Scheme), id.ID)
	}
	return b
}

// readPacket reads the next packet. A packet does not begin with its length, so it is read field by field.
func readPacket(in *bufio.Reader) (Packet, error) {
	if _, err := in.Peek(1); err != nil {
		return Packet{}, err
	}
	var head [4 + 8]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return Packet{}, noEOF(err)
	}
	p := Packet{Type: PacketType(binary.BigEndian.Uint32(head[:])), Zxid: int64(binary.BigEndian.Uint64(head[4:]))}
	var err error
	if p.Data, err = readBuffer(in, dataMax); err != nil {
		return p, err
	}
	count, err := readInt32(in)
	if err != nil {
		return p, err
	}
	if count > identitiesMax {
		return p, fmt.Errorf("%w: %d identities", ErrPacket, count)
	}
	for range max(count, 0) {
		var scheme, id []byte
		if scheme, err = readBuffer(in, identityMax); err == nil {
			id, err = readBuffer(in, identityMax)
		}
		if err != nil {
			return p, err
		}
		p.Identities = append(p.Identities, Identity{jute.Text(scheme), jute.Text(id)})
	}
	return p, nil
}

func readInt32(in io.Reader) (int32, error) {
	var b [4]byte
	_, err := io.ReadFull(in, b[:])
	return int32(binary.BigEndian.Uint32(b[:])), noEOF(err)
}

// readBuffer reads the length of a buffer or string, and its bytes. It returns nil for null. Memory for a long one is
// allocated as the bytes arrive, so that a wrong length takes none.
func readBuffer(in *bufio.Reader, lengthMax int32) ([]byte, error) {
	n, err := readInt32(in)
	switch {
	case err != nil || n == -1:
		return nil, err
	case n < -1 || n > lengthMax:
		return nil, fmt.Errorf("%w: a field of %d bytes", ErrPacket, n)
	}
	const atOnce = 1 << 20
	if n <= atOnce {
		b := make([]byte, n)
		_, err := io.ReadFull(in, b)
		return b, noEOF(err)
	}
	var b bytes.Buffer
	_, err = io.CopyN(&b, in, int64(n))
	return b.Bytes(), noEOF(err)
}

// noEOF returns the error for a connection that ended within a packet. That must not pass for a complete stream.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return io.ErrUnexpectedEOF
	}
	return err
}
