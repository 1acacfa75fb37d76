package follow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Record is what the cluster knows about a source, beside the copy itself. It is the text of a command.NoteSource, as
// JSON. Fields may be added.
type Record struct {
	// Cutover is the last cutover or rollback.
	Cutover Attempt `json:"cutover,omitzero"`
	// Rejected says why the source is not the one that was copied, or that clients have written there after a
	// cutover. Nothing is copied, forwarded or given back until an operator clears it.
	Rejected string `json:"rejected,omitempty"`
	// ForeignChange says that Rejected is ErrForeignChange, which nothing clears or replaces.
	ForeignChange bool `json:"foreign_change,omitempty"`
	// Flags has the flags of the members that have any, by member id.
	Flags map[uint64]Flags `json:"flags,omitempty"`
	// Moved is set if the source is no longer where it was copied.
	Moved Move `json:"moved,omitzero"`
	// Census is set while a rehearsal asks the members for their sessions.
	Census *Census `json:"census,omitempty"`
	// DigestDiffered says that a ZooKeeper was copied again for its digest, and that none has matched since. Some
	// healthy ones compute it in another way, so a mismatch then is no sign of a restore.
	DigestDiffered bool `json:"digest_differed,omitempty"`
	// SnapshotZxid is the zxid of the last ZooKeeper snapshot that okapi has begun to copy. After an interruption, the
	// state has parts of it, and a zxid of its own.
	SnapshotZxid int64 `json:"snapshot_zxid,omitempty"`
	// SnapshotDiffers says that this snapshot did not match the ZooKeeper's digest. It holds until the state gets a
	// digest to compare.
	SnapshotDiffers bool `json:"snapshot_differs,omitempty"`
	// Mismatch is set if the copy has differed from a snapshot of the ZooKeeper.
	Mismatch Mismatch `json:"mismatch,omitzero"`
	// LastChange is a recent change that okapi has copied from the logs of a ZooKeeper. The znodes alone do not tell
	// when the last delete or setACL was.
	LastChange TransactionID `json:"last_change,omitzero"`
	// Unlogged prevents a cutover from the files of a standalone ZooKeeper.
	Unlogged Unlogged `json:"unlogged,omitzero"`
	// WentBackFrom does so too. It is a zxid that the server has reported before a lower one: it has run on other data.
	// For an ensemble, it is the zxid of a server that has run standalone beside the others.
	WentBackFrom int64 `json:"went_back_from,omitempty"`
	// NewerEpoch is the highest epoch that the server NewerAt has reported while okapi followed an earlier one.
	NewerEpoch int64  `json:"newer_epoch,omitempty"`
	NewerAt    string `json:"newer_at,omitempty"`
	// Ensemble has the server lines that the leader of a ZooKeeper has sent last. Sender is that leader.
	Ensemble string `json:"ensemble,omitempty"`
	Sender   Sender `json:"sender,omitzero"`
	// HadPeers says that the server whose files okapi reads has answered as a leader or follower.
	HadPeers bool `json:"had_peers,omitempty"`
	// GivenUp has what Resume has last said about each kind of writes that it gave up. The next cutover warns again.
	GivenUp map[string]string `json:"given_up,omitempty"`
	// ReplacedAt is state.Following.ReplacedAt before the first undo since the cutover. An undo that fails moves that.
	// It is NoCutover if there was none.
	ReplacedAt int64 `json:"replaced_at,omitempty"`
	// LedEpochs has the last epoch that okapi has offered to each old server, by its id.
	LedEpochs map[int64]int64 `json:"led_epochs,omitempty"`
	// Sent has what each of them has got since the cutover.
	Sent map[int64]Sent `json:"sent,omitempty"`
	// OpenFrom is the first epoch in which a connection without a recorded end may still be open.
	OpenFrom int64 `json:"open_from,omitempty"`
	// Checked is the zxid up to which the replaced ZooKeeper has no write of a client, or only those that an operator
	// has given up.
	Checked int64 `json:"checked,omitempty"`
	// Observed is the last transaction that okapi has seen there. Sessions is how many sessions have yet to end there,
	// each with a zxid. Checked includes these.
	Observed int64 `json:"observed,omitempty"`
	Sessions int64 `json:"sessions,omitempty"`
	// LastEpoch is the epoch of its leader at the cutover; 0 if that is unknown, and for a single server.
	LastEpoch int64 `json:"last_epoch,omitempty"`
	// HeldAllAt is the zxid of a cutover at which the members held all sessions of a running ZooKeeper.
	HeldAllAt int64 `json:"held_all_at,omitempty"`
	// UsersRevision is the revision of the users and roles that are copied from an etcd. UsersDiffer says that the etcd
	// has other ones now, or that this is unknown.
	UsersRevision int64 `json:"users_revision,omitempty"`
	UsersDiffer   bool  `json:"users_differ,omitempty"`
	// AwaitsUsers says that the users of an etcd are being copied, or that a rollback will copy them. That would undo
	// or miss a change here, so clients cannot make one while the keys are a copy.
	AwaitsUsers bool `json:"awaits_users,omitempty"`
	// AuthWasOff says that authentication was off with these users. If it is on now, --root-password has done that.
	AuthWasOff bool `json:"auth_was_off,omitempty"`
	// UsersCopies rises before each copy of the users. Their commands have no term, so this entry checks it for them.
	UsersCopies uint64 `json:"users_copies,omitempty"`
	// ReplacedUsersRevision is the revision that an undo has last found there.
	ReplacedUsersRevision int64 `json:"replaced_users_revision,omitempty"`
	// Passwords has a checksum of each user's name and password hash at the cutover, in order.
	Passwords []uint32 `json:"passwords,omitempty"`
	// PasswordsRevision is UsersRevision at the cutover.
	PasswordsRevision int64 `json:"passwords_revision,omitempty"`
	// WasOpen says that clients needed no login here at the cutover.
	WasOpen bool `json:"was_open,omitempty"`
	// RaftIndex is an index that the Raft log of an etcd has reached. Only a restore makes that log shorter.
	RaftIndex uint64 `json:"raft_index,omitempty"`
	// Restored says that this has happened. Forwarding and changes of users wait until all keys are compared.
	Restored bool `json:"restored,omitempty"`
	// Adopted has the alarms with which an earlier release has replaced an etcd, until an undo has ended them.
	Adopted []Fence `json:"adopted,omitempty"`
	// UndoneUpTo is the last revision at a replaced etcd that a failed undo may have written.
	UndoneUpTo int64 `json:"undone_up_to,omitempty"`
	// StalledIn is the term of a leader that has got no changes from an etcd for a while. It means nothing in another.
	StalledIn uint64 `json:"stalled_in,omitempty"`
	// ReplacedByOther says that an etcd has the Fence of another cluster, which may have newer keys. Until that ends,
	// members neither renew leases there nor answer linearizable reads.
	ReplacedByOther bool `json:"replaced_by_other,omitempty"`
	// HadLeases says that the cluster had leases when it was told to follow an etcd. Only Resume clears that, or the
	// removal of the flags. Otherwise following would begin by surprise, while the last registered instance restarts.
	HadLeases bool `json:"had_leases,omitempty"`
}

