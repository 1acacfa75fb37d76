package state

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Quotas are ZooKeeper's (org.apache.zookeeper.Quotas, StatsTrack). The znode /zookeeper/quota/a/zookeeper_limits
// limits the subtree of /a. Its sibling zookeeper_stats says how large the subtree is, including /a itself.
//
// Both are ordinary znodes that clients create and read. The data of the second one is updated here: the store gets a
// new version of the znode, but its Stat does not change, and there is no event. Only the deepest limit at or above a
// znode counts, both for the statistics and for the checks.
const (
	limitsName = "zookeeper_limits"
	statsName  = "zookeeper_stats"
)

// Names of fields in the data of both nodes.
const (
	quotaCount     = "count"
	quotaBytes     = "bytes"
	quotaCountHard = "countHardLimit"
	quotaBytesHard = "byteHardLimit"
)

// quotaDataMax is how much of the data of a quota znode is read from feature level 4 on. ZooKeeper writes less than
// that. Without a limit, every write below a quota would go through all the data that a client has put there.
const quotaDataMax = 256

// quotaFields is the data of a quota node: values by their names.
type quotaFields map[string]int64

// readQuota returns the fields of a quota node.
func (m *Machine) readQuota(z *znode) quotaFields {
	if m.level >= command.LevelCommandBounds && len(z.data) > quotaDataMax {
		return parseQuota(z.data[:quotaDataMax])
	}
	return parseQuota(z.data)
}

// parseQuota reads fields that are separated by ',' or ';'. It leaves out invalid fields, which then are unset.
func parseQuota(data []byte) quotaFields {
	f := quotaFields{}
	for _, pair := range strings.FieldsFunc(string(data), func(r rune) bool { return r == ',' || r == ';' }) {
		name, rest, _ := strings.Cut(pair, "=")
		number, _, _ := strings.Cut(rest, "=") // "bytes=5=" has its second = for the sake of old readers
		if v, err := strconv.ParseInt(number, 10, 64); err == nil {
			f[name] = v
		}
	}
	return f
}

// get returns the value of a field; -1 means unset, which is a value too.
func (f quotaFields) get(name string) int64 {
	if v, set := f[name]; set {
		return v
	}
	return -1
}

// format writes the fields as ZooKeeper does: count and bytes first, for old readers, and an
// extra '=' before the others that makes those readers stop.
func (f quotaFields) format() []byte {
	b := append([]byte(quotaCount), '=')
	b = strconv.AppendInt(b, f.get(quotaCount), 10)
	b = append(b, ","+quotaBytes+"="...)
	b = strconv.AppendInt(b, f.get(quotaBytes), 10)
	first := true
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if name == quotaCount || name == quotaBytes {
			continue
		}
		if first {
			b, first = append(b, '='), false
		}
		b = append(b, ";"+name+"="...)
		b = strconv.AppendInt(b, f[name], 10)
	}
	return b
}

// quotaOf returns the deepest node at or above path that has a limit, or the empty string. The root has none.
func (m *Machine) quotaOf(path string) string {
	if m.node(quotaPath).children == 0 {
		return "" // nearly always
	}
	for home := m.nearestNode(quotaPath + path); home != quotaPath; home = ParentOf(home) {
		m.steps.count(len(home))
		if m.node(home+"/"+limitsName) != nil {
			return home[len(quotaPath):]
		}
	}
	return ""
}

// mayGrow says whether a znode may be created (old is nil) or set, with this many bytes. It returns QuotaExceeded if
// the whole tree is full, or because of a hard limit if those are enforced.
func (m *Machine) mayGrow(path string, bytes int, old *znode) Code {
	if code := m.checkTreeQuota(len(path) + bytes); code != OK || !m.settings.EnforceQuota {
		return code
	}
	size, nodes := int64(bytes), int64(1)
	if old != nil {
		size, nodes = size-int64(len(old.data)), 0
	}
	if m.overHardLimit(path, size, nodes) {
		return QuotaExceeded
	}
	return OK
}

// MayGrow reports whether the quotas let the data of a znode grow by some bytes. It is true if there is no such znode.
func (v View) MayGrow(path string, bytes int) bool {
	z := v.m.node(path)
	return z == nil || v.m.mayGrow(path, len(z.data)+bytes, z) == OK
}

// overHardLimit says whether size more bytes of data and nodes more znodes at path exceed a hard limit. It checks as
// ZooKeeperServer.checkQuota does. A figure that does not change is not checked. One that shrinks is: so shorter data
// is still refused while the whole stays above the limit.
func (m *Machine) overHardLimit(path string, size, nodes int64) bool {
	q := m.quotaOf(path)
	if q == "" {
		return false
	}
	stats := m.node(quotaPath + q + "/" + statsName)
	if stats == nil {
		return false
	}
	limits := m.readQuota(m.node(quotaPath + q + "/" + limitsName))
	used := m.readQuota(stats)
	over := func(limit string, used, change int64) bool {
		hard := limits.get(limit)
		return change != 0 && hard > -1 && used+change > hard
	}
	return over(quotaCountHard, used.get(quotaCount), nodes) || over(quotaBytesHard, used.get(quotaBytes), size)
}

// chargeQuota updates the statistics of the quota that path belongs to, if any.
func (m *Machine) chargeQuota(path string, size, nodes int64) {
	if size == 0 && nodes == 0 {
		return
	}
	q := m.quotaOf(path)
	if q == "" {
		return
	}
	stats := m.node(quotaPath + q + "/" + statsName)
	if stats == nil {
		return // the limit was set by hand and has no statistics yet
	}
	f := m.readQuota(stats)
	f[quotaCount] = f.get(quotaCount) + nodes
	f[quotaBytes] = f.get(quotaBytes) + size
	m.rewriteStats(quotaPath+q+"/"+statsName, f)
}

// quotaNodeCreated fills in new statistics. From feature level 4 on this waits for the end of the command, because a
// multi can create the same ones any number of times.
func (m *Machine) quotaNodeCreated(path string) {
	switch {
	case !strings.HasPrefix(path, quotaPath+"/") || nameOf(path) != statsName:
	case m.level >= command.LevelCommandBounds:
		m.cmd.stats = append(m.cmd.stats, path)
	default:
		m.countQuota(path)
	}
}

// settleStats fills in the statistics that a command has created and not deleted again.
func (m *Machine) settleStats() {
	slices.Sort(m.cmd.stats)
	for _, path := range slices.Compact(m.cmd.stats) {
		if m.node(path) != nil {
			m.countQuota(path)
		}
	}
}

// countQuota fills in statistics by counting their subtree.
func (m *Machine) countQuota(path string) {
	subject := ParentOf(path)[len(quotaPath):]
	if subject == "" {
		subject = rootPath
	}
	var nodes, size int64
	if z := m.node(subject); z != nil {
		nodes, size = 1, int64(len(z.data))
		m.walkBelow(subject, m.seq, func(_ string, z *znode) bool {
			nodes++
			size += int64(len(z.data))
			return true
		}, &m.steps)
	}
	m.rewriteStats(path, quotaFields{quotaCount: nodes, quotaBytes: size})
}

// rewriteStats replaces the data of a znode with statistics, in place.
func (m *Machine) rewriteStats(path string, f quotaFields) {
	z := *m.node(path)
	z.data = f.format()
	m.putNode(path, z, false)
}
