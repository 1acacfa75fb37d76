package consensus

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	identity "github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

var (
	foundingSeeds = flag.Uint64("founding.seeds", 0, "how many seeds TestRefounding runs; 0: a slice, or all with OKAPI_LONG=1")
	foundingFirst = flag.Uint64("founding.first", 0, "the first seed of TestRefounding; 0: the one that OKAPI_DRAW selects")
)

// derivedID is the cluster id that the flags give. It is the same for each founding. restoredID is that of the flags
// and a backup.
const derivedID, restoredID = 77, 78

// refounding founds clusters again and again with the same flags: members are away, and lose or swap their disks. The
// members agree, keep data and refuse each other by the code of production; only the network is simulated. Its answers
// to members without data follow the rules of internal/server.
type refounding struct {
	*stepped
	rng             *rand.Rand
	size            uint64
	blank           map[uint64]*blankMember
	peerDirectories map[uint64]*identity.PeerDirectories
	agreed          map[uint64]identity.Acceptor // of members with data
	starts          map[uint64]uint64
	running         map[uint64]*steppedMember
	serving         map[uint64]bool // since their last start
	cut             map[[2]uint64]bool
	healed          bool
	lost            int
	refused         int // members that the leader found to have lost entries
	// history has each applied entry, by cluster id and index: no id may have two.
	history   map[[2]uint64][]byte
	violation string
	foundings map[uint64]bool
	trace     []string
	// restores says that the cluster begins with a backup, and that the operator restores this again.
	restores bool
	// served says that a cluster had a leader, and swapped that a member has the disk of another one.
	served, swapped bool
}

// blankMember is a member that runs without data, or with restored data whose cluster is yet to be founded.
type blankMember struct {
	identity.Acceptor
	restored *identity.Identity // nil if it has no data
	told     bool               // it knows of data
	proposal *identity.Proposal
}

func newRefounding(t *testing.T, seed uint64) *refounding {
	f := &refounding{
		stepped: newStepped(t, Limits{}), rng: rand.New(rand.NewPCG(seed, 7)), size: 3, blank: make(map[uint64]*blankMember), peerDirectories: make(map[uint64]*identity.PeerDirectories),
		agreed: make(map[uint64]identity.Acceptor), starts: make(map[uint64]uint64), running: make(map[uint64]*steppedMember), serving: make(map[uint64]bool), cut: make(map[[2]uint64]bool),
		history: make(map[[2]uint64][]byte), foundings: make(map[uint64]bool),
	}
	if f.rng.IntN(5) == 0 {
		f.size = 5
	}
	for id := uint64(1); id <= f.size; id++ {
		f.disks[id] = vfs.NewMem(seed<<8 | id)
	}
	f.begin, f.applying, f.loses = f.founding, f.applied, f.refuses
	return f
}

func (f *refounding) note(format string, args ...any) {
	f.trace = append(f.trace, fmt.Sprintf(format, args...))
}

func (f *refounding) fail(format string, args ...any) {
	if f.violation == "" {
		f.violation = fmt.Sprintf(format, args...)
	}
}

func (f *refounding) directory(id uint64) identity.Directory {
	return identity.Directory{FS: f.disks[id], Path: "data"}
}

func (f *refounding) founding(id uint64) (uint64, []state.Member) {
	a := f.agreed[id]
	if a.Value.Names(a.Self) {
		return a.Value.Cluster, founders(f.size)
	}
	return a.Value.Cluster, nil
}

func (f *refounding) applied(id uint64, entries []*raftpb.Entry) {
	for _, e := range entries {
		f.served = true
		at := [2]uint64{f.agreed[id].Value.Cluster, e.GetIndex()}
		entry := fmt.Appendf(nil, "%d %x", e.GetTerm(), e.GetData())
		if other, known := f.history[at]; known && !bytes.Equal(other, entry) {
			f.fail("cluster %x has two histories: member %d applies another entry %d", at[0], id, at[1])
		}
		f.history[at] = entry
	}
}

// reach tells whether a message gets from one member to another.
func (f *refounding) reach(from, to uint64) bool {
	return from != to && !f.cut[[2]uint64{from, to}] && (f.healed || f.rng.IntN(20) > 0)
}

// refuses tells whether a member that has data refuses the frames of another one, as transport and gatekeeper do.
func (f *refounding) refuses(from uint64, out Outgoing) bool {
	a, b := f.agreed[from], f.agreed[out.To]
	return f.cut[[2]uint64{from, out.To}] || a.Value.Cluster != b.Value.Cluster || f.peerDirectories[out.To].Check(from, a.Self.Directory, f.starts[from]) != nil
}

