package command

import (
	"encoding/binary"
	"slices"
)

// Role is the role of a member in its cluster.
type Role uint8

const (
	// Voter members elect leaders, and a majority of them must store each entry.
	Voter Role = 0
	// Learner members receive all entries and do not vote. They will become voters.
	Learner Role = 1
	// Observer members receive all entries and serve clients, but never vote. They are ZooKeeper's observers.
	Observer Role = 2
)

// String returns the name of the role.
func (r Role) String() string {
	switch r {
	case Voter:
		return "voter"
	case Learner:
		return "learner"
	case Observer:
		return "observer"
	default:
		return "unknown role"
	}
}

// MemberAction says what a MemberChange does.
type MemberAction uint8

const (
	// AddMember adds a member with Role and PeerURLs. Its id must never have been used before.
	AddMember MemberAction = 0
	// RemoveMember removes a member. Its id is never used again.
	RemoveMember MemberAction = 1
	// SetRole changes the Role of a member: a learner or observer becomes a voter, a voter becomes an observer.
	SetRole MemberAction = 2
	// SetPeerURLs changes the addresses under which the other members reach a member.
	SetPeerURLs MemberAction = 3
)

// MemberChange is one change of one member.
type MemberChange struct {
	Action MemberAction
	ID     uint64
	// Role is for AddMember and SetRole.
	Role Role
	// Number is for AddMember: the member's number for ZooKeeper's clients. 0 means one more than the highest existing
	// number.
	Number uint64
	// PeerURLs are for AddMember and SetPeerURLs.
	PeerURLs []string
}

// Verdict is the leader's decision about a ChangeMembers.
type Verdict uint8

const (
	// NotChecked: no leader has checked the change. Apply ignores it.
	NotChecked Verdict = 0
	// Proceed: the change is applied, unless the state forbids it.
	Proceed Verdict = 1
	// QuorumAtRisk: too few of the future voters are reachable.
	QuorumAtRisk Verdict = 2
	// NotCaughtUp: a future voter lacks Behind entries of the log, or is not reachable.
	NotCaughtUp Verdict = 3
)

// ChangeMembers changes the members of the cluster, all changes at once. It is an entry of its own. While one is
// pending, no other can begin.
//
// Only the leader knows how far the members' logs are and which members are reachable. So it adds its Verdict to the
// command, as it adds the time to entries. Then all members decide alike.
type ChangeMembers struct {
	Changes []MemberChange
	// Since, unless it is 0, is one more than the version (mzxid) of /zookeeper/config for which the changes were made.
	// If that znode has changed by then, the changes are refused.
	Since   uint64
	Verdict Verdict
	// Behind is for NotCaughtUp: how many entries the future voter lacks; 0 if the leader does not know.
	Behind uint64
}

// SetLevel raises the feature level of the cluster. The leader proposes it when all members support that level. Apply
// never lowers the level.
type SetLevel struct {
	Level uint64
}

// Kind implements Command.
func (*ChangeMembers) Kind() Kind { return KindChangeMembers }

// Kind implements Command.
func (*SetLevel) Kind() Kind { return KindSetLevel }

func (c *ChangeMembers) appendBody(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(c.Changes)))
	for i := range c.Changes {
		change := &c.Changes[i]
		b = appendID(append(b, byte(change.Action), byte(change.Role)), change.ID)
		b = appendStrings(b, change.PeerURLs)
	}
	return binary.AppendUvarint(append(b, byte(c.Verdict)), c.Behind)
}

func (c *ChangeMembers) hasLaterFields() bool {
	return c.Since != 0 || slices.ContainsFunc(c.Changes, func(change MemberChange) bool { return change.Number != 0 })
}

func (c *ChangeMembers) appendLaterFields(b []byte) []byte {
	b = binary.AppendUvarint(b, c.Since)
	for i := range c.Changes {
		b = binary.AppendUvarint(b, c.Changes[i].Number)
	}
	return b
}

func (c *ChangeMembers) decodeLaterFields(d *decoder) {
	c.Since = d.uvarint("since")
	for i := range c.Changes {
		c.Changes[i].Number = d.uvarint("number")
	}
}

func (c *ChangeMembers) maxSize() int {
	n := maxVarint32 + 1 + 2*maxVarint
	for i := range c.Changes {
		n += 2 + idSize + maxVarint + stringsMaxSize(c.Changes[i].PeerURLs)
	}
	return n
}

// minMemberChange is the minimum size of an encoded MemberChange.
const minMemberChange = 3 + idSize

// changeMembers reads what appendBody wrote.
func (d *decoder) changeMembers() Command {
	c := &ChangeMembers{}
	if n := d.count("changes", minMemberChange); n > 0 {
		c.Changes = make([]MemberChange, n)
		for i := 0; i < n && d.err == nil; i++ {
			c.Changes[i] = MemberChange{
				Action: MemberAction(d.byte("action")), Role: Role(d.byte("role")), ID: d.id("member"), PeerURLs: d.stringList("peer urls"),
			}
		}
	}
	c.Verdict, c.Behind = Verdict(d.byte("verdict")), d.uvarint("behind")
	return c
}

func (c *SetLevel) appendBody(b []byte) []byte { return binary.AppendUvarint(b, c.Level) }

func (c *SetLevel) maxSize() int { return maxVarint }

func appendStrings(b []byte, list []string) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, s := range list {
		b = appendString(b, s)
	}
	return b
}

func stringsMaxSize(list []string) int {
	n := maxVarint32
	for _, s := range list {
		n += stringMaxSize(s)
	}
	return n
}

// PublishMember stores what a member says about itself: its name, the URLs for etcd's clients, and the address
// (host:port) for ZooKeeper's clients, if it has one. A member proposes it at its start if the state has other values.
// Other members propose it only to add an address for ZooKeeper's clients that the member has not published. It
// corresponds to etcd's ClusterMemberAttrSetRequest.
type PublishMember struct {
	ID         uint64
	Name       string
	ClientURLs []string
	ZooKeeper  string
	// Elections is the second port in the member's line "server.N" of a ZooKeeper configuration. It needs feature level
	// 7. 0 keeps the stored value.
	Elections uint16
}

// Kind implements Command.
func (*PublishMember) Kind() Kind { return KindPublishMember }
