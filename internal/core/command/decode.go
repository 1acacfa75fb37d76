package command

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/okapi-kv/okapi/internal/core/arena"
)

// Minimum encoded sizes, in bytes. A count is accepted only if that number of elements fits in the remaining
// bytes. So malicious input cannot make the decoder allocate more than a small multiple of its own length.
const (
	minProposal = idSize + 3 // member, number, caller flags, kind
	minIdentity = 2
	minACL      = 3
	minCompare  = 6
	minCommand  = 3 // an operation with at least two fields of one byte each
)

// decoder decodes one batch or proposal. It keeps the first error, and all later reads return zero values. So the code
// that reads fields needs no error handling, and stops at its next loop.
type decoder struct {
	data    []byte
	version byte
	text    string // the same memory as data; all decoded strings are parts of it
	pos     int
	err     error

	// Lists that consecutive commands often share.
	identities repeated[Identity]
	acls       repeated[ACL]
	// peeked, if not nil, is reused memory for the command of the proposal; see Peeker.
	peeked *peeked
}

// newDecoder checks the version byte.
func newDecoder(data []byte) decoder {
	d := decoder{data: data}
	v := d.byte("version")
	if d.err == nil && v > Version {
		d.err = fmt.Errorf("read codec version %d: %w", v, ErrVersion)
	} else if v == 0 {
		d.fail("version")
	}
	d.version = v
	if d.err == nil {
		d.text = arena.String(data)
	}
	return d
}

// finish returns the error of the decoding. Unread bytes are an error too.
func (d *decoder) finish() error {
	if d.err == nil && d.pos != len(d.data) {
		d.fail("end")
	}
	return d.err
}

// fail sets the error for a wrong value at the current position.
func (d *decoder) fail(what string) {
	if d.err == nil {
		d.err = fmt.Errorf("decode %s at byte %d of %d: %w", what, d.pos, len(d.data), ErrMalformed)
	}
}

// take skips n bytes and returns the offset of the first one. It returns false if there are fewer bytes.
func (d *decoder) take(what string, n int) (int, bool) {
	if d.err != nil || n > len(d.data)-d.pos {
		d.fail(what)
		return 0, false
	}
	start := d.pos
	d.pos += n
	return start, true
}

func (d *decoder) byte(what string) byte {
	if i, ok := d.take(what, 1); ok {
		return d.data[i]
	}
	return 0
}

// flags reads a byte of flags. Only the flags in known may be set.
func (d *decoder) flags(what string, known byte) byte {
	f := d.byte(what)
	if f&^known != 0 {
		d.pos--
		d.fail(what)
		return 0
	}
	return f
}

func (d *decoder) uvarint(what string) uint64 {
	if d.err != nil {
		return 0
	}
	if d.pos < len(d.data) && d.data[d.pos] < 0x80 { // most lengths are one byte
		d.pos++
		return uint64(d.data[d.pos-1])
	}
	v, n := binary.Uvarint(d.data[d.pos:])
	if n <= 0 {
		d.fail(what)
		return 0
	}
	d.pos += n
	return v
}

func (d *decoder) varint(what string) int64 {
	if d.err != nil {
		return 0
	}
	v, n := binary.Varint(d.data[d.pos:])
	if n <= 0 {
		d.fail(what)
		return 0
	}
	d.pos += n
	return v
}

func (d *decoder) int32(what string) int32 {
	start := d.pos
	v := d.varint(what)
	if v < math.MinInt32 || v > math.MaxInt32 {
		d.pos = start
		d.fail(what)
		return 0
	}
	return int32(v)
}

func (d *decoder) uint32(what string) uint32 {
	start := d.pos
	v := d.uvarint(what)
	if v > math.MaxUint32 {
		d.pos = start
		d.fail(what)
		return 0
	}
	return uint32(v)
}

func (d *decoder) id(what string) uint64 {
	if i, ok := d.take(what, idSize); ok {
		return binary.LittleEndian.Uint64(d.data[i:])
	}
	return 0
}

