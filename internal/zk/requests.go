package zk

import (
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// row describes a kind of request.
type row struct {
	name  string
	class class
	auth.Request
}

var (
	readRow  = auth.Request{Who: auth.PerItem, Cost: auth.Found, Budget: auth.Frames}
	writeRow = auth.Request{Who: auth.PerItem, Cost: auth.Write, Budget: auth.Frames}
	openRow  = auth.Request{Who: auth.Everybody, Cost: auth.Little, Budget: auth.Frames}
	watchRow = auth.Request{Who: auth.PerItem, Cost: auth.Waits, Budget: "`--zookeeper-max-watches`"}
)

// opAt is the index of opcode 0 in rows. Some opcodes are negative.
const opAt = 11

// rows are all requests that are served, by opcode. A request without a row has classUnknown, and its connection is
// closed.
var rows = [...]row{
	opAt + jute.OpCreate:            {"create", classWrite, writeRow},
	opAt + jute.OpCreate2:           {"create2", classWrite, writeRow},
	opAt + jute.OpCreateContainer:   {"createContainer", classWrite, writeRow},
	opAt + jute.OpCreateTTL:         {"createTTL", classWrite, writeRow},
	opAt + jute.OpDelete:            {"delete", classWrite, writeRow},
	opAt + jute.OpSetData:           {"setData", classWrite, writeRow},
	opAt + jute.OpSetACL:            {"setACL", classWrite, writeRow},
	opAt + jute.OpMulti:             {"multi", classWrite, writeRow},
	opAt + jute.OpCreateIfNotExists: {"createIfNotExists", classWrite, writeRow},
	opAt + jute.OpRemoveRecursive:   {"removeRecursive", classWrite, writeRow},
	opAt + jute.OpTryRemove:         {"tryRemove", classWrite, writeRow},
	opAt + jute.OpCloseSession:      {"closeSession", classWrite, auth.Request{Who: auth.Everybody, Cost: auth.Write, Budget: auth.Frames}},

	opAt + jute.OpExists:                       {"exists", classRead, readRow},
	opAt + jute.OpGetData:                      {"getData", classRead, readRow},
	opAt + jute.OpGetACL:                       {"getACL", classRead, readRow},
	opAt + jute.OpGetChildren:                  {"getChildren", classRead, readRow},
	opAt + jute.OpGetChildren2:                 {"getChildren2", classRead, readRow},
	opAt + jute.OpMultiRead:                    {"multiRead", classRead, readRow},
	opAt + jute.OpGetAllChildrenNumber:         {"getAllChildrenNumber", classRead, readRow},
	opAt + jute.OpGetEphemerals:                {"getEphemerals", classRead, readRow},
	opAt + jute.OpFilteredList:                 {"filteredList", classRead, readRow},
	opAt + jute.OpFilteredListWithStatsAndData: {"filteredListWithStatsAndData", classRead, readRow},
	opAt + jute.OpListRecursive:                {"listRecursive", classRead, readRow},
	opAt + jute.OpCheckNotExists:               {"checkNotExists", classRead, readRow},
	opAt + jute.OpCheckStat:                    {"checkStat", classRead, readRow},

	opAt + jute.OpPing:   {"ping", classConnection, openRow},
	opAt + jute.OpWhoAmI: {"whoAmI", classConnection, openRow},

	opAt + jute.OpSetWatches:    {"setWatches", classWatch, watchRow},
	opAt + jute.OpSetWatches2:   {"setWatches2", classWatch, watchRow},
	opAt + jute.OpAddWatch:      {"addWatch", classWatch, watchRow},
	opAt + jute.OpRemoveWatches: {"removeWatches", classWatch, watchRow},
	opAt + jute.OpCheckWatches:  {"checkWatches", classWatch, watchRow},

	opAt + jute.OpSync:     {"sync", classSync, openRow},
	opAt + jute.OpReconfig: {"reconfig", classReconfig, auth.Request{Who: "callers that may write `/zookeeper/config`", Cost: auth.Write, Budget: auth.Frames}},
	opAt + jute.OpAuth:     {"auth", classAuth, openRow},
	opAt + jute.OpSASL:     {"sasl", classSASL, openRow},
}

// classOf sorts the opcodes.
func classOf(op jute.OpCode) class {
	if at := int64(op) + opAt; at >= 0 && at < int64(len(rows)) {
		return rows[at].class
	}
	return classUnknown
}

// Requests are the requests of ZooKeeper's protocol, by the names that its clients have for them.
func Requests() map[string]auth.Request {
	all := map[string]auth.Request{}
	for _, r := range rows {
		if r.class != classUnknown {
			all[r.name] = r.Request
		}
	}
	return all
}

// Words are the four-letter words.
func Words() map[string]auth.Request {
	all := map[string]auth.Request{}
	for name, w := range words {
		r := auth.Request{Who: auth.Listed, Cost: auth.Little, Budget: auth.Unbounded}
		if w.large {
			r.Cost, r.Budget = auth.Found, auth.Turn
		}
		if name == wordAlways {
			r.Who = auth.Everybody
		}
		if w.answer != nil {
			all[name] = r
		}
	}
	return all
}
