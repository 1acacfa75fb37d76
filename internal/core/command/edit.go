package command

import (
	"encoding/binary"
	"slices"
)

// Condition is what an item of an Edit must satisfy. If one item does not, the Edit changes nothing.
type Condition uint8

// The conditions.
const (
	IfAny     Condition = 0
	IfAbsent  Condition = 1
	IfPresent Condition = 2
	// IfMissing creates the item if it does not exist. If it exists, it stays as it is.
	IfMissing Condition = 3
	// IfUnchanged requires that the last change of the item was at Changed. A znode must also have this Aversion.
	IfUnchanged Condition = 4
)

// NodeKind is the type of a znode that an Edit writes. It decides when the znode is deleted.
type NodeKind uint8

// The kinds of znodes.
const (
	// NodeKeep keeps the type of an existing znode. A new one is persistent.
	NodeKeep       NodeKind = 0
	NodePersistent NodeKind = 1
	NodeContainer  NodeKind = 2
	NodeTTL        NodeKind = 3
	// NodeImplicit is a parent that is deleted together with its last child.
	NodeImplicit NodeKind = 4
)

// Edit changes znodes and plain keys to the states that its items describe: all of them or none. Removals happen first,
// then the other items in order. So one item can remove a znode with everything below it, and another item can create
// it again.
type Edit struct {
	// Parents is the type of missing parents: NodePersistent or NodeImplicit. With NodeKeep no parents are created, and
	// the Edit is refused if one is missing.
	Parents NodeKind
	Items   []EditItem
}

// Order returns the indexes of the items in the order in which they are applied: first the removals, children before
// their parents. compare is strings.Compare, or does the same.
func (e *Edit) Order(compare func(a, b string) int) []int {
	order, rest := make([]int, 0, len(e.Items)), make([]int, 0, len(e.Items))
	for i := range e.Items {
		if e.Items[i].Remove {
			order = append(order, i)
		} else {
			rest = append(rest, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return compare(e.Items[b].Name, e.Items[a].Name) })
	return append(order, rest...)
}

// EditItem is the new state of one znode or plain key.
type EditItem struct {
	// Node says that Name is the path of a znode. If not, it is a key.
	Node bool
	Name string

	If Condition
	// Changed is for IfUnchanged: the mzxid of a znode or the mod_revision of a key.
	Changed  int64
	Aversion int32

	// Remove deletes the item, if it exists. The fields below are for items that are written.
	Remove bool
	// Data is the value; nil is ZooKeeper's null. KeepData keeps the current value, and requires that the item exists.
	// An item with KeepData alone is only a condition.
	Data     []byte
	KeepData bool
	// ACL is the ACL of a znode. If it is empty, an existing znode keeps its ACL, and a new one gets that of its
	// parent.
	ACL  []ACL
	Kind NodeKind
	// TTL is for NodeTTL, in milliseconds.
	TTL int64
	// DropLease detaches a key from its lease, so that the key stays when the lease ends.
	DropLease bool

	// Counter is about the sequence counter of a znode: the number of its next sequential child; 0 for nothing.
	// With Remove it is a condition: the counter must be lower. Otherwise the item only raises the counter to at least
	// this number, if the znode exists.
	Counter int32
}

// HoldsParents reports whether a container stays if the Edit removes its last child. Only removals with IfPresent end
// it: they are what a client's delete is, and no plan has them.
func (c *Edit) HoldsParents() bool {
	return !slices.ContainsFunc(c.Items, func(it EditItem) bool { return it.Remove && it.If == IfPresent })
}

// IsRaise reports whether the item only raises a sequence counter.
func (it *EditItem) IsRaise() bool { return it.Counter > 0 && it.Node && !it.Remove }

// Kind implements Command.
func (*Edit) Kind() Kind { return KindEdit }

// Flag bits of an item.
const (
	editNode     = 0x01
	editRemove   = 0x02
	editKeepData = 0x04
	editDrop     = 0x08
	editChanged  = 0x10 // Changed and Aversion follow
	editACL      = 0x20 // an access list follows
	editKind     = 0x40 // Kind and TTL follow
	editCounter  = 0x80 // Counter follows
)

// minEditItem is the minimum size of an item: flags, condition, and the lengths of name and data.
const minEditItem = 4

func (c *Edit) appendBody(b []byte) []byte {
	b = binary.AppendUvarint(append(b, byte(c.Parents)), uint64(len(c.Items)))
	for i := range c.Items {
		b = c.Items[i].append(b)
	}
	return b
}

func (c *Edit) maxSize() int {
	n := 1 + maxVarint32
	for i := range c.Items {
		it := &c.Items[i]
		n += 3 + stringMaxSize(it.Name) + bytesMaxSize(it.Data) + aclMaxSize(it.ACL) + 2*maxVarint + 2*maxVarint32
	}
	return n
}

func (it *EditItem) append(b []byte) []byte {
	changed, kind := it.Changed != 0 || it.Aversion != 0, it.Kind != 0 || it.TTL != 0
	b = append(b, bitIf(it.Node, editNode)|bitIf(it.Remove, editRemove)|bitIf(it.KeepData, editKeepData)|bitIf(it.DropLease, editDrop)|
		bitIf(changed, editChanged)|bitIf(len(it.ACL) > 0, editACL)|bitIf(kind, editKind)|bitIf(it.Counter != 0, editCounter), byte(it.If))
	b = appendBytes(appendString(b, it.Name), it.Data)
	if changed {
		b = binary.AppendVarint(binary.AppendVarint(b, it.Changed), int64(it.Aversion))
	}
	if len(it.ACL) > 0 {
		b = appendACL(b, it.ACL)
	}
	if kind {
		b = binary.AppendVarint(append(b, byte(it.Kind)), it.TTL)
	}
	if it.Counter != 0 {
		b = binary.AppendVarint(b, int64(it.Counter))
	}
	return b
}

// edit reads what appendBody wrote.
func (d *decoder) edit() Command {
	c := &Edit{Parents: NodeKind(d.byte("parents"))}
	n := d.count("items", minEditItem)
	if n > 0 {
		c.Items = make([]EditItem, n)
	}
	for i := 0; i < n && d.err == nil; i++ {
		c.Items[i] = d.editItem()
	}
	return c
}

func (d *decoder) editItem() EditItem {
	flags := d.byte("item flags")
	it := EditItem{
		Node: flags&editNode != 0, Remove: flags&editRemove != 0, KeepData: flags&editKeepData != 0, DropLease: flags&editDrop != 0,
		If: Condition(d.byte("condition")), Name: d.string("name"), Data: d.bytes("data"),
	}
	if flags&editChanged != 0 {
		it.Changed, it.Aversion = d.varint("changed"), d.int32("aversion")
	}
	if flags&editACL != 0 {
		it.ACL = d.acl()
	}
	if flags&editKind != 0 {
		it.Kind, it.TTL = NodeKind(d.byte("node kind")), d.varint("ttl")
	}
	if flags&editCounter != 0 {
		it.Counter = d.int32("counter")
	}
	return it
}
