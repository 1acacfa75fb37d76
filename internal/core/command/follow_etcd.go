package command

import "encoding/binary"

// A cluster can follow a running etcd: its plain keys are then a copy of the keys there. The leader watches the etcd.
// FollowEtcd says what is followed, and ReplayKeys brings the changes. Both need feature level 8.

// FollowEtcd changes the phase of the copy.
type FollowEtcd struct {
	Phase FollowPhase
	// Servers are the client URLs of the etcd.
	Servers []string
	// Cluster is the id of the etcd's cluster.
	Cluster uint64
	// Revision is how far a replaced etcd got the changes of this cluster, when GivingBack ends. With Copying, it is
	// the revision up to which the etcd has compacted changes that the copy lacks.
	Revision int64
	// Term is that of the leader that proposes it. Apply ignores the command in another term.
	Term uint64
}

// Kind implements Command.
func (*FollowEtcd) Kind() Kind { return KindFollowEtcd }

// ReplayKeys repeats the changes of one revision of the followed etcd. While the phase is Copying, it brings a part of
// a snapshot instead.
type ReplayKeys struct {
	// After is the revision of the etcd up to which the copy has every change. Revision is that afterwards.
	After, Revision int64
	// Versions are in the order of their revisions.
	Versions []KeyVersion
	// Term is as in FollowEtcd.
	Term uint64
}

// Kind implements Command.
func (*ReplayKeys) Kind() Kind { return KindReplayKeys }

// KeyVersion is one version of a key of the followed etcd. A deletion has only a key and a revision.
type KeyVersion struct {
	Key     string
	Value   []byte
	Deleted bool
	// Revision is the one that made this version, Created the one that created the key.
	Revision, Created int64
	// Version is how often the key was written since then.
	Version int64
	Lease   int64
}

// Flag bits of a KeyVersion.
const (
	versionDeleted = 0x01
	versionBits    = 0x01
)

// minKeyVersion is the minimum size of a KeyVersion: its flags, the length of the key, and the revision.
const minKeyVersion = 3

func (c *FollowEtcd) appendBody(b []byte) []byte {
	b = appendID(appendStrings(append(b, byte(c.Phase)), c.Servers), c.Cluster)
	return binary.AppendUvarint(binary.AppendVarint(b, c.Revision), c.Term)
}

func (c *FollowEtcd) maxSize() int { return 1 + stringsMaxSize(c.Servers) + idSize + 2*maxVarint }

func (c *ReplayKeys) appendBody(b []byte) []byte {
	b = binary.AppendVarint(binary.AppendVarint(b, c.After), c.Revision)
	b = binary.AppendUvarint(binary.AppendUvarint(b, c.Term), uint64(len(c.Versions)))
	for i := range c.Versions {
		v := &c.Versions[i]
		b = binary.AppendVarint(appendString(append(b, bitIf(v.Deleted, versionDeleted)), v.Key), v.Revision)
		if !v.Deleted {
			b = binary.AppendVarint(binary.AppendVarint(appendBytes(b, v.Value), v.Created), v.Version)
			b = appendID(b, uint64(v.Lease))
		}
	}
	return b
}

func (c *ReplayKeys) maxSize() int {
	n := 4 * maxVarint
	for i := range c.Versions {
		n += 1 + stringMaxSize(c.Versions[i].Key) + bytesMaxSize(c.Versions[i].Value) + 3*maxVarint + idSize
	}
	return n
}

func (d *decoder) followEtcd() Command {
	return &FollowEtcd{
		Phase:    FollowPhase(d.byte("phase")),
		Servers:  d.stringList("servers"),
		Cluster:  d.id("cluster"),
		Revision: d.varint("revision"),
		Term:     d.uvarint("term"),
	}
}

func (d *decoder) replayKeys() Command {
	c := &ReplayKeys{After: d.varint("after"), Revision: d.varint("revision"), Term: d.uvarint("term")}
	n := d.count("versions", minKeyVersion)
	if n > 0 {
		c.Versions = make([]KeyVersion, n)
	}
	for i := 0; i < n && d.err == nil; i++ {
		v := KeyVersion{Deleted: d.flags("version flags", versionBits)&versionDeleted != 0, Key: d.string("key"), Revision: d.varint("revision")}
		if !v.Deleted {
			v.Value, v.Created, v.Version, v.Lease = d.bytes("value"), d.varint("created"), d.varint("version"), int64(d.id("lease"))
		}
		c.Versions[i] = v
	}
	return c
}