// count reads the number of elements in a list. Each element takes at least minBytes.
func (d *decoder) count(what string, minBytes int) int {
	start := d.pos
	n := d.uvarint(what)
	if left := uint64(len(d.data) - d.pos); n > left || n*uint64(minBytes) > left {
		d.pos = start
		d.fail(what)
		return 0
	}
	return int(n)
}

func (d *decoder) string(what string) string {
	n := d.count(what, 1)
	if i, ok := d.take(what, n); ok {
		return d.text[i : i+n]
	}
	return ""
}

// stringList reads a list of strings. It returns nil for an empty list.
func (d *decoder) stringList(what string) []string {
	n := d.count(what, 1)
	if n == 0 {
		return nil
	}
	list := make([]string, n)
	for i := range list {
		list[i] = d.string(what)
	}
	return list
}

// bytes decodes what appendBytes encoded.
func (d *decoder) bytes(what string) []byte {
	start := d.pos
	n := d.uvarint(what)
	if n == 0 {
		return nil
	}
	if n-1 > uint64(len(d.data)-d.pos) {
		d.pos = start
		d.fail(what)
		return nil
	}
	i, _ := d.take(what, int(n-1))
	return d.data[i:d.pos:d.pos]
}

func (d *decoder) proposal(p *Proposal) {
	p.ID.Member = d.id("member")
	p.ID.Number = d.uvarint("number")
	d.caller(&p.Caller)
	p.Command = d.command(atTop, 0)
}

func (d *decoder) caller(c *Caller) {
	flags := d.flags("caller", callerBits)
	*c = Caller{Protocol: Protocol(flags & callerProtocol)}
	if c.Protocol > ZooKeeper || flags&callerOpening != 0 && d.version < openingVersion {
		d.pos--
		d.fail("caller")
		return
	}
	if flags&callerUser != 0 {
		c.User = d.string("user")
		c.AuthRevision = d.uvarint("auth revision")
	}
	if flags&callerIdentities != 0 {
		c.Identities = d.identityList()
	}
	if flags&callerSession != 0 {
		c.Session = int64(d.id("session"))
		c.Generation = d.uvarint("generation")
		c.Sequence = d.uvarint("sequence")
	}
	if flags&callerOpening != 0 {
		c.Opening = &Opening{Password: d.password(), Timeout: d.int32("timeout")}
	}
}

// identityList reads a list of identities. It returns nil for an empty list.
func (d *decoder) identityList() []Identity {
	return d.identities.next(d, func() []Identity {
		n := d.count("identities", minIdentity)
		if n == 0 {
			return nil
		}
		list := make([]Identity, 0, n)
		for ; n > 0 && d.err == nil; n-- {
			list = append(list, Identity{Scheme: d.string("scheme"), ID: d.string("id")})
		}
		return list
	})
}

// repeated is a kind of list that often comes several times in a batch, such as the identities of one client or its
// ACLs. If the encoded bytes are the same as those of the list before, the list is not decoded again.
type repeated[T any] struct {
	encoded []byte
	list    []T
}

// next returns the list at the current position of d. read decodes it.
func (r *repeated[T]) next(d *decoder, read func() []T) []T {
	if rest := d.data[d.pos:]; d.err == nil && len(r.encoded) > 0 && bytes.HasPrefix(rest, r.encoded) {
		d.pos += len(r.encoded)
		return r.list
	}
	start := d.pos
	list := read()
	if d.err == nil {
		r.encoded, r.list = d.data[start:d.pos], list
	}
	return list
}

// command reads the kind and the fields. depth is the number of Txns around the command.
func (d *decoder) command(where nesting, depth int) Command {
	raw := Kind(d.byte("kind"))
	k, hasLaterFields := raw&^kindHasLaterFields, raw&kindHasLaterFields != 0
	if d.err == nil && (!where.allows(k) || versionOfKind(k) > d.version || hasLaterFields && !d.knowsLaterFields(k)) {
		d.pos--
		d.fail("kind")
	}
	if d.err != nil {
		return nil
	}
	switch k {
	case KindPut:
		return d.put()
	case KindRange:
		return d.scan()
	case KindDeleteRange:
		return d.deleteRange()
	case KindTxn:
		return d.txn(depth + 1)
	case KindMulti:
		return &Multi{Ops: d.commands("ops", inMulti, depth)}
	default:
		c := d.leaf(k)
		if hasLaterFields && d.err == nil {
			d.laterFields(c.(laterFields))
		}
		return c
	}
}