// NoCutover is Record.ReplacedAt after an undo of a cluster that has replaced no ZooKeeper.
const NoCutover = 1

// AtCutover returns now, with the ReplacedAt that it had at the cutover.
func (r *Record) AtCutover(now state.Following) state.Following {
	now.ReplacedAt = cmp.Or(r.ReplacedAt, now.ReplacedAt)
	return now
}

// DiffersSince returns the zxid from which the copy of a ZooKeeper is known to differ, or 0.
func (r *Record) DiffersSince(now *state.Following) int64 {
	if r.SnapshotDiffers && now.Phase == command.Following && now.DiffersSince == 0 {
		return r.SnapshotZxid
	}
	return cmp.Or(now.DiffersSince, r.Mismatch.Zxid)
}

// TransactionID identifies a transaction of a ZooKeeper. A restored server can use a zxid again, but at another time.
type TransactionID struct {
	Zxid   int64 `json:"zxid"`
	UnixMS int64 `json:"unix_ms"`
}

// Unlogged says that a ZooKeeper has reported transactions up to Zxid, which did not reach LogDir in time. It ends when
// okapi has copied them from another directory, or by Resume.
type Unlogged struct {
	Zxid   int64  `json:"zxid"`
	LogDir string `json:"log_dir"`
	// Reused says that LogDir has got these zxids since, perhaps for other transactions. Only Resume ends that.
	Reused bool `json:"reused,omitempty"`
}

