package command

import "encoding/binary"

// A cluster can follow a running ZooKeeper: its tree is then a copy of that tree. The leader observes the ZooKeeper and
// proposes each of its transactions. Follow says what is followed, and Replay brings the changes. Both need feature
// level 8.

// FollowPhase says how far the copy of a followed ZooKeeper is.
type FollowPhase uint8

// The phases.
const (
	// NotFollowing: the tree belongs to this cluster, and its clients can write.
	NotFollowing FollowPhase = 0
	// Copying: znodes and sessions of a snapshot are being copied, so the tree is incomplete.
	Copying FollowPhase = 1
	// Following: the tree is equal to that of the ZooKeeper at the present zxid.
	Following FollowPhase = 2
	// GivenBack: clients cannot write, because a replaced ZooKeeper or etcd gets the last changes. With Following, it
	// goes on alone from there. With GivingBack, this cluster keeps the data.
	GivenBack FollowPhase = 3
	// GivingBack is a phase of a FollowEtcd: the keys belong to this cluster, and its clients can write. The replaced
	// etcd gets the changes since then, and takes writes of others meanwhile. For a Follow, the phase is NotFollowing
	// after that.
	GivingBack FollowPhase = 4
	// Forgotten is only for a Follow: the cluster forgets the ZooKeeper that it has replaced. The phase is NotFollowing
	// after that.
	Forgotten FollowPhase = 5
	// TakingOver is only for a Follow: members keep the requests of their clients for a moment, because this cluster is
	// about to replace a ZooKeeper that runs. The phase stays Following. A Follow with that phase ends it.
	TakingOver FollowPhase = 6
)

// Follow changes the phase.
type Follow struct {
	Phase FollowPhase
	// Servers are the addresses where the ZooKeeper's servers connect with each other.
	Servers []string
	// Zxid is that of the copied snapshot. It is only used when Copying ends.
	Zxid int64
	// Term is that of the leader that proposes it. Apply ignores the command in another term.
	Term uint64
}

// Kind implements Command.
func (*Follow) Kind() Kind { return KindFollow }

// Replay repeats a transaction of the followed ZooKeeper. While the phase is Copying, it brings a part of a snapshot
// instead, and has no Zxid.
type Replay struct {
	Zxid int64
	// Time is when the ZooKeeper's leader got the request, in milliseconds since the Unix epoch.
	Time int64
	// Session is the session that sent the request. It owns the ephemeral znodes that the transaction creates. Request
	// is the client's number of the request.
	Session int64
	Request int32
	// Error is the ZooKeeper's error code if the request was refused. Then there are no changes.
	Error   int32
	Changes []Change
	// Term is as in Follow. So a former leader changes nothing, and no transaction is left out between two leaders.
	Term uint64
	// Digest is the ZooKeeper's checksum of its tree after the transaction. HasDigest says that it sent one.
	Digest    int64
	HasDigest bool
}

// Kind implements Command.
func (*Replay) Kind() Kind { return KindReplay }

// ChangeKind says what a Change does.
type ChangeKind uint8

// The kinds of changes, with the fields that they use in addition to Path.
const (
	// ChangeCreate creates a znode: Data, ACL, and Owner.
	ChangeCreate ChangeKind = 1
	// ChangeDelete deletes a znode.
	ChangeDelete ChangeKind = 2
	// ChangeData replaces the data of a znode: Data.
	ChangeData ChangeKind = 3
	// ChangeACL replaces the access list of a znode: ACL.
	ChangeACL ChangeKind = 4
	// ChangeOpen opens a session, or a copied one: Owner is its id, Data its password, and Timeout. It has no path.
	ChangeOpen ChangeKind = 5
	// ChangeClose ends a session: Owner is its id. It has no path.
	ChangeClose ChangeKind = 6
	// ChangeCopy gives a znode of a snapshot all its values: Data, ACL, Owner, and Copied. The znode may exist.
	ChangeCopy ChangeKind = 7
)

// Change is one change of the tree or the sessions of a followed ZooKeeper.
type Change struct {
	Kind ChangeKind
	Path string
	Data []byte
	ACL  []ACL
	// Owner is the session of an ephemeral znode, or one of ZooKeeper's marks for containers and TTL nodes
	// (org.apache.zookeeper.server.EphemeralType).
	Owner int64
	// Timeout is that of a session in milliseconds.
	Timeout int32
	// Copied has the other values of a copied znode.
	Copied *CopiedNumbers
}

