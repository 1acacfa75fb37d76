package zk

import (
	"slices"
	"strconv"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// ClickHouse speaks ZooKeeper's protocol. With its own server, ClickHouse Keeper, it uses more requests. It finds out
// which ones a server has by reading nodes that only ClickHouse Keeper has. Here these nodes are no part of the tree,
// and no list shows them. But a client that reads one by its name gets an answer, unless a client has made a node of
// that name.
//
// For some requests in a multiRead, ClickHouse Keeper and ZooKeeper differ. Clients that have read one of these nodes
// get the answers of ClickHouse Keeper, all others those of ZooKeeper.

// The nodes (ClickHouse's src/Coordination/KeeperConstants.h).
const (
	keeperFlagsPath      = "/keeper/feature_flags"
	keeperAPIVersionPath = "/keeper/api_version"
	keeperRequestPath    = "/keeper/max_request_size"
)

// keeperAPIVersion is for clients that are too old for the flags. It means that there are filtered lists and
// multiReads.
const keeperAPIVersion = "2"

// The bits of ClickHouse Keeper's feature flags, from the highest bit of the first byte on (KeeperFeatureFlags.h).
const (
	flagFilteredList = iota
	flagMultiRead
	flagCheckNotExists
	flagCreateIfNotExists
	flagRemoveRecursive
	flagMultiWatches
	flagCheckStat
	flagPersistentWatches
	flagCreateWithStats
	flagTryRemove
	flagListWithStatAndData
	flagGetChildrenRecursive
	flagCreateTTL
	flagCreateContainer
	flagMaxRequestSize
	keeperFlagCount // the number of bits
)

// keeperFeatures returns the flags of what this member can do at a feature level.
func keeperFeatures(level uint64) []byte {
	flags := make([]byte, (keeperFlagCount+7)/8)
	for bit := range keeperFlagCount {
		switch bit {
		case flagCheckNotExists, flagCreateIfNotExists, flagRemoveRecursive, flagCheckStat, flagTryRemove:
			if level < command.LevelClickHouse {
				continue
			}
		}
		flags[bit/8] |= 0x80 >> (bit % 8)
	}
	return flags
}

// keeperNode returns the data of one of these nodes; false if path is none of them.
func keeperNode(path string, v state.View, requestBytes int) (data []byte, is bool) {
	switch path {
	case keeperFlagsPath:
		if now := v.Following(); now.IsCopy() { // The followed ZooKeeper does the writes.
			return keeperFeatures(command.LevelClickHouse - 1), true
		}
		return keeperFeatures(v.Level()), true
	case keeperAPIVersionPath:
		return []byte(keeperAPIVersion), true
	case keeperRequestPath:
		return strconv.AppendInt(nil, int64(requestBytes), 10), true
	}
	return nil, false
}

// isClickHouseWrite reports whether the request is a write that only ClickHouse Keeper's clients send.
func (r *request) isClickHouseWrite() bool {
	return r.class == classWrite && (r.header.Op.IsClickHouse() || slices.ContainsFunc(r.replies, jute.OpCode.IsClickHouse))
}

// allowsClickHouse reports whether all members understand the writes that only ClickHouse Keeper's clients send. Once
// it is true, it stays so.
func (s *services) allowsClickHouse() bool {
	if !s.clickHouse.Load() {
		s.notifier.read(func(v state.View) { s.clickHouse.Store(v.Level() >= command.LevelClickHouse) })
	}
	return s.clickHouse.Load()
}

// clickHouseRead has the parameters, beside the path, of a read that only ClickHouse Keeper's clients send.
type clickHouseRead struct {
	only        jute.ListFilter
	stats, data bool
	most        uint32
	check       *command.Check
}

// decodeClickHouse reads the body of a read that only ClickHouse Keeper's clients send.
func decodeClickHouse(r *jute.Reader, op jute.OpCode) readOp {
	switch op {
	case jute.OpListRecursive:
		var m jute.PathLimitRequest
		m.Decode(r)
		return readOp{op: op, path: m.Path, extended: &clickHouseRead{most: m.Max}}
	case jute.OpCheckNotExists, jute.OpCheckStat:
		check := translateCheck(op, r)
		return readOp{op: op, path: check.Path, extended: &clickHouseRead{check: check}}
	}
	var m jute.FullListRequest
	if op == jute.OpFilteredList {
		m.FilteredListRequest.Decode(r)
	} else {
		m.Decode(r)
	}
	o := readOp{op: op, path: m.Path, extended: &clickHouseRead{only: m.Only, stats: m.Stats, data: m.Data}}
	if m.Watch {
		o.sets = watchKindOf(op)
	}
	return o
}

// readClickHouse carries out one such read. A list with Stats or data, or of only the ephemeral or persistent
// children, fails if the caller may not read one of the children.
func (s *readResult) readClickHouse(v state.View, c *command.Caller, o *readOp) {
	w := o.extended
	switch {
	case w.check != nil:
		s.code = v.Check(c, w.check)
	case o.op == jute.OpListRecursive:
		s.code = v.EachBelow(c, o.path, func(path string) bool {
			if uint64(len(s.names)) == uint64(w.most) {
				return false
			}
			return s.add(path, nil)
		})
	case w.only == jute.ListAll && !w.stats && !w.data:
		s.names, s.stat, s.code = v.Children(c, o.path)
	default:
		s.stat, s.code = v.EachChild(c, o.path, func(name string, stat state.Stat, data []byte) bool {
			isEphemeral := stat.EphemeralOwner != 0
			if w.only == jute.ListPersistent && isEphemeral || w.only == jute.ListEphemeral && !isEphemeral {
				return true
			}
			if w.stats {
				s.stats = append(s.stats, wireStat(&stat))
			}
			if !w.data {
				return s.add(name, nil)
			}
			s.values = append(s.values, data)
			return s.add(name, data)
		})
	}
}

// add adds a name to a list that may become long. It returns false if the list has become too long.
func (s *readResult) add(name string, data []byte) bool {
	s.names = append(s.names, name)
	s.bytes += resultEntryBytes + len(name) + len(data)
	return s.bytes <= multiReadMax
}

// appendClickHouse adds the result of a read that ZooKeeper does not have, or not in a multiRead.
func appendClickHouse(b []byte, op jute.OpCode, s *readResult) []byte {
	children := jute.GetChildren2Response{Children: notNull(s.names), Stat: wireStat(&s.stat)}
	switch op {
	case jute.OpExists:
		return children.Stat.Append(b)
	case jute.OpGetChildren2, jute.OpFilteredList:
		return children.Append(b)
	case jute.OpFilteredListWithStatsAndData:
		return (&jute.FullListResponse{GetChildren2Response: children, Stats: s.stats, Data: s.values}).Append(b)
	case jute.OpListRecursive:
		return jute.AppendStrings(b, children.Children)
	}
	return b // A check has no body.
}