// MayLackUpTo returns the zxid up to which a standalone ZooKeeper may have written elsewhere, or 0.
func (r *Record) MayLackUpTo() int64 { return max(r.Unlogged.Zxid, r.WentBackFrom) }

// Flags are the flags of one member. They count for the whole cluster.
type Flags struct {
	Servers  []string `json:"servers,omitempty"`
	ReadOnly bool     `json:"read_only,omitempty"`
	// KeepsLogins keeps authentication on here when the etcd turns it off.
	KeepsLogins bool `json:"keeps_logins,omitempty"`
}

func (f Flags) equal(other Flags) bool {
	return slices.Equal(f.Servers, other.Servers) && f.ReadOnly == other.ReadOnly && f.KeepsLogins == other.KeepsLogins
}

// recordTimeout limits one change of a Record.
const recordTimeout = 5 * time.Second

// Records reads and changes the Record of one source. It is safe for concurrent use. During an upgrade to
// command.LevelSourceNotes, each member has its own Record, in memory.
type Records struct {
	member Member
	source command.Source
	self   uint64
	Own    Flags
	// Cluster is the id of this member's cluster.
	Cluster uint64

	mu sync.Mutex
	// text is the last note that was read, and record the same decoded.
	text   string
	record Record
	local  state.SourceNote // below the feature level
}

// NewRecords returns the Records of the member self, which has these flags.
func NewRecords(m Member, source command.Source, self uint64, own Flags) *Records {
	return &Records{member: m, source: source, self: self, Own: own}
}

// Awaited returns which sources a state has not begun to copy, although a member has them in its flags.
func Awaited(v state.View, zooKeeper, etcd *Records) state.Awaited {
	return state.Awaited{
		Znodes: len(zooKeeper.flagsIn(v).Servers) > 0 && v.CanBecomeCopy(),
		Keys:   len(etcd.flagsIn(v).Servers) > 0 && etcd.CanCopyEtcd(v),
	}
}

// CanCopyEtcd is View.CanCopyEtcd, unless the Record says HadLeases.
func (s *Records) CanCopyEtcd(v state.View) bool {
	r, _ := s.In(v)
	return !r.HadLeases && v.CanCopyEtcd()
}

// MayFollowEtcd is View.MayFollowEtcd, with the CanCopyEtcd of s.
func (s *Records) MayFollowEtcd(v state.View) bool {
	now := v.FollowedEtcd()
	return v.MayFollowEtcd() && (now.IsCopy() || s.CanCopyEtcd(v))
}

// AwaitedInBackup is Awaited for a state without a member.
func AwaitedInBackup(v state.View) state.Awaited {
	return Awaited(v, &Records{source: command.SourceZooKeeper}, &Records{source: command.SourceEtcd})
}

// Load returns the Record. Its slices and maps are shared: read only.
func (s *Records) Load() (r Record) {
	s.member.Read(func(v state.View) { r, _ = s.In(v) })
	return r
}

// In returns the Record of a view, and its version.
func (s *Records) In(v state.View) (Record, uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	note := v.NoteOf(s.source)
	if v.Level() < command.LevelSourceNotes {
		note = s.local
	}
	if note.Text != s.text {
		s.text, s.record = note.Text, Record{}
		if err := json.Unmarshal([]byte(cmp.Or(note.Text, "{}")), &s.record); err != nil {
			s.record.Rejected = fmt.Sprintf("what okapi has recorded about the source cannot be read (%v): upgrade this member", err)
		}
	}
	return s.record, note.Version
}

