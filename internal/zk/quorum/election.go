package quorum

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// Between two servers there is one connection for elections, which the server with the higher number has opened. A
// server with a lower number connects all the same: it then says where it can be reached, and the other one connects to
// that address (org.apache.zookeeper.server.quorum.QuorumCnxManager).

// The versions of the message that begins a connection. In the second one, a server can have several addresses.
const (
	electionVersion          = -65536
	electionVersionAddresses = -65535
)

const (
	// electionAddressMax limits the address in the first message.
	electionAddressMax = 2048
	// ballotMax limits a vote, which can have the configuration of the ensemble.
	ballotMax = 512 << 10
	// ballotBytes is the size of a vote without a configuration.
	ballotBytes = 40
)

// ErrElection says that the other side does not speak the protocol of elections.
var ErrElection = errors.New("not a message of ZooKeeper's elections")

// ReadElectionHello reads the message with which a server begins a connection: its number, and the port where it
// listens for elections. The port is empty for a server older than 3.5.
func ReadElectionHello(in io.Reader) (id int64, port string, err error) {
	var b [8]byte
	if _, err := io.ReadFull(in, b[:]); err != nil {
		return 0, "", err
	}
	version := int64(binary.BigEndian.Uint64(b[:]))
	switch {
	case version >= 0:
		return version, "", nil
	case version != electionVersion && version != electionVersionAddresses:
		return 0, "", fmt.Errorf("%w: version %d", ErrElection, version)
	}
	if _, err := io.ReadFull(in, b[:]); err != nil {
		return 0, "", noEOF(err)
	}
	id = int64(binary.BigEndian.Uint64(b[:]))
	n, err := readInt32(in)
	if err != nil {
		return 0, "", err
	}
	if n <= 0 || n > electionAddressMax {
		return 0, "", fmt.Errorf("%w: an address of %d bytes", ErrElection, n)
	}
	text := make([]byte, n)
	if _, err := io.ReadFull(in, text); err != nil {
		return 0, "", noEOF(err)
	}
	address, _, _ := strings.Cut(string(text), "|")
	if _, port, err = net.SplitHostPort(address); err != nil {
		return 0, "", fmt.Errorf("%w: the address %q", ErrElection, address)
	}
	return id, port, nil
}

// AppendElectionHello appends the message with which a server begins a connection.
func AppendElectionHello(b []byte, id int64, address string) []byte {
	return jute.AppendString(jute.AppendInt64(jute.AppendInt64(b, electionVersion), id), address)
}

// AppendVote appends the vote of a server that follows a leader, or leads itself. An observer follows the leader that
// most voters name.
func AppendVote(b []byte, leader int64, leads bool) []byte {
	const following, leading, round = 1, 2, 1
	state := int32(following)
	if leads {
		state = leading
	}
	// Zxid and epoch are the same in all votes, because votes only count together if they are equal.
	b = jute.AppendInt64(jute.AppendInt32(jute.AppendInt32(b, ballotBytes), state), leader)
	b = jute.AppendInt64(jute.AppendInt64(jute.AppendInt64(b, 0), round), 0)
	return jute.AppendInt32(b, 1)
}

// Vote is the message of a server that looks for its leader. From ZooKeeper 3.5, it ends with that server's
// configuration (FastLeaderElection.buildMsg).
type Vote []byte

// ReadVote waits for a Vote.
func ReadVote(in *bufio.Reader) (Vote, error) {
	n, err := readInt32(in)
	if err != nil {
		return nil, err
	}
	if n <= 0 || n > ballotMax {
		return nil, fmt.Errorf("%w: a vote of %d bytes", ErrElection, n)
	}
	vote := make(Vote, n)
	_, err = io.ReadFull(in, vote)
	return vote, noEOF(err)
}

// LacksServer reports whether the vote has server lines, but none with this number.
func (v Vote) LacksServer(number int64) bool {
	return bytes.Contains(v, []byte("server.")) && !bytes.Contains(v, fmt.Appendf(nil, "server.%d=", number))
}

// ElectionTimeout is how long a server may take for the first message of a connection.
const ElectionTimeout = 10 * time.Second
