package apply

import (
	"errors"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Store shares the state machine between one applier and many readers, under one lock. Both release the lock after a
// bounded step: 256 keys or 1 MiB, and for the applier also 64 commands.
//
// A reader that has released the lock continues at the view where it began. A pin keeps the versions of that view from
// being freed.
//
// The function passed to Read should only collect. It must not block, encode or send: while it holds the lock, this
// member applies no entries.
type Store struct {
	// Cluster is the id that snapshots get. Set it before the first one.
	Cluster uint64

	seed uint64

	// whole is held while one entry is applied. While another goroutine holds it, the state is between two entries.
	// Lock order: whole, mu.
	whole sync.Mutex

	mu      sync.RWMutex
	machine *state.Machine
	head    state.View        // the state after the last whole command
	conf    *raftpb.ConfState // at the last applied entry
	digests digestLog
	stamps  stampLog

	pinMu    sync.Mutex
	pins     map[uint64]int // readers that have released the lock, by sequence number
	viewPins map[*viewPin]struct{}
	// logged is how many bytes of log have been applied.
	logged atomic.Uint64

	// users are the users and roles after the last entry. Each call needs them, and taking the lock for that would be
	// too slow.
	users atomic.Pointer[state.Auth]
	// members are the members after the last entry.
	members atomic.Pointer[state.Membership]
	// follows says that the tree is a copy of that of a running ZooKeeper.
	follows atomic.Bool
	// followsEtcd is the answer of FollowsEtcd.
	followsEtcd atomic.Bool
	// givesKeysBack is the answer of GivesKeysBack.
	givesKeysBack atomic.Bool
	// historyEnd is the answer of HistoryEnd.
	historyEnd atomic.Uint64
	// formerMembers has the members that have left the cluster, by id. Such a member may still lead until all others
	// know that it was removed.
	formerMembers sync.Map

	publisher publisher
	// saved is where the newest snapshot on disk ends.
	saved atomic.Pointer[Point]
	// isArchived tells whether the archive needs the snapshot of an entry; nil if there is no archive.
	isArchived func(index uint64) bool
	// indexed is the argument of KeepVersions, or nil.
	indexed func() uint64
	// isCorrupt is the answer of IsCorrupt.
	isCorrupt atomic.Bool
	// lastEdit is the answer of LastEdit.
	lastEdit atomic.Uint64
	// largeLeases are the leases for which MayBeLargeLease returns true.
	largeLeases atomic.Pointer[[]int64]

	// findAwaited may be nil. The others are its last result.
	findAwaited              func(state.View) state.Awaited
	awaitsZnodes, awaitsKeys atomic.Bool

	// steps counts the steps of each command of the last entry, and of its end. Only the applier uses it.
	steps []int
}

// NewStore takes over a machine that is at a snapshot with the configuration conf. The seed is for machines that
// replace it; see state.New.
func NewStore(m *state.Machine, conf *raftpb.ConfState, seed uint64) *Store {
	s := &Store{
		machine:   m,
		head:      m.View(),
		conf:      conf,
		seed:      seed,
		pins:      make(map[uint64]int),
		viewPins:  make(map[*viewPin]struct{}),
		publisher: publisher{last: at(m.View())},
	}
	s.noteHead()
	s.saved.Store(new(PointOf(m)))
	s.noteStamp()
	s.largeLeases.Store(new(s.head.LargeLeases()))
	return s
}

// KeepSnapshots keeps the older snapshots for whose entry isNeeded returns true. Call it before the Store is used.
func (s *Store) KeepSnapshots(isNeeded func(index uint64) bool) { s.isArchived = isNeeded }

// KeepVersions keeps the versions after the change that indexed returns. Call it before the Store is used.
func (s *Store) KeepVersions(indexed func() uint64) { s.indexed = indexed }

// Purge removes the snapshots that nobody needs any more. index is the entry of the newest one of this state.
func (s *Store) Purge(fs vfs.FS, dir string, index uint64) error {
	return snapshot.PurgeExcept(fs, dir, index, snapshot.Kept, func(index uint64) bool { return s.isArchived != nil && s.isArchived(index) })
}

// LastEdit returns the last entry with an Edit that this process has applied, or 0. okapi's own commands make these.
func (s *Store) LastEdit() uint64 { return s.lastEdit.Load() }

// Read calls fn with the newest view. fn must not block. Its scans let the applier run between steps.
func (s *Store) Read(fn func(v state.View)) {
	r := s.newReader()
	s.mu.RLock()
	defer s.mu.RUnlock()
	r.readLocked(s.head, fn)
}

// ReadTree is Read with the tree as it was after an earlier command, which had seq and zxid. It returns false, and does
// not call fn, if the versions of that time may have been freed.
func (s *Store) ReadTree(seq uint64, zxid int64, fn func(v state.View)) bool {
	r := s.newReader()
	s.mu.RLock()
	defer s.mu.RUnlock()
	v, ok := s.head.TreeAt(seq, zxid)
	if ok {
		r.readLocked(v, fn)
	}
	return ok
}

// reader is an open read. It holds the lock.
type reader struct {
	store   *Store
	seq     uint64
	pinned  bool
	isAside bool // it has released the lock for some work
	breaks  clock.Breaks
	// letApplierIn and runAside are the methods yield and aside, for the view.
	letApplierIn func()
	runAside     func(work func())
}

// newReader makes a reader before it has the lock. An allocation may have to wait for the garbage collector. With the
// lock held, that would delay the applier, and so the writes and reads of all clients.
func (s *Store) newReader() *reader {
	r := &reader{store: s}
	r.letApplierIn, r.runAside = r.yield, r.aside
	return r
}

// readLocked calls fn with a view. The view is pinned when fn first releases the lock.
func (r *reader) readLocked(v state.View, fn func(v state.View)) {
	r.seq = v.Seq()
	v.Yield, v.Aside, v.Awaited = r.letApplierIn, r.runAside, r.store.Awaited()
	fn(v)
	if r.pinned {
		r.store.unpin(r.seq)
	}
}

// aside runs work without the lock.
func (r *reader) aside(work func()) {
	if !r.pinned {
		r.pinned = true
		r.store.pin(r.seq)
	}
	r.store.mu.RUnlock()
	r.isAside = true
	work()
	r.isAside = false
	r.store.mu.RLock()
}

// yield lets the applier run, and now and then all other goroutines.
func (r *reader) yield() {
	if r.isAside {
		r.breaks.MaybeTake()
		return
	}
	r.aside(r.breaks.MaybeTake)
}

// ReadHistory is Read for old versions. None is freed until fn returns, even if keys are compacted meanwhile.
func (s *Store) ReadHistory(fn func(v state.View)) {
	s.pin(0)
	defer s.unpin(0)
	s.Read(fn)
}

// HashCompacted computes the first hash that a compaction made due, and returns it. The versions that it needs are kept
// until then.
func (s *Store) HashCompacted() (h state.KVHash, due bool) {
	s.ReadHistory(func(v state.View) {
		if due = v.CompactedHashDue(); due {
			h = v.CompactedHash()
		}
	})
	if due {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.machine.StoreCompactedHash(h)
	}
	return h, due
}

// Export writes the whole state, as it is between two entries, while the applier goes on. begin gets the view and its
// configuration. It returns where the records go, and what to call at the end.
func (s *Store) Export(begin func(v state.View, conf *raftpb.ConfState) (sink state.Sink, finish func(error))) {
	s.whole.Lock()
	s.mu.RLock()
	v, conf, m := s.head, s.conf, s.machine
	s.pin(0) // all history: see state.Machine.Export
	begun := false
	start := func() {
		if !begun {
			begun = true
			s.whole.Unlock()
		}
	}
	var breaks clock.Breaks
	v.Aside = func(work func()) {
		start()
		s.mu.RUnlock()
		work()
		breaks.MaybeTake()
		s.mu.RLock()
	}
	sink, finish := begin(v, conf)
	err := m.Export(v, sink)
	s.mu.RUnlock()
	start()
	s.unpin(0)
	if err == nil || errors.Is(err, state.ErrCorrupt) {
		s.isCorrupt.Store(err != nil)
	}
	finish(err)
}

// IsCorrupt reports whether the last complete Export has found the state corrupt. No snapshot has that state, so a
// start gives the right one. The member does not do that by itself: a command that has read a corrupt value may have
// another result then, and this memory is the only record of the acknowledged one.
func (s *Store) IsCorrupt() bool { return s.isCorrupt.Load() }

// pinnedBytesMax is how much log may be applied before a reader of old versions is asked to stop.
const pinnedBytesMax = 128 << 20

// viewPin keeps old versions for a reader.
type viewPin struct {
	seq, logged uint64
	stop        func() bool
}

// PinView keeps the versions of the view at a sequence number until release is called. Call it while such a view is
// being read.
//
// After pinnedBytesMax more bytes of log, stop is called. If it returns true, the reader has stopped and the pin ends.
// stop must not block. If stop is nil, only release ends the pin.
func (s *Store) PinView(seq uint64, stop func() bool) (release func()) {
	s.pin(seq)
	if stop == nil {
		return func() { s.unpin(seq) }
	}
	h := &viewPin{seq, s.logged.Load(), stop}
	s.pinMu.Lock()
	defer s.pinMu.Unlock()
	s.viewPins[h] = struct{}{}
	return func() {
		s.pinMu.Lock()
		defer s.pinMu.Unlock()
		s.endViewPinLocked(h)
	}
}

func (s *Store) endViewPinLocked(h *viewPin) {
	if _, holds := s.viewPins[h]; holds {
		delete(s.viewPins, h)
		s.unpinLocked(h.seq)
	}
}

// PinnedViews counts the views that are pinned for readers.
func (s *Store) PinnedViews() (n int) {
	s.pinMu.Lock()
	defer s.pinMu.Unlock()
	for _, held := range s.pins { // the order does not matter
		n += held
	}
	return n
}

func (s *Store) pin(seq uint64) {
	s.pinMu.Lock()
	s.pins[seq]++
	s.pinMu.Unlock()
}

func (s *Store) unpin(seq uint64) {
	s.pinMu.Lock()
	defer s.pinMu.Unlock()
	s.unpinLocked(seq)
}

func (s *Store) unpinLocked(seq uint64) {
	if s.pins[seq]--; s.pins[seq] == 0 {
		delete(s.pins, seq)
	}
}

// oldestPin returns the oldest sequence number that a reader still needs; head if there is none.
func (s *Store) oldestPin(head uint64) uint64 {
	s.pinMu.Lock()
	defer s.pinMu.Unlock()
	for h := range s.viewPins { // in any order
		if s.logged.Load()-h.logged > pinnedBytesMax && h.stop() {
			s.endViewPinLocked(h)
		}
	}
	oldest := head
	if s.indexed != nil {
		oldest = min(oldest, s.indexed())
	}
	for seq := range s.pins { // the minimum does not depend on the order
		oldest = min(oldest, seq)
	}
	return oldest
}

// apply applies one entry, after which the configuration is conf, and publishes the view after it. It returns the
// digest there.
func (s *Store) apply(e *state.Entry, conf *raftpb.ConfState, out *state.Output) (digest uint64) {
	s.whole.Lock()
	defer s.whole.Unlock()
	s.mu.Lock()
	s.conf = conf
	defer s.mu.Unlock()
	before := s.head.Zxid()
	s.steps = append(s.steps[:0], make([]int, len(e.Batch.Proposals)+1)...)
	s.machine.Apply(e, out, func() {
		s.steps[len(out.Results)]++
		s.head = s.machine.View()
		s.mu.Unlock()
		s.mu.Lock()
	})
	s.head = s.machine.View()
	if out.TablesChanged {
		s.noteHead()
	}
	s.noteAwaited()
	if len(out.LargeLeases) > 0 {
		s.addLargeLeasesLocked(out.LargeLeases)
	}
	digest = s.machine.Digest()
	s.noteStamp()
	s.digests.note(before, ZxidDigest{s.head.Zxid(), digest})
	return digest
}

// Users returns the users and roles after the last entry. It never waits.
func (s *Store) Users() *state.Auth { return s.users.Load() }

// published returns the newest view, for its counters alone. Reading anything else from it needs the lock.
func (s *Store) published() state.View {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.head
}

// Seq returns the number of the last change.
func (s *Store) Seq() uint64 { return s.published().Seq() }

// Applied returns the index of the last entry that was applied.
func (s *Store) Applied() uint64 {
	index, _ := s.published().Index()
	return index
}

// install replaces the machine. Open reads end on the old one.
func (s *Store) install(m *state.Machine, conf *raftpb.ConfState) {
	s.whole.Lock()
	defer s.whole.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	m.InheritOptions(s.head)
	s.machine, s.head, s.conf = m, m.View(), conf
	s.noteHead()
	s.noteAwaited()
	s.saved.Store(new(PointOf(m)))
	s.noteStamp()
	s.largeLeases.Store(new(s.head.LargeLeases()))
}

// bootstrapped tells whether the cluster has its settings.
func (s *Store) bootstrapped() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, ok := s.head.Settings()
	return ok
}