// boot starts a member from its disk.
func (f *refounding) boot(id uint64) {
	d := f.directory(id)
	f.must(vfs.MakeFolder(d.FS, d.Path))
	who, err := d.Load()
	if errors.Is(err, identity.ErrNoIdentity) {
		a, err := d.LoadAcceptor()
		f.must(err)
		if a.Self.Member != id {
			a = identity.Acceptor{Derived: derivedID, Self: identity.FounderDirectory{Member: id, Directory: f.rng.Uint64() | 1}}
		}
		f.blank[id] = &blankMember{Acceptor: a}
		f.note("%d starts without data: %+v", id, a)
		return
	}
	f.must(err)
	if who.MemberID != id {
		return // The disk of another member is refused.
	}
	pending, err := d.IsPending(&who)
	f.must(err)
	if !pending {
		f.run(who)
		return
	}
	a, err := d.LoadAcceptor()
	f.must(err)
	f.blank[id] = &blankMember{Acceptor: a, restored: &who}
	f.note("%d starts with restored data: %+v", id, a)
}

// restore gives a member the data of the backup; see createRestored of server/boot.
func (f *refounding) restore(id uint64) {
	in := state.NewImport(1)
	f.must(in.Row(&state.KeyValue{Key: "restored", CreateRevision: 2, ModRevision: 2, Version: 1}, false))
	m, d := in.Done(-1, 0), f.directory(id)
	state.StartNewCluster(m, founders(f.size))
	who := identity.Identity{ClusterID: restoredID, MemberID: id, Directory: f.rng.Uint64() | 1, MadeBy: "test"}
	f.must(d.CreateWith(who, func() error {
		return errors.Join(above.Restore(d.FS, d.Path, m), d.SaveAcceptor(who.RestoredAcceptor()))
	}))
	f.note("%d has restored data", id)
}

// run starts a member that has an identity.
func (f *refounding) run(who identity.Identity) {
	id := who.MemberID
	d := f.directory(id)
	a, err := d.LoadAgreed(&who)
	f.must(err)
	f.agreed[id] = a
	f.peerDirectories[id], err = d.OpenPeerDirectories()
	f.must(err)
	draw := f.agreed[id].Value
	f.must(f.peerDirectories[id].Expect(draw.Others(id)))
	f.starts[id], err = d.CountStart(f.rng.Uint64())
	f.must(err)
	f.serving[id] = false
	f.running[id] = f.start(id)
	f.running[id].mayStop = true
	f.must(errors.Join(d.Finish(), d.EndFounding()))
	f.note("%d runs in cluster %x", id, f.agreed[id].Value.Cluster)
}

// create makes the data directory of a member.
func (f *refounding) create(id uint64, a identity.Acceptor) {
	d := f.directory(id)
	restored := f.blank[id].restored
	delete(f.blank, id)
	f.foundings[a.Value.Cluster] = true
	if restored != nil {
		a.Self = restored.RestoredAcceptor().Self
		who, err := d.SetClusterID(*restored, a)
		f.must(err)
		f.run(who)
		return
	}
	who := identity.Identity{ClusterID: a.Value.Cluster, MemberID: id, Directory: a.Self.Directory, MadeBy: "test"}
	f.must(d.CreateWith(who, func() error { return d.SaveAcceptor(a) }))
	f.run(who)
}

// abandon has a member give up its cluster if that has never served, and never can; see upkeep/founding_check.go.
func (f *refounding) abandon(id uint64) {
	m, a := f.members[id], f.agreed[id]
	if _, last := m.disk.Log.Bounds(); last > 1 || a.Derived != derivedID || !a.Value.Names(a.Self) {
		return
	}
	known, _, _ := f.send(id, identity.Proposal{Derived: derivedID})
	if !a.CannotServe(f.voters(), known) {
		return
	}
	f.note("%d gives up %x", id, a.Value.Cluster)
	f.halt(id)
	f.must(f.directory(id).Discard(nil))
	f.boot(id)
}

func (f *refounding) voters() (all []uint64) {
	for id := uint64(1); id <= f.size; id++ {
		all = append(all, id)
	}
	return all
}

// halt ends a process.
func (f *refounding) halt(id uint64) {
	delete(f.blank, id)
	if f.members[id] != nil {
		f.stop(id)
	}
	delete(f.running, id)
}

// ended looks for members that have stopped by themselves. Only one that has lost its disk has a reason.
func (f *refounding) ended() {
	for id, m := range f.running { // Order does not matter.
		switch {
		case m.stopped == nil:
			continue
		case f.lost == 0 || !errors.Is(m.stopped, ErrLostEntries):
			f.fail("member %d stops: %v", id, m.stopped)
		}
		f.note("%d is refused for good", id)
		f.must(m.disk.Log.Close())
		delete(f.running, id)
		f.refused++
	}
}

