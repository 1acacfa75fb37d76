package server

import (
	"encoding/binary"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// These are the sizes in bytes of the largest request that any flag allows, at each step through the program. Each step
// may add a little. The members of a cluster may have different flags, so what they accept from each other does not
// depend on flags.
const (
	// In a protocol server: --max-request-bytes and --zookeeper-jute-maxbuffer.
	requestMax = config.RequestBytesMax
	// As a command, with its caller; see commandBytes.
	commandMax = requestMax*etcd.CommandNinths/9 + callerBytes
	// Alone in an entry of the log and a message of raft, or in the frame that forwards it.
	frameMax = commandMax + consensus.OverheadBytes
	// In a batch of the log, which is written when it fills a segment.
	batchMax = wal.DefaultSegmentBytes + frameMax
)

// reportMax is the largest report of a member to the leader about its sessions: an id and an age for each connection.
const reportMax = config.ConnectionsMax * (8 + binary.MaxVarintLen64)

// This does not compile if a step accepts less. Steps that are not listed have no limit for a single request: a queue,
// window or message with free space takes a request of any size.
const (
	_ = uint(transport.FrameBytesMax - frameMax)
	_ = uint(transport.FrameBytesMax - reportMax)
	_ = uint(wal.BatchBytesMax - batchMax)
)

// callerBytes is the limit for the caller in a command: a user, or all identities that a ZooKeeper client has proven.
const callerBytes = 512 << 10

// commandBytes returns the largest size of a command that is made from a request of this size. Commands of ZooKeeper
// clients are not larger either.
func commandBytes(request int64) int { return int(request*etcd.CommandNinths/9 + callerBytes) }