// knowsLaterFields returns whether a kind has later fields in the version that is being read.
func (d *decoder) knowsLaterFields(k Kind) bool {
	v := versionOfLaterFields(k)
	return v != 0 && v <= d.version
}

// laterFields reads the later fields of a command. They are only written if one of them has a value.
func (d *decoder) laterFields(c laterFields) {
	c.decodeLaterFields(d)
	if d.err == nil && !c.hasLaterFields() {
		d.fail("fields that say nothing")
	}
}

// leaf reads a command with few and simple fields.
func (d *decoder) leaf(k Kind) Command {
	switch k {
	case KindCompact:
		return &Compact{Revision: d.varint("revision")}
	case KindLeaseGrant:
		return &LeaseGrant{ID: int64(d.id("lease")), TTL: d.varint("ttl")}
	case KindLeaseRevoke:
		return &LeaseRevoke{ID: int64(d.id("lease"))}
	case KindAlarm:
		return &Alarm{Action: AlarmAction(d.int32("action")), Member: d.id("member"), Alarm: AlarmType(d.int32("alarm"))}
	case KindSetAuth:
		return d.setAuth()
	case KindChangeUser:
		return d.changeUser()
	case KindChangeRole:
		return d.changeRole()
	case KindCreate:
		c := d.peeked.newCreate()
		c.Path, c.Data, c.ACL = d.string("path"), d.bytes("data"), d.acl()
		c.Flags, c.TTL, c.IfMissing = d.int32("flags"), d.varint("ttl"), false
		return c
	case KindDelete:
		return &Delete{Path: d.string("path"), Version: d.int32("version")}
	case KindDeleteTree:
		return &DeleteTree{Path: d.string("path"), Max: d.uint32("most")}
	case KindSetData:
		c := d.peeked.newSetData()
		c.Path, c.Data, c.Version = d.string("path"), d.bytes("data"), d.int32("version")
		return c
	case KindSetACL:
		return &SetACL{Path: d.string("path"), ACL: d.acl(), Version: d.int32("version")}
	case KindCheck:
		return &Check{Path: d.string("path"), Version: d.int32("version")}
	case KindOpenSession:
		return &OpenSession{ID: int64(d.id("session")), Password: d.password(), Timeout: d.int32("timeout")}
	case KindAttachSession:
		return &AttachSession{ID: int64(d.id("session")), Password: d.password(), Timeout: d.int32("timeout")}
	case KindCloseSession:
		return &CloseSession{}
	default:
		return d.ownLeaf(k)
	}
}

// ownLeaf is leaf for the other commands, which neither ZooKeeper nor etcd has.
func (d *decoder) ownLeaf(k Kind) Command {
	switch k {
	case KindBootstrap:
		return d.bootstrap()
	case KindExpire:
		return &Expire{ID: int64(d.id("session")), Generation: d.uvarint("generation"), Term: d.uvarint("term")}
	case KindReap:
		return &Reap{Path: d.string("path"), Czxid: d.varint("czxid")}
	case KindPublishMember:
		return &PublishMember{ID: d.id("member"), Name: d.string("name"), ClientURLs: d.stringList("client urls")}
	case KindChangeMembers:
		return d.changeMembers()
	case KindSetLevel:
		return &SetLevel{Level: d.uvarint("level")}
	case KindRenumber:
		return &Renumber{ID: d.id("member"), Number: d.uvarint("number")}
	case KindDeclare:
		return d.declare()
	case KindEdit:
		return d.edit()
	case KindFollow:
		return d.follow()
	case KindReplay:
		return d.replay()
	case KindFollowEtcd:
		return d.followEtcd()
	case KindReplayKeys:
		return d.replayKeys()
	case KindNoteSource:
		return d.noteSource()
	case KindForget:
		return d.forget()
	default:
		d.pos--
		d.fail("kind")
		return nil
	}
}

