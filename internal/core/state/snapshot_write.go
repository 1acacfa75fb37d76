package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/arena"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// Sink receives the records of a snapshot, in order.
type Sink interface {
	// Record receives one record. data is reused afterwards. An error ends the export.
	Record(kind uint8, data []byte) error
}

// leasesPerRecord bounds a record of leases to some 10 KiB.
const leasesPerRecord = 256

// ErrLongHistory says that a key has more history than the snapshots of a cluster below feature level 3 can hold.
var ErrLongHistory = errors.New("a key has more than 1 GiB of history, which older members cannot read: compact, or upgrade all members")

// Export writes a snapshot of the state to w: every version above both floors, and everything else that Load needs to
// go on exactly as this machine does.
//
// v is the view that the snapshot shows. Take it between two entries, and call Export before anything else is applied:
// Export first copies what has no history. After that the machine may run whenever v.Yield or v.Aside is called, which
// is after each step (see Bounds). w gets the records of a step in v.Aside. Reclaim must free nothing until Export
// returns. Several exports may run at once.
//
// An error is that of w or ErrLongHistory, wrapped. It is ErrCorrupt if Load would refuse the snapshot: w has then
// got no last record.
func (m *Machine) Export(v View, w Sink) error {
	invariant.Assert(m.out == nil && v.m == m && v.seq == m.seq && v.index == m.index,
		"a snapshot begins between two entries, at the newest view")
	x := &export{view: v, sink: w, format: m.formatOf(), check: exportCheck{rest: m.digestRecords()}}
	x.steps = stepper{bounds: &m.bounds, yield: x.flush}
	plain := spaceFormat[value]{
		kind: recordPlain, floor: plainOf(m).Floor(), data: valueData, bits: plainBits, write: (*encoder).value,
		across: func(*value) value { return value{} }, freesFloor: m.freesFloor(), check: x.check.value,
	}
	tree := spaceFormat[znode]{
		kind: recordTree, floor: treeOf(m).Floor(), cut: treeOf(m).Cut(), data: nodeData, bits: treeBits,
		write: (*encoder).node, across: func(last *znode) znode { return acrossNodes(last, x.format) }, check: x.check.node,
	}
	past := m.hashes
	x.state(m)
	x.leases(m.leases.copied())
	exportSpace(x, plainOf(m), plain)
	exportSpace(x, treeOf(m), tree)
	x.flush()
	if x.err == nil && x.check.hasFailed() {
		return ErrCorrupt
	}
	x.end(past)
	x.flush()
	if x.err != nil {
		return fmt.Errorf("write snapshot record: %w", x.err)
	}
	return nil
}

// formatOf returns the lowest format that can hold the state, so that all members can read it.
func (m *Machine) formatOf() uint64 {
	switch {
	case m.level >= command.LevelCutFloor:
		return formatCutFloor
	case m.level >= command.LevelEpochEnds:
		return formatEpochEnds
	case m.level >= command.LevelCopies:
		return formatCopies
	case m.level >= command.LevelSourceNotes:
		return formatSourceNotes
	case m.level >= command.LevelFollowing:
		return formatFollowing
	case m.level >= command.LevelClickHouse:
		return formatHashes
	case m.level >= command.LevelEdits:
		return formatAuthors
	case m.level >= command.LevelDeclarations:
		return formatDeclarations
	case m.level >= command.LevelLongHistory:
		return formatSplitKeys
	case m.auth.Revision > newAuth().Revision || m.members.hasNewFields():
		return formatMembers
	default:
		return firstFormat
	}
}

// Format returns the format that a snapshot of the view has. Every program reads formats 3 and 4.
func (v View) Format() uint64 { return v.m.formatOf() }

// export is an unfinished Export.
type export struct {
	view    View
	sink    Sink
	format  uint64
	records uint64
	err     error // the first one; nothing is written after it

	steps stepper
	enc   encoder // the records of this step, and the unfinished one
	ends  []boundary

	authors authorCodec
	check   exportCheck
}

// end writes the last record.
func (x *export) end(past compactedHashes) {
	if x.format >= formatHashes {
		v := x.view
		v.Yield = x.flush
		for _, due := range past.due {
			past.known = past.with(due.hash(v))
		}
	}
	x.enc.uint(x.records)
	if x.format >= formatHashes {
		x.enc.hashes(past.known)
	}
	x.record(recordEnd)
}

// boundary is where a record of a kind ends among those of a step.
type boundary struct {
	kind uint8
	end  int
}