// CopiedNumbers are the numbers that ZooKeeper stores for a znode. Creates is how many children were ever created.
type CopiedNumbers struct {
	Czxid, Mzxid, Pzxid, Ctime, Mtime int64
	Version, Aversion, Creates        int32
}

// Flag bits of a Replay.
const (
	replayDigest = 0x01
	replayBits   = 0x01
)

func (c *Follow) appendBody(b []byte) []byte {
	return binary.AppendUvarint(binary.AppendVarint(appendStrings(append(b, byte(c.Phase)), c.Servers), c.Zxid), c.Term)
}

func (c *Follow) maxSize() int { return 1 + stringsMaxSize(c.Servers) + 2*maxVarint }

func (c *Replay) appendBody(b []byte) []byte {
	b = appendID(binary.AppendVarint(binary.AppendVarint(append(b, bitIf(c.HasDigest, replayDigest)), c.Zxid), c.Time), uint64(c.Session))
	b = binary.AppendUvarint(binary.AppendVarint(binary.AppendVarint(b, int64(c.Request)), int64(c.Error)), c.Term)
	if c.HasDigest {
		b = appendID(b, uint64(c.Digest))
	}
	b = binary.AppendUvarint(b, uint64(len(c.Changes)))
	for i := range c.Changes {
		b = c.Changes[i].append(b)
	}
	return b
}

func (c *Replay) maxSize() int {
	n := 1 + 3*maxVarint + 2*idSize + 3*maxVarint32
	for i := range c.Changes {
		one := &c.Changes[i]
		n += 1 + stringMaxSize(one.Path) + bytesMaxSize(one.Data) + aclMaxSize(one.ACL) + idSize + maxVarint32
		if one.Copied != nil {
			n += 5*maxVarint + 3*maxVarint32
		}
	}
	return n
}

func (c *Change) append(b []byte) []byte {
	b = appendBytes(appendString(append(b, byte(c.Kind)), c.Path), c.Data)
	b = binary.AppendVarint(appendID(appendACL(b, c.ACL), uint64(c.Owner)), int64(c.Timeout))
	if c.Kind == ChangeCopy {
		n := c.Copied
		for _, x := range [...]int64{n.Czxid, n.Mzxid, n.Pzxid, n.Ctime, n.Mtime, int64(n.Version), int64(n.Aversion), int64(n.Creates)} {
			b = binary.AppendVarint(b, x)
		}
	}
	return b
}

// minChange is the minimum size of a Change: its kind, three lengths, the owner and the timeout.
const minChange = 1 + 3 + idSize + 1

func (d *decoder) follow() Command {
	return &Follow{Phase: FollowPhase(d.byte("phase")), Servers: d.stringList("servers"), Zxid: d.varint("zxid"), Term: d.uvarint("term")}
}

func (d *decoder) replay() Command {
	flags := d.flags("replay flags", replayBits)
	c := &Replay{
		Zxid:      d.varint("zxid"),
		Time:      d.varint("time"),
		Session:   int64(d.id("session")),
		Request:   d.int32("request"),
		Error:     d.int32("error"),
		Term:      d.uvarint("term"),
		HasDigest: flags&replayDigest != 0,
	}
	if c.HasDigest {
		c.Digest = int64(d.id("digest"))
	}
	n := d.count("changes", minChange)
	if n > 0 {
		c.Changes = make([]Change, n)
	}
	for i := 0; i < n && d.err == nil; i++ {
		c.Changes[i] = d.change()
	}
	return c
}

func (d *decoder) change() Change {
	c := Change{
		Kind: ChangeKind(d.byte("kind of change")), Path: d.string("path"), Data: d.bytes("data"), ACL: d.acl(),
		Owner: int64(d.id("owner")), Timeout: d.int32("timeout"),
	}
	if c.Kind == ChangeCopy {
		c.Copied = &CopiedNumbers{
			Czxid: d.varint("czxid"), Mzxid: d.varint("mzxid"), Pzxid: d.varint("pzxid"), Ctime: d.varint("ctime"), Mtime: d.varint("mtime"),
			Version: d.int32("version"), Aversion: d.int32("aversion"), Creates: d.int32("creates"),
		}
	}
	return c
}
