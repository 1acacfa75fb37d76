package command

import (
	"encoding/binary"
	"errors"

	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// The codec. An encoded batch is
//
//	version byte, time, number of proposals, proposals
//
// and an encoded proposal is
//
//	member (8 bytes), number, caller, kind byte, fields of the command
//
// Numbers are varints (zigzag if they can be negative). Random ids take 8 bytes, little-endian. Strings and byte slices
// begin with their length. Nothing is aligned. A field is optional only if a flag bit says so.
//
// Nothing is ignored: a bit, kind or byte that this version does not know is an error. So every new field or kind needs
// a new version. The cluster's feature level says when members may write it. The encoder always uses the lowest version
// that has all fields and kinds of the batch, so older members can read everything that they understand. The first
// release has version 1.
const (
	// Version is the highest version. It added KindNoteSource.
	Version byte = 8
	// renumberVersion added KindRenumber.
	renumberVersion byte = 7
	// followVersion added the kinds from KindFollow to KindForget.
	followVersion byte = 6
	// openingVersion added Opening, KindDeleteTree, and the later fields of Create, Delete and Check.
	openingVersion byte = 5
	// editVersion added KindEdit.
	editVersion byte = 4
	// declareVersion added KindDeclare.
	declareVersion byte = 3
	// authVersion added the kinds from KindSetAuth to KindChangeRole, and the later fields of Bootstrap, PublishMember
	// and ChangeMembers.
	authVersion byte = 2
	// firstVersion has the kinds of the first release.
	firstVersion byte = 1
	// MaxTxnDepth is how deep Txns may be nested. A Txn without another one in it has depth 1. Code that makes Txns
	// from requests must refuse deeper ones. The codec neither writes nor reads them.
	MaxTxnDepth = 256
)

// Errors of decoding. The wrapping error has the name of the field and its offset in the data.
var (
	// ErrMalformed says that the bytes are not an encoded batch or proposal. In a log whose checksums are correct, this
	// is a bug and not a damaged disk.
	ErrMalformed = errors.New("malformed command")
	// ErrVersion says that a newer version of the codec wrote the bytes.
	ErrVersion = errors.New("unknown command codec version")
)

// versionOfProposal returns the lowest version that can encode a proposal.
func versionOfProposal(p *Proposal) byte {
	version := versionOf(p.Command)
	if p.Caller.Opening != nil {
		version = max(version, openingVersion)
	}
	return version
}

// versionOf returns the lowest version that can encode a command.
func versionOf(c Command) byte {
	version := versionOfKind(c.Kind())
	if m, ok := c.(*Multi); ok {
		for _, op := range m.Ops {
			version = max(version, versionOf(op))
		}
	}
	if withLaterFields(c) != nil {
		version = max(version, versionOfLaterFields(c.Kind()))
	}
	return version
}

// versionOfKind returns the version that added a kind.
func versionOfKind(k Kind) byte {
	switch k {
	case KindNoteSource:
		return Version
	case KindRenumber:
		return renumberVersion
	case KindFollow, KindReplay, KindFollowEtcd, KindReplayKeys, KindForget:
		return followVersion
	case KindDeleteTree:
		return openingVersion
	case KindEdit:
		return editVersion
	case KindDeclare:
		return declareVersion
	case KindSetAuth, KindChangeUser, KindChangeRole:
		return authVersion
	default:
		return firstVersion
	}
}

// kindHasLaterFields is set in the kind byte if the command has later fields: fields that were added after its kind.
// They come after all other fields. If all of them have their zero values, they are left out, so that older members can
// read the command.
const kindHasLaterFields = 0x80

// laterFields is a command that can have later fields.
type laterFields interface {
	// hasLaterFields returns whether one of them has a value.
	hasLaterFields() bool
	appendLaterFields(b []byte) []byte
	decodeLaterFields(d *decoder)
}

// versionOfLaterFields returns the version that added later fields to a kind, or 0 if it has none.
func versionOfLaterFields(k Kind) byte {
	switch k {
	case KindCreate, KindDelete, KindCheck:
		return openingVersion
	case KindBootstrap, KindPublishMember, KindChangeMembers:
		return authVersion
	default:
		return 0
	}
}

// withLaterFields returns the command if its later fields must be written, or nil.
func withLaterFields(c Command) laterFields {
	if versionOfLaterFields(c.Kind()) == 0 {
		return nil
	}
	if l := c.(laterFields); l.hasLaterFields() {
		return l
	}
	return nil
}

// nesting says what is around a command: not every kind is allowed everywhere.
type nesting uint8

const (
	atTop   nesting = iota // the command of a proposal
	inTxn                  // an operation of a Txn
	inMulti                // an operation of a Multi
)

// allows returns whether a command of this kind is allowed there.
func (p nesting) allows(k Kind) bool {
	switch p {
	case inTxn:
		return k == KindPut || k == KindRange || k == KindDeleteRange || k == KindTxn
	case inMulti:
		return k == KindCreate || k == KindDelete || k == KindDeleteTree || k == KindSetData || k == KindCheck
	default:
		return k != KindRange && k != KindCheck
	}
}

// Flag bits of the caller byte. The two lowest bits are the Protocol.
const (
	callerProtocol   = 0x03
	callerUser       = 0x04
	callerIdentities = 0x08
	callerSession    = 0x10
	callerOpening    = 0x20
	callerBits       = 0x3f
)

// Upper bounds of encoded lengths, in bytes.
const (
	maxVarint   = binary.MaxVarintLen64
	maxVarint32 = binary.MaxVarintLen32
	idSize      = 8
)

// AppendBatch appends the encoding of the batch to b and returns the result. Every command must be in a place where its
// kind is allowed; for example, a Range must be inside a Txn. AppendBatch panics if not, because such a batch in the
// log would stop every member.
func AppendBatch(b []byte, batch *Batch) []byte {
	version := firstVersion
	for i := range batch.Proposals {
		version = max(version, versionOfProposal(&batch.Proposals[i]))
	}
	b = append(b, version)
	b = binary.AppendVarint(b, batch.Time)
	b = binary.AppendUvarint(b, uint64(len(batch.Proposals)))
	for i := range batch.Proposals {
		b = appendProposal(b, &batch.Proposals[i])
	}
	return b
}

// JoinBatch appends a batch of proposals to b and returns the result. Each proposal was encoded by AppendProposal,
// possibly on another member. The result is the same as that of AppendBatch.
func JoinBatch(b []byte, timeMS int64, encoded [][]byte) []byte {
	version := firstVersion
	for _, p := range encoded {
		version = max(version, p[0])
	}
	b = append(b, version)
	b = binary.AppendVarint(b, timeMS)
	b = binary.AppendUvarint(b, uint64(len(encoded)))
	for _, p := range encoded {
		b = append(b, p[1:]...)
	}
	return b
}

// AppendProposal appends the encoding of a single proposal to b and returns the result. Members forward proposals to
// the leader in this form. The rules of AppendBatch apply.
func AppendProposal(b []byte, p *Proposal) []byte {
	return appendProposal(append(b, versionOfProposal(p)), p)
}

// Size returns an upper bound of the proposal's encoded size in bytes, alone or in a batch. It is too high only by the
// unused bytes of varints: a few dozen, plus a few for each operation.
func Size(p *Proposal) int {
	n := 1 + idSize + maxVarint + callerMaxSize(&p.Caller)
	return n + 1 + p.Command.maxSize()
}

func appendProposal(b []byte, p *Proposal) []byte {
	b = appendID(b, p.ID.Member)
	b = binary.AppendUvarint(b, p.ID.Number)
	b = appendCaller(b, &p.Caller)
	if t, ok := p.Command.(*Txn); ok {
		invariant.Assert(!t.deeperThan(MaxTxnDepth), "a proposed txn is not nested too deep")
	}
	return appendCommand(b, p.Command, atTop)
}

func appendCaller(b []byte, c *Caller) []byte {
	invariant.Assert(c.Protocol <= ZooKeeper, "a proposal comes from a known protocol")
	flags := byte(c.Protocol)
	if c.User != "" || c.AuthRevision != 0 {
		flags |= callerUser
	}
	if len(c.Identities) > 0 {
		flags |= callerIdentities
	}
	if c.Session != 0 || c.Generation != 0 || c.Sequence != 0 {
		flags |= callerSession
	}
	if c.Opening != nil {
		flags |= callerOpening
	}
	b = append(b, flags)
	if flags&callerUser != 0 {
		b = appendString(b, c.User)
		b = binary.AppendUvarint(b, c.AuthRevision)
	}
	if flags&callerIdentities != 0 {
		b = binary.AppendUvarint(b, uint64(len(c.Identities)))
		for i := range c.Identities {
			b = appendString(b, c.Identities[i].Scheme)
			b = appendString(b, c.Identities[i].ID)
		}
	}
	if flags&callerSession != 0 {
		b = appendID(b, uint64(c.Session))
		b = binary.AppendUvarint(b, c.Generation)
		b = binary.AppendUvarint(b, c.Sequence)
	}
	if o := c.Opening; o != nil {
		b = binary.AppendVarint(append(b, o.Password[:]...), int64(o.Timeout))
	}
	return b
}

func callerMaxSize(c *Caller) int {
	n := 1 + stringMaxSize(c.User) + maxVarint // flags, user, auth revision
	n += maxVarint                             // count of identities
	for i := range c.Identities {
		n += stringMaxSize(c.Identities[i].Scheme) + stringMaxSize(c.Identities[i].ID)
	}
	if c.Opening != nil {
		n += PasswordSize + maxVarint32
	}
	return n + idSize + 2*maxVarint // session, generation, sequence
}

// DecodeBatch decodes a batch. It reuses the slice into.Proposals. All strings and byte slices of the result refer to
// data. So data must not be changed any more, and stays in memory as long as one of them. After an error, which wraps
// ErrMalformed or ErrVersion, into has no proposals.
func DecodeBatch(data []byte, into *Batch) error {
	d := newDecoder(data)
	old := into.Proposals
	into.Time = d.varint("time")
	n := d.count("number of proposals", minProposal)
	out := old[:0]
	if cap(out) < n {
		out = make([]Proposal, 0, n)
	}
	for i := 0; i < n && d.err == nil; i++ {
		out = out[:i+1]
		d.proposal(&out[i])
	}
	if err := d.finish(); err != nil {
		clear(out)
		clear(old)
		*into = Batch{Proposals: old[:0]}
		return err
	}
	if len(old) > n {
		clear(old[n:]) // the rest of a longer batch before would stay in memory
	}
	into.Proposals = out
	return nil
}

// DecodeProposal decodes what AppendProposal encoded. Memory and errors are as for DecodeBatch. After an error, into is
// empty.
func DecodeProposal(data []byte, into *Proposal) error {
	d := newDecoder(data)
	d.proposal(into)
	if err := d.finish(); err != nil {
		*into = Proposal{}
		return err
	}
	return nil
}