// joinStatus is what a member with data answers to one without; see register.find.
func (f *refounding) joinStatus(at, of uint64) string {
	m := f.members[at]
	a := f.agreed[at]
	var begun bool
	var members state.Membership
	m.store.Read(func(v state.View) { _, begun = v.Settings(); members = v.Members() })
	_, last := m.disk.Log.Bounds()
	founded := begun || a.Derived == restoredID || !a.Value.Names(a.Self) || len(members.Members) == 0 || last > 1
	f.serving[at] = f.serving[at] || m.mayRead()
	switch {
	case f.peerDirectories[at].HasConnected(of):
		return "taken"
	case !founded:
		return "founding"
	case !f.serving[at]:
		return "unsure"
	}
	return "expected"
}

// promise has a member without data answer a proposal, durably.
func (f *refounding) promise(id uint64, p identity.Proposal) identity.Acceptor {
	b := f.blank[id]
	next := b.Answer(p)
	if (!b.told || p.Step == identity.StepLearn) && (next.Promised != b.Promised || next.Accepted != b.Accepted || next.Agreed != b.Agreed) {
		f.must(f.directory(id).SaveAcceptor(next))
		b.Acceptor = next
	}
	return b.Acceptor
}

// send asks all others, and returns what is known of the agreement.
func (f *refounding) send(id uint64, p identity.Proposal) (known []identity.Acceptor, heard map[uint64]string, join identity.Acceptor) {
	heard = make(map[uint64]string)
	for other := uint64(1); other <= f.size; other++ {
		if !f.reach(id, other) {
			continue
		}
		a := f.agreed[other]
		switch {
		case f.blank[other] != nil:
			heard[other], a = "founding", f.promise(other, p)
			if f.blank[other].restored != nil {
				heard[other] = "unsure"
			}
		case f.members[other] != nil:
			heard[other] = f.joinStatus(other, id)
		default:
			continue
		}
		if !f.reach(other, id) {
			delete(heard, other)
			continue
		}
		if heard[other] == "expected" {
			join = a
		}
		known = append(known, a)
	}
	return known, heard, join
}

// look has a member without data take its next step; see joiner.askUntilDecided of server/join.
func (f *refounding) look(id uint64) {
	b := f.blank[id]
	if b.proposal != nil {
		f.propose(id, b)
		return
	}
	known, heard, join := f.send(id, identity.Proposal{Derived: b.Derived})
	for _, a := range known {
		if a.Agreed {
			f.promise(id, identity.Proposal{Derived: a.Derived, Step: identity.StepLearn, Value: a.Value})
		}
	}
	taken, empty := false, 0
	for other, joinStatus := range heard { // Order does not matter.
		taken = taken || joinStatus == "taken" && (b.restored == nil || f.agreed[other].Value.Cluster == join.Value.Cluster)
		b.told = b.told || b.restored == nil && (joinStatus == "taken" || joinStatus == "unsure")
		if joinStatus == "founding" {
			empty++
		}
	}
	b.told = b.told && empty < int(f.size)-1
	bootstraps := !f.healed && f.rng.IntN(4) == 0 // the operator leaves out who is missing
	switch {
	case b.Agreed:
		f.note("%d begins %x", id, b.Value.Cluster)
		f.create(id, b.Acceptor)
	case join.Value.Cluster != 0 && !taken && (b.restored == nil || join.Derived == restoredID):
		f.note("%d joins %x", id, join.Value.Cluster)
		f.create(id, identity.Acceptor{Derived: join.Derived, Self: identity.FounderDirectory{Member: id, Directory: f.rng.Uint64() | 1}, Value: join.Value, Agreed: true})
	case !b.told && (len(heard) == int(f.size)-1 || bootstraps):
		p := b.Prepare(known)
		b.proposal = &p
	}
}

// propose has a founder take the next step of its proposal.
func (f *refounding) propose(id uint64, b *blankMember) {
	p, voters := *b.proposal, f.voters()
	own := f.promise(id, p)
	known, _, _ := f.send(id, p)
	more := false
	switch answers := append(known, own); p.Step {
	case identity.StepPrepare:
		p, more = p.Accept(voters, answers, f.rng.Uint64()>>1|1)
	case identity.StepAccept:
		p, more = p.Agreed(voters, answers)
	}
	if b.proposal = &p; !more {
		b.proposal = nil
	}
}