func (d *decoder) put() Command {
	flags := d.flags("put flags", putBits)
	c := d.peeked.newPut()
	c.Key, c.Value, c.Lease = d.string("key"), d.bytes("value"), 0
	c.PrevKV, c.IgnoreValue, c.IgnoreLease = flags&putPrevKV != 0, flags&putIgnoreValue != 0, flags&putIgnoreLease != 0
	if flags&putLease != 0 {
		c.Lease = int64(d.id("lease"))
	}
	return c
}

func (d *decoder) scan() Command {
	flags := d.flags("range flags", rangeBits)
	c := &Range{
		Key:       d.string("key"),
		End:       d.string("range end"),
		KeysOnly:  flags&rangeKeysOnly != 0,
		CountOnly: flags&rangeCountOnly != 0,
	}
	if flags&rangeRest == 0 {
		return c
	}
	c.Limit = d.varint("limit")
	c.Revision = d.varint("revision")
	c.SortOrder = SortOrder(d.int32("sort order"))
	c.SortTarget = SortTarget(d.int32("sort target"))
	c.MinModRevision = d.varint("least mod revision")
	c.MaxModRevision = d.varint("greatest mod revision")
	c.MinCreateRevision = d.varint("least create revision")
	c.MaxCreateRevision = d.varint("greatest create revision")
	return c
}

func (d *decoder) deleteRange() Command {
	flags := d.flags("delete flags", deleteBits)
	return &DeleteRange{PrevKV: flags&deletePrevKV != 0, Key: d.string("key"), End: d.string("range end")}
}

func (d *decoder) txn(depth int) Command {
	if depth > MaxTxnDepth {
		d.fail("txn depth")
		return nil
	}
	c := &Txn{}
	if n := d.count("compares", minCompare); n > 0 {
		c.Compares = make([]Compare, n)
		for i := 0; i < n && d.err == nil; i++ {
			c.Compares[i] = Compare{
				Key:    d.string("compare key"),
				End:    d.string("compare range end"),
				Target: CompareTarget(d.int32("compare target")),
				Result: CompareResult(d.int32("compare result")),
				Number: d.varint("compare number"),
				Value:  d.bytes("compare value"),
			}
		}
	}
	c.Success = d.commands("success", inTxn, depth)
	c.Failure = d.commands("failure", inTxn, depth)
	return c
}

// commands reads a list of operations. It returns nil for an empty list.
func (d *decoder) commands(what string, where nesting, depth int) []Command {
	n := d.count(what, minCommand)
	if n == 0 {
		return nil
	}
	d.peeked = nil // the list can have several commands of one kind
	list := make([]Command, n)
	for i := 0; i < n && d.err == nil; i++ {
		list[i] = d.command(where, depth)
	}
	return list
}

// acl reads an ACL. It returns nil for an empty one.
func (d *decoder) acl() []ACL {
	return d.acls.next(d, func() []ACL {
		n := d.count("acl", minACL)
		if n == 0 {
			return nil
		}
		list := make([]ACL, 0, n)
		for ; n > 0 && d.err == nil; n-- {
			list = append(list, ACL{Perms: Permission(d.int32("perms")), Scheme: d.string("scheme"), ID: d.string("id")})
		}
		return list
	})
}

func (d *decoder) password() (p [PasswordSize]byte) {
	if i, ok := d.take("password", PasswordSize); ok {
		copy(p[:], d.data[i:])
	}
	return p
}

func (d *decoder) bootstrap() Command {
	flags := d.flags("settings flags", settingsBits)
	return &Bootstrap{Settings: Settings{
		TreePrefix:     d.string("tree prefix"),
		TreeHistory:    d.varint("tree history"),
		QuotaBytes:     d.varint("quota"),
		TreeQuotaBytes: d.varint("tree quota"),
		ExtendedTypes:  flags&settingsExtended != 0,
		EnforceQuota:   flags&settingsEnforce != 0,
		SkipACL:        flags&settingsSkipACL != 0,
	}}
}