// leases lists the sessions and leases of the machine.
func (s *Store) leases() []state.LeaseChange {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return LeasesOf(s.head)
}

// LeasesOf lists the sessions and leases of a view, for what counts down their time. A followed server does that for
// its own.
func LeasesOf(v state.View) []state.LeaseChange {
	all := v.Leases()
	changes := make([]state.LeaseChange, 0, len(all))
	for _, l := range all {
		if v.ExpiresHere(l.Session) {
			changes = append(changes, state.LeaseChange{ID: l.ID, TTLMS: l.TTLMS, Generation: l.Generation})
		}
	}
	return changes
}

// Digest returns the digest of the state between two entries, and the index of the last applied entry.
func (s *Store) Digest() (index, digest uint64) {
	s.whole.Lock()
	defer s.whole.Unlock()
	s.mu.RLock()
	defer s.mu.RUnlock()
	index, _ = s.machine.Index()
	return index, s.machine.Digest()
}

// Hash returns etcd's hash of the state between two entries, and the revision there.
func (s *Store) Hash() (hash uint32, revision int64) {
	s.whole.Lock()
	defer s.whole.Unlock()
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.machine.Hash()
}

// Members returns the members of the cluster after the last entry. It never waits.
func (s *Store) Members() state.Membership { return *s.members.Load() }