// Flags returns the flags of this member, together with those of the others.
func (s *Records) Flags() (all Flags) {
	s.member.Read(func(v state.View) { all = s.flagsIn(v) })
	return all
}

func (s *Records) flagsIn(v state.View) Flags {
	r, _ := s.In(v)
	all := s.ownFlags(v, &r)
	for _, m := range v.Members().Members {
		if len(all.Servers) == 0 && m.ID != s.self {
			all.Servers = r.Flags[m.ID].Servers
		}
		all.KeepsLogins = all.KeepsLogins || r.Flags[m.ID].KeepsLogins && m.ID != s.self
	}
	for id, other := range r.Flags { // in any order
		all.ReadOnly = all.ReadOnly || other.ReadOnly && id != s.self
	}
	return all
}

// Publish records the flags of this member, and what it has kept in memory below the feature level.
func (s *Records) Publish(ctx context.Context) error {
	var known, own Flags
	var kept Record
	moves := false
	s.member.Read(func(v state.View) {
		r, _ := s.In(v)
		s.mu.Lock()
		defer s.mu.Unlock()
		known, own = r.Flags[s.self], s.ownFlags(v, &r)
		moves = s.local.Text != "" && v.Level() >= command.LevelSourceNotes && json.Unmarshal([]byte(s.local.Text), &kept) == nil
	})
	if !moves && known.equal(own) {
		return nil
	}
	err := s.Update(ctx, func(v state.View, r *Record) error {
		r.Flags = maps.Collect(maps.All(r.Flags))
		r.Flags[s.self] = s.ownFlags(v, r)
		r.HadLeases = r.HadLeases && slices.ContainsFunc(slices.Collect(maps.Values(r.Flags)), func(f Flags) bool { return len(f.Servers) > 0 })
		r.Rejected, r.Ensemble = cmp.Or(r.Rejected, kept.Rejected), cmp.Or(r.Ensemble, kept.Ensemble)
		r.Sender, r.Mismatch = cmp.Or(r.Sender, kept.Sender), cmp.Or(r.Mismatch, kept.Mismatch)
		r.ForeignChange, r.HadPeers = r.ForeignChange || kept.ForeignChange, r.HadPeers || kept.HadPeers
		r.Unlogged, r.WentBackFrom = cmp.Or(r.Unlogged, kept.Unlogged), max(r.WentBackFrom, kept.WentBackFrom)
		if kept.NewerEpoch > r.NewerEpoch {
			r.NewerEpoch, r.NewerAt = kept.NewerEpoch, kept.NewerAt
		}
		if len(r.GivenUp) == 0 {
			r.GivenUp = kept.GivenUp
		}
		if r.Moved.To == nil {
			r.Moved = kept.Moved
		}
		if kept.Cutover.Running && r.Cutover.Number == 0 {
			r.Cutover = kept.Cutover
		}
		return nil
	})
	if err == nil && moves {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.local = state.SourceNote{}
	}
	return err
}

// Reject stores a verdict. It tries until that has succeeded, because the source may hide the evidence later.
func (s *Records) Reject(ctx context.Context, verdict error) {
	store := func(r *Record) {
		r.Mismatch.Recopy = false // The operator has decided without this verdict.
		if !r.ForeignChange {
			r.Rejected, r.ForeignChange = verdict.Error(), errors.Is(verdict, ErrForeignChange)
		}
	}
	for ctx.Err() == nil && s.Set(InAnyTerm(ctx), store) != nil {
		wait.Sleep(ctx, RetryInterval)
	}
}

// Rejection returns the stored verdict, or nil.
func (s *Records) Rejection() error {
	if text := s.Load().Rejected; text != "" {
		return errors.New(text)
	}
	return nil
}

// Set is Update for a change that needs no view and cannot fail.
func (s *Records) Set(ctx context.Context, change func(*Record)) error {
	return s.Update(ctx, func(_ state.View, r *Record) error { change(r); return nil })
}

