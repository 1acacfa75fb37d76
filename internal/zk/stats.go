package zk

import (
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// stats has the counters that srvr and mntr show for the whole server. They overflow only after centuries.
type stats struct {
	received, sent           atomic.Int64
	outstanding, connections atomic.Int64
	// rejected counts connections above a limit, authFailed refused credentials.
	rejected, authFailed atomic.Int64
	// requests counts connect requests, and returned those of clients that had a session before. silent counts
	// connections on which no request came in time, dropped those that clients have closed without closing the session.
	requests, returned, silent, dropped atomic.Int64
	// bytes counts the bytes that came from clients.
	bytes atomic.Int64
	// leadsSinceNS is when this member became the leader of others, by services.nowNS; 0 if it is not.
	leadsSinceNS atomic.Int64
	// replies has the sizes of replies.
	replies sizes
	// reads and updates have the time from the receipt of a request to its answer. updates is for commands, reads for
	// all other requests.
	reads, updates telemetry.Summary
	// pings counts the pings among the reads. It is never reset.
	pings atomic.Int64
}

// sizes has the last, the smallest and the largest of some sizes (org.apache.zookeeper.server.quorum.BufferStats). Each
// is stored plus 1, so that 0 means none.
type sizes struct{ last, least, most atomic.Int64 }

func (s *sizes) note(bytes int) {
	n := int64(bytes) + 1
	s.last.Store(n)
	for old := s.most.Load(); n > old && !s.most.CompareAndSwap(old, n); {
		old = s.most.Load()
	}
	for old := s.least.Load(); (old == 0 || n < old) && !s.least.CompareAndSwap(old, n); {
		old = s.least.Load()
	}
}

// get returns the sizes, or -1 if there was none.
func (s *sizes) get() (last, least, most int64) {
	return s.last.Load() - 1, s.least.Load() - 1, s.most.Load() - 1
}

func (s *sizes) reset() {
	s.last.Store(0)
	s.least.Store(0)
	s.most.Store(0)
}

// answered counts one answer to an item after ns nanoseconds.
func (s *stats) answered(kind itemKind, ns int64) {
	if kind == itemWrite || kind == itemHandshake {
		s.updates.Add(time.Duration(ns))
	} else {
		s.reads.Add(time.Duration(ns))
	}
}

// lead records whether this member leads others now.
func (s *stats) lead(leads bool, nowNS int64) {
	if !leads {
		s.leadsSinceNS.Store(0)
	} else {
		s.leadsSinceNS.CompareAndSwap(0, nowNS)
	}
}

// reset clears the counters, as srst asks for (org.apache.zookeeper.server.ServerStats.reset).
func (s *stats) reset() {
	s.received.Store(0)
	s.sent.Store(0)
	s.replies.reset()
	s.reads.Reset()
	s.updates.Reset()
}

// latencyMin, latencyMax and latencyMean are those of all requests.
func (s *stats) latencyMin() time.Duration {
	switch {
	case s.reads.Count() == 0:
		return s.updates.Min()
	case s.updates.Count() == 0:
		return s.reads.Min()
	}
	return min(s.reads.Min(), s.updates.Min())
}

func (s *stats) latencyMax() time.Duration { return max(s.reads.Max(), s.updates.Max()) }

func (s *stats) latencyMean() string {
	return meanMS(s.reads.Total()+s.updates.Total(), s.reads.Count()+s.updates.Count())
}

// meanMS formats a mean as ZooKeeper does (AvgMinMaxCounter.getAvg): milliseconds with up to four decimals, but at
// least one.
func meanMS(total time.Duration, count int64) string {
	mean := 0.0
	if count > 0 {
		mean = float64(total) / float64(count) / float64(time.Millisecond)
	}
	text := strings.TrimRight(strconv.FormatFloat(mean, 'f', 4, 64), "0")
	if strings.HasSuffix(text, ".") {
		text += "0"
	}
	return text
}

// connStats is what cons shows of one connection (org.apache.zookeeper.server.ServerCnxn). The connection's mutex
// guards it. That mutex is held anyway whenever something is counted.
type connStats struct {
	received, sent int64
	// operation, xid and zxid belong to the last request that was answered. xid is -1 if there was none. Pings and
	// other requests with a negative xid do not change it.
	operation string
	xid       int32
	zxid      int64
	// atNS is when it was answered, by services.nowNS. count is the number of answered requests.
	atNS                             int64
	count                            int64
	last, longest, shortest, totalNS int64
}

// newConnStats returns the figures of a new connection.
func newConnStats() connStats { return connStats{operation: "NA", xid: -1} }

// clearedConnStats returns the figures after crst. Their zxid is one that no server has.
func clearedConnStats() connStats {
	a := newConnStats()
	a.zxid = -1
	return a
}

// answered counts the answer to an item. zxid is that of the reply.
func (a *connStats) answered(operation string, it *item, zxid, nowNS int64) {
	if it.xid >= 0 {
		a.xid = it.xid
	}
	a.operation, a.zxid, a.atNS = operation, zxid, nowNS
	ns := max(nowNS-it.atNS, 0)
	if a.count == 0 || ns < a.shortest {
		a.shortest = ns
	}
	a.last, a.longest = ns, max(a.longest, ns)
	a.count++
	a.totalNS += ns
}

// operationOf returns the name that cons has for an operation (org.apache.zookeeper.server.FinalRequestProcessor).
func operationOf(op jute.OpCode) string {
	switch op {
	case jute.OpPing:
		return "PING"
	case jute.OpMulti:
		return "MULT"
	case jute.OpMultiRead:
		return "MLTR"
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateTTL, jute.OpCreateContainer, jute.OpCreateIfNotExists:
		return "CREA"
	case jute.OpDelete, jute.OpTryRemove, jute.OpRemoveRecursive:
		return "DELE"
	case jute.OpSetData:
		return "SETD"
	case jute.OpSetACL:
		return "SETA"
	case jute.OpReconfig:
		return "RECO"
	case jute.OpCloseSession:
		return "CLOS"
	case jute.OpSync:
		return "SYNC"
	case jute.OpExists:
		return "EXIS"
	case jute.OpGetData:
		return "GETD"
	case jute.OpSetWatches:
		return "SETW"
	case jute.OpSetWatches2:
		return "STW2"
	case jute.OpAddWatch:
		return "ADDW"
	case jute.OpGetACL:
		return "GETA"
	case jute.OpGetChildren, jute.OpGetChildren2, jute.OpFilteredList, jute.OpFilteredListWithStatsAndData, jute.OpListRecursive:
		return "GETC"
	case jute.OpGetAllChildrenNumber:
		return "GETACN"
	case jute.OpCheckWatches:
		return "CHKW"
	case jute.OpRemoveWatches:
		return "REMW"
	case jute.OpWhoAmI:
		return "HOMI"
	case jute.OpGetEphemerals:
		return "GETE"
	}
	return "NA"
}
