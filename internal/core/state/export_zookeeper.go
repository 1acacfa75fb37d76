package state

import (
	"bytes"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Znodes calls fn for each znode as a ZooKeeper stores it, parents before their children. What a Znode refers to
// belongs to the store: read only. It calls Yield between steps.
func (v View) Znodes(fn func(path string, z *Znode)) {
	p := v.stepper()
	visit := func(path string, z *znode) bool {
		p.bytes += len(z.data)
		exported := z.export()
		fn(path, &exported)
		return true
	}
	visit(rootPath, v.znode(rootPath))
	v.m.walkBelow(rootPath, v.seq, visit, &p)
}

// Sessions returns all ZooKeeper sessions, by id.
func (v View) Sessions() (all []Session) {
	for _, l := range v.m.leases.sorted() {
		if s, ok := v.Session(l.id); ok {
			all = append(all, s)
		}
	}
	return all
}

// ZnodeAt returns a znode as Znodes does; false if there is none.
func (v View) ZnodeAt(path string) (Znode, bool) {
	z := v.znode(path)
	if z == nil {
		return Znode{}, false
	}
	return z.export(), true
}

// export returns what ZooKeeper stores for the znode. Data and access list are shared with the store: read only.
func (z *znode) export() Znode {
	return Znode{
		Data: z.data, ACL: z.acl.entries, Czxid: z.czxid, Mzxid: z.mzxid, Pzxid: z.pzxid, Ctime: z.ctime, Mtime: z.mtime,
		Version: z.version, Aversion: z.aversion, Creates: z.creates, Owner: z.owner, Container: z.kind == container, TTL: z.ttl,
	}
}

// SameZnode reports whether two znodes have the same values, null data and empty data apart.
func SameZnode(a, b *Znode) bool {
	return bytes.Equal(a.Data, b.Data) && (a.Data == nil) == (b.Data == nil) && slices.Equal(a.ACL, b.ACL) && a.numbers() == b.numbers()
}

// znodeNumbers are the numbers that ZooKeeper stores for a znode.
type znodeNumbers struct {
	command.CopiedNumbers
	owner int64
}

func (z *Znode) numbers() znodeNumbers { return znodeNumbers{z.Copied(), z.OwnerMark()} }

// Copied returns the numbers of a znode for a copy.
func (z *Znode) Copied() command.CopiedNumbers {
	return command.CopiedNumbers{
		Czxid: z.Czxid, Mzxid: z.Mzxid, Pzxid: z.Pzxid, Ctime: z.Ctime, Mtime: z.Mtime, Version: z.Version, Aversion: z.Aversion, Creates: z.Creates,
	}
}

// CopyChange returns the change that gives the znode at a path the values of z.
func (z *Znode) CopyChange(path string) command.Change {
	return command.Change{Kind: command.ChangeCopy, Path: path, Data: z.Data, ACL: z.ACL, Owner: z.OwnerMark(), Copied: new(z.Copied())}
}