// Update changes the Record. It calls change again if another change was faster. change must not write to shared slices
// and maps. The error is ErrNotLeading if the term of ctx has ended.
func (s *Records) Update(ctx context.Context, change func(state.View, *Record) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	for err = ErrStale; errors.Is(err, ErrStale) && ctx.Err() == nil; {
		c, store := &command.NoteSource{Source: s.source}, s.storeLocally
		var before, after Record
		s.member.Read(func(v state.View) {
			before, c.Version = s.In(v)
			after, c.Term = before, TermOf(v)
			if err = CheckTerm(ctx, v); err != nil {
				return
			}
			if err = change(v, &after); v.Level() >= command.LevelSourceNotes {
				store = func(c *command.NoteSource) error { return Propose(ctx, s.member, c) }
			}
		})
		c.Text, c.HasUsers = after.encode(), after.UsersRevision > UsersRevisionFirst || after.AwaitsUsers
		if err == nil && c.Text != before.encode() {
			err = store(c)
		}
	}
	return err
}

func (s *Records) storeLocally(c *command.NoteSource) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.Version != s.local.Version {
		return ErrStale
	}
	s.local = state.SourceNote{Version: c.Version + 1, Text: c.Text}
	return nil
}

func (r *Record) encode() string {
	text, _ := json.Marshal(r) // All fields have a form in JSON.
	return string(text)
}

// AdviceRejected ends a verdict about a followed source that Resume can clear.
const AdviceRejected = "okapi may have the only copy of later writes, so keep its data directory. When the right data are back, run okapi follow resume. " +
	"To follow it as it is now, start another okapi with a new data directory"

// AdviceKeepDirectory follows the advice to copy a source into a new data directory.
const AdviceKeepDirectory = "Keep the old directory: it may have data that the source lacks"

// AdviceDiverged ends a verdict about a replaced source.
const AdviceDiverged = "Only it has these writes: copy what you need to okapi. Then stop it, and run okapi follow resume, which gives up the rest"

// ErrForeignChange is the verdict about a restored ZooKeeper after its changes have reached the copy. No source
// continues that copy. A new comparison could reject the correct data, and replace the copy with the restored data.
var ErrForeignChange = errors.New("the ZooKeeper has other znodes at the same zxid: it was probably restored from a backup. " +
	"okapi has copied changes from it, which okapi log shows. " +
	"okapi may have the only copy of other writes, so keep its data directory. To use these data, run okapi snapshot restore on it. " +
	"To go on following, start another okapi with a new data directory")

// Sender says where okapi has dialed a ZooKeeper's leader, and which IP address has answered.
type Sender struct {
	Address string `json:"address"`
	IP      string `json:"ip"`
}

// Sent says which zxids a server can have if it has followed only okapi.
type Sent struct {
	// Connection counts its connections.
	Connection int64 `json:"connection"`
	// Had is its last zxid before the last one, and UpTo is the highest that it can have got there.
	Had  int64 `json:"had"`
	UpTo int64 `json:"up_to"`
}

// OpenConnections returns the entries of Sent from an epoch on whose connection has no recorded end. A new leader
// waits for these servers.
func (r *Record) OpenConnections(fromEpoch int64) map[int64]Sent {
	open := maps.Clone(r.Sent)
	maps.DeleteFunc(open, func(_ int64, s Sent) bool { return s.UpTo != state.LastOfEpoch(s.UpTo) || s.UpTo>>32 < fromEpoch })
	return open
}

// Covers reports whether the server can have got a zxid from okapi.
func (s Sent) Covers(zxid int64) bool {
	return zxid>>32 == s.Had>>32 && zxid <= s.Had || zxid>>32 == s.UpTo>>32 && zxid <= s.UpTo
}

// Census has the sessions that the members have named for a rehearsal, in order.
type Census struct {
	Sessions []int64 `json:"sessions,omitempty"`
}

// UsersRevisionFirst is the revision of an etcd that never had users.
const UsersRevisionFirst = 1