// record ends the unfinished record.
func (x *export) record(kind uint8) {
	x.ends = append(x.ends, boundary{kind, len(x.enc.b)})
	x.records++
}

// flush gives the finished records to the sink.
func (x *export) flush() { x.aside(x.write) }

// aside runs work while the machine may run.
func (x *export) aside(work func()) {
	switch {
	case x.view.Aside != nil:
		x.view.Aside(work)
	case x.view.Yield != nil:
		work()
		x.view.Yield()
	default:
		work()
	}
}

func (x *export) write() {
	from := 0
	for _, r := range x.ends {
		if r.kind == recordState {
			x.check.state(x.enc.b[from:r.end])
		}
		if x.err == nil {
			x.err = x.sink.Record(r.kind, x.enc.b[from:r.end])
		}
		from = r.end
	}
	x.ends = x.ends[:0]
	switch rest := x.enc.b[from:]; {
	case from == 0: // a large record is unfinished
	case cap(x.enc.b) > 8*x.steps.bounds.StepBytes:
		x.enc.b = slices.Clone(rest)
	default:
		x.enc.b = append(x.enc.b[:0], rest...)
	}
}

// state writes everything that exists once.
func (x *export) state(m *Machine) {
	e := &x.enc
	e.uint(x.format)
	e.uint(m.index)
	e.uint(m.term)
	e.ints(m.clock.now, m.revision, m.zxid)
	e.uint(m.seq)
	e.ints(m.compacted, plainOf(m).Floor(), treeOf(m).Floor())
	e.uint(plainOf(m).SeqAt(plainOf(m).Floor()))
	e.uint(treeOf(m).SeqAt(treeOf(m).Floor()))
	e.bool(m.bootstrapped)
	e.settings(&m.settings)
	e.history(&m.treeHistory, x.format)
	e.uint(uint64(len(m.alarms.list)))
	for _, a := range m.alarms.list {
		e.uint(a.Member)
		e.ints(int64(a.Type))
	}
	e.members(m.members, x.format)
	e.uint(m.level)
	if x.format >= formatMembers {
		e.auth(m.auth)
	}
	if x.format >= formatSplitKeys {
		e.ints(m.clock.lead)
	}
	if x.format >= formatDeclarations {
		e.declared(m.declared)
		e.servers(m.plan)
	}
	if x.format >= formatAuthors {
		e.timeline(m.timeline)
	}
	if x.format >= formatFollowing {
		e.following(&m.following)
		e.followedEtcd(&m.followedEtcd)
	}
	if x.format >= formatSourceNotes {
		e.notes(&m.notes, x.format)
	}
	if x.format >= formatEpochEnds {
		e.epochs(&m.epochs)
	}
	if x.format >= formatCutFloor {
		e.uint(treeOf(m).Cut())
		e.uint(m.treeFloorSeq())
	}
	e.uint(m.Digest())
	if m.historyEnd > 0 { // Only a state that has forgotten something has this field.
		e.uint(m.historyEnd)
	}
	x.record(recordState)
}

// leases writes sessions and leases. Nobody else uses the list.
func (x *export) leases(all []lease) {
	x.aside(func() { slices.SortFunc(all, func(a, b lease) int { return cmp.Compare(a.id, b.id) }) })
	for some := range slices.Chunk(all, leasesPerRecord) {
		x.enc.uint(uint64(len(some)))
		for i := range some {
			x.enc.lease(&some[i])
			x.check.lease(&some[i])
		}
		x.record(recordLeases)
		x.steps.count(0)
		x.steps.yieldIfDue()
	}
}

func valueData(v *value) arena.Blob { return v.data }
func nodeData(z *znode) arena.Blob  { return arena.BlobOf(z.data) }

// plainBits and treeBits say what a version shares with the one before, which is not encoded again. If only metadata
// has changed, both versions of a znode share their data.
func plainBits(r, before *value) byte { return dataBits(r.data, before.data) }

func treeBits(r, before *znode) byte {
	bits := dataBits(nodeData(r), nodeData(before))
	if r.acl == before.acl {
		bits |= versionSharesACL
	}
	return bits
}

// acrossNodes returns what a znode may share with the one written before: its access list, which most znodes have in
// common.
func acrossNodes(last *znode, format uint64) znode {
	if format < formatSplitKeys {
		return znode{}
	}
	return znode{acl: last.acl}
}

func dataBits(data, before arena.Blob) byte {
	switch {
	case data.IsNil():
		return versionNull
	case data.Shares(before):
		return versionSharesData
	default:
		return 0
	}
}