// FormerMember returns a member that has left the cluster since the start of this process.
func (s *Store) FormerMember(id uint64) (m *state.Member, left bool) {
	if former, left := s.formerMembers.Load(id); left {
		return former.(*state.Member), true
	}
	return nil, false
}

// isSame tells whether two memberships are the same value. Memberships are never changed in place, so comparing the
// first member is enough.
func isSame(a, b state.Membership) bool {
	return len(a.Members) == len(b.Members) && (len(a.Members) == 0 || &a.Members[0] == &b.Members[0])
}

// FollowsZooKeeper reports whether the tree is a copy of that of a running ZooKeeper. It never waits.
func (s *Store) FollowsZooKeeper() bool { return s.follows.Load() }

// FollowsEtcd reports whether the plain keys are a copy of those of a running etcd. It never waits.
func (s *Store) FollowsEtcd() bool { return s.followsEtcd.Load() }

// GivesKeysBack reports whether the cluster gives its plain keys to an etcd, which it then follows. It never waits.
func (s *Store) GivesKeysBack() bool { return s.givesKeysBack.Load() }

// Awaited returns View.Awaited after the last entry. It never waits.
func (s *Store) Awaited() state.Awaited {
	return state.Awaited{Znodes: s.awaitsZnodes.Load(), Keys: s.awaitsKeys.Load()}
}