// step has something happen.
func (f *refounding) happen() {
	id := 1 + f.rng.Uint64N(f.size)
	up := f.members[id] != nil || f.blank[id] != nil
	switch n := f.rng.IntN(100); {
	case n < 6 && up:
		f.note("%d stops", id)
		f.halt(id)
	case n < 9:
		f.note("%d loses its disk", id)
		f.halt(id)
		left, _ := f.directory(id).LoadAcceptor() // There may be none.
		f.disks[id] = vfs.NewMem(f.rng.Uint64())
		f.lost++
		switch {
		case f.restores && f.rng.IntN(2) == 0:
			f.restore(id)
		case left.Derived != 0 && f.rng.IntN(3) == 0:
			f.note("but not the file of the founders")
			f.must(errors.Join(vfs.MakeFolder(f.disks[id], "data"), f.directory(id).SaveAcceptor(left)))
		}
	case n < 10:
		other := 1 + f.rng.Uint64N(f.size)
		f.note("%d and %d swap their disks", id, other)
		f.halt(id)
		f.halt(other)
		f.disks[id], f.disks[other] = f.disks[other], f.disks[id]
		f.lost++
		f.swapped = f.swapped || id != other
	case n < 14:
		f.cut[[2]uint64{id, 1 + f.rng.Uint64N(f.size)}] = true
	case n < 18:
		clear(f.cut)
	case n < 30 && !up:
		f.boot(id)
	case n < 65 && f.blank[id] != nil:
		f.look(id)
	case n < 35 && f.members[id] != nil:
		f.abandon(id)
	case n < 80:
		f.write()
	default:
		f.ticks(1 + f.rng.IntN(12))
		f.deliver(true)
	}
}

// write has a leader write a key.
func (f *refounding) write() {
	for id := uint64(1); id <= f.size; id++ {
		if m := f.members[id]; m != nil && m.leads() && m.mayRead() {
			f.propose1(m)
		}
	}
}

func (f *refounding) propose1(m *steppedMember) {
	f.stepped.propose(m, &command.Put{Key: fmt.Sprint("k", f.rng.Uint32())})
}

// settle ends all faults. It reports members that have lost nothing and still do not serve, and a cluster that does not
// begin though there was never one before.
func (f *refounding) settle() {
	f.healed = true
	clear(f.cut)
	for id := uint64(1); id <= f.size; id++ {
		if f.members[id] == nil && f.blank[id] == nil {
			f.boot(id)
		}
	}
	for range 60 {
		for id := uint64(1); id <= f.size; id++ {
			if f.blank[id] != nil {
				f.look(id)
			} else if f.members[id] != nil {
				f.abandon(id)
			}
		}
		f.ticks(5)
		f.deliver(true)
		f.write()
		f.ended()
	}
	if !f.served && !f.swapped && !f.restores {
		f.fail("no cluster has ever served")
	}
	if f.lost == 0 && (len(f.blank) > 0 || len(f.members) < int(f.size)) {
		f.fail("nothing was lost, and %d members have no data while %d run", len(f.blank), len(f.members))
	}
}

// runRefounding runs a seed, and returns what is wrong.
func runRefounding(t *testing.T, seed uint64) (f *refounding) {
	t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
		cryptotest.SetGlobalRandom(t, seed)
		f = newRefounding(t, seed)
		defer func() {
			if p := recover(); p != nil {
				f.fail("%v", p)
			}
		}()
		f.restores = f.rng.IntN(3) == 0
		forgotten := f.rng.Uint64N(4 * f.size)
		for id := uint64(1); id <= f.size; id++ {
			if f.restores && id != forgotten {
				f.restore(id)
			}
			if f.rng.IntN(3) > 0 {
				f.boot(id)
			}
		}
		for range 150 {
			if f.violation == "" {
				f.happen()
				f.ended()
			}
		}
		if f.violation == "" {
			f.settle()
		}
	})
	return f
}

// refoundingSeeds returns the seeds that the flags or OKAPI_DRAW select. Without flags, it adds seeds that catch the
// mutants of test/mutants which name TestRefounding: only one seed in hundreds reaches some of these cases.
func refoundingSeeds() (seeds []uint64) {
	if *foundingSeeds == 0 && *foundingFirst == 0 {
		seeds = []uint64{2, 3, 30, 31, 57, 176}
	}
	count := cmp.Or(*foundingSeeds, effort.Pick[uint64](10, 500))
	first := cmp.Or(*foundingFirst, 1+effort.Draw()*count)
	for i := range count {
		seeds = append(seeds, first+i)
	}
	slices.Sort(seeds)
	return slices.Compact(seeds)
}

// TestRefounding founds clusters several times with the same flags, and some of them with the same backup. No cluster
// id has two histories, and members that have lost nothing always come to serve.
func TestRefounding(t *testing.T) {
	effort.Slow(t)
	seeds := refoundingSeeds()
	violations, again := 0, 0
	for _, seed := range seeds {
		if violations == 5 {
			break
		}
		f := runRefounding(t, seed)
		if f == nil { // -run leaves this seed out
			continue
		}
		if len(f.foundings) > 1 {
			again++
		}
		if f.violation != "" {
			violations++
			t.Errorf("seed %d: %s", seed, f.violation)
			if len(seeds) == 1 {
				t.Log(strings.Join(f.trace, "\n"))
			}
		}
	}
	t.Logf("%d seeds, %d violations; in %d of them a cluster was founded more than once", len(seeds), violations, again)
}
