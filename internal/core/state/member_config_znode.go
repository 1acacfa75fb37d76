package state

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// The znode /zookeeper/config lists the members for ZooKeeper clients, in the form of ZooKeeper's own configuration
// (org.apache.zookeeper.server.quorum.flexible.QuorumMaj.toString). The version in its last line is the zxid of the
// last change of the list, which is also the znode's mzxid. As in ZooKeeper, a member that has always been alone leaves
// the znode empty, unless it publishes an address for clients.

// configLines returns a line for each member, in the order of their numbers. Clients that parse the lines expect a
// second port, for elections. It comes from the operator's files, and is 0 if they have none.
func configLines(ms Membership) string {
	var b strings.Builder
	sorted := slices.Clone(ms.Members)
	slices.SortFunc(sorted, func(a, b Member) int { return cmp.Compare(a.Number, b.Number) })
	for _, m := range sorted {
		role := "participant"
		if m.Role != command.Voter {
			role = "observer"
		}
		address := ""
		if len(m.PeerURLs) > 0 {
			_, address, _ = strings.Cut(m.PeerURLs[0], "://")
		}
		b.WriteString("server." + strconv.FormatUint(m.Number, 10) + "=" + address + ":" + strconv.Itoa(int(m.Elections)) + ":" + role)
		if m.ZooKeeper != "" {
			b.WriteString(";" + m.ZooKeeper)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// configData returns the data of the znode.
func configData(lines string, zxid int64) []byte {
	return []byte(lines + "version=" + strconv.FormatInt(zxid, 16))
}

// firstConfig returns the data in a new cluster, whose zxids begin behind zxid.
func firstConfig(ms Membership, zxid int64) []byte {
	if len(ms.Members) < 2 || !ms.isNumbered() {
		return []byte{}
	}
	return configData(configLines(ms), zxid)
}

// updateConfigNode writes the znode again if the lines of the next members differ from those of the present ones. The
// znode's own version stays.
func (m *Machine) updateConfigNode(next Membership) {
	lines := configLines(next)
	if lines == configLines(m.members) || !next.isNumbered() {
		return
	}
	newest := treeOf(m).Get(configPath)
	z := newest.Record
	z.data = configData(lines, m.cmd.zxid)
	z.mzxid, z.mtime = m.cmd.zxid, m.clock.now
	m.putVersion(configPath, newest, z, true)
	m.emit(NodeDataChanged, configPath, z.acl, nil)
	m.cmd.wroteConfig = true
}

// mayReconfigure says whether a caller may change the members now. A ZooKeeper client needs the right to write to the
// znode, an etcd user the role root.
func (m *Machine) mayReconfigure(c *command.Caller, since uint64) Code {
	config := m.node(configPath)
	switch {
	case since != 0 && since != uint64(config.mzxid)+1:
		return BadVersion
	case c.Protocol == command.ZooKeeper && !m.aclAllows(c, config.acl, command.PermWrite):
		return NoAuth
	}
	return m.authorize(c, &command.ChangeMembers{})
}

// MembersForChange returns the members for a ZooKeeper client that wants to change them, and the Since for its change.
// The code says whether the client may. It is QuorumAtRisk as long as the members have no numbers.
func (v View) MembersForChange(c *command.Caller) (ms Membership, since uint64, code Code) {
	code = v.m.mayReconfigure(c, 0)
	if code == OK && !v.m.members.isNumbered() {
		code = QuorumAtRisk
	}
	return v.m.members, uint64(v.m.node(configPath).mzxid) + 1, code
}