// SetAwaited says how to find View.Awaited. find runs after entries, and must not use the Store.
func (s *Store) SetAwaited(find func(state.View) state.Awaited) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.findAwaited = find
	s.noteAwaited()
}

func (s *Store) noteAwaited() {
	if s.findAwaited != nil {
		now := s.findAwaited(s.head)
		s.awaitsZnodes.Store(now.Znodes)
		s.awaitsKeys.Store(now.Keys)
	}
}

// HistoryEnd is state.HistoryEnd after the last entry. It never waits.
func (s *Store) HistoryEnd() uint64 { return s.historyEnd.Load() }

// noteHead copies what can be read without the lock: users, members, what the cluster follows, the end of the history.
func (s *Store) noteHead() {
	now := s.head.Following()
	s.follows.Store(now.IsCopy())
	etcd := s.head.FollowedEtcd()
	s.followsEtcd.Store(etcd.IsCopy())
	s.givesKeysBack.Store(etcd.IsGivingBack())
	s.historyEnd.Store(s.head.HistoryEnd())
	s.users.Store(s.head.Auth())
	members := s.head.Members()
	was := s.members.Load()
	if was != nil && isSame(*was, members) {
		return
	}
	if was != nil {
		for i := range was.Members {
			if m := &was.Members[i]; members.WasRemoved(m.ID) {
				s.formerMembers.Store(m.ID, m)
			}
		}
	}
	s.members.Store(&members)
}
