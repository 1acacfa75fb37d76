package sim

import (
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/zk"
)

// Bug is a defect that is planted on purpose, to see whether the checkers notice it.
type Bug int

// The planted bugs.
const (
	NoBug Bug = iota
	// SendBeforeSync acknowledges an append before it is synced.
	SendBeforeSync
	// VoteNotStored leaves the vote out of what is written to the log.
	VoteNotStored
	// LocalRead serves a linearizable read without asking the leader.
	LocalRead
	// ForwardTwice sends a forwarded command again.
	ForwardTwice
	// SnapshotWithoutSession leaves the sessions out of snapshots.
	SnapshotWithoutSession
	// LocalKeepAlive answers a keep-alive without asking the leader.
	LocalKeepAlive
	// RefuseAndDo tells clients that full disks refuse a command, and then applies the command.
	RefuseAndDo
	// WatchFromHead resumes watches at the newest revision of the member.
	WatchFromHead
	// WipedReturns lets a member come back under its id with an empty disk.
	WipedReturns
	// StaleTouch repeats old touches as if they were new, until a report is confirmed.
	StaleTouch
)

// Bugs are the planted bugs by name.
var Bugs = map[string]Bug{
	"send-before-sync":         SendBeforeSync,
	"vote-not-stored":          VoteNotStored,
	"local-read":               LocalRead,
	"forward-twice":            ForwardTwice,
	"snapshot-without-session": SnapshotWithoutSession,
	"local-keep-alive":         LocalKeepAlive,
	"refuse-and-do":            RefuseAndDo,
	"watch-from-head":          WatchFromHead,
	"wiped-returns":            WipedReturns,
	"stale-touch":              StaleTouch,
}

// Config is everything that a seed decides.
type Config struct {
	Seed    uint64
	Bug     Bug
	Members int
	// Clients is the number of clients that use etcd's protocol, ZKClients of those that use ZooKeeper's.
	Clients, ZKClients  int
	FaultTime, HealTime int64
	// SnapshotBytes is how much log a member writes before it takes a snapshot. SegmentBytes is the size of a log
	// segment. Sizes are the other limits of members. Where a limit is 0, the one of production applies.
	SnapshotBytes uint64
	SegmentBytes  int64
	Sizes         consensus.Limits
	// Steps limits the steps of a member's long work, between which others run, and the records of its snapshots.
	Steps state.Bounds
	// Loss and Duplicate are probabilities for each frame.
	Loss, Duplicate float64
	DelayLo, DelayHi,
	SyncLo, SyncHi int64
	// Overtake allows frames to overtake each other.
	Overtake bool
	// Crash and the others are probabilities for each step of the nemesis, which acts every 100 to 700 ms.
	Crash, CrashAll, Partition, OneWay, Pause, Stall, CrashPoint, Transfer float64
	// Fill is the probability that some disks are filled, up to their reserve or their last byte, or freed again.
	Fill float64
	// VoteCrash is the probability that a member crashes just after it has stored a vote, and restarts at once.
	VoteCrash float64
	// ElectionCrash is the probability that a process ends while a new term or vote is on its way to the disk.
	ElectionCrash float64
	// Changes is the probability of a membership change.
	Changes float64
	// Compact is the probability that a client compacts the history of plain keys, about once a second.
	Compact float64
	// Replay is the probability that a member that starts is slow to apply its log again.
	Replay float64
	// Slow is the probability that the loop or the applier of a member is held up for long before it takes its next
	// input.
	Slow float64
	// SnapshotTime is how much longer than usual a snapshot may take.
	SnapshotTime int64
	// ParallelPuts is how many puts of one key are always pending; 0 for none.
	ParallelPuts int
	// WritePause is how long before the end of the faults the clients stop writing. They start again some time after
	// it. 0 for no pause.
	WritePause int64
	// EarlyMembers is how many members without a vote join soon after the start.
	EarlyMembers int
	// ClientDeath is the probability that a client dies before the faults end.
	ClientDeath float64
	// FailIO is the probability that a disk soon fails an operation, and Jump that a wall clock jumps; see
	// diskClockFaults.
	FailIO, Jump float64
	// Upgrade is the probability that a member gets another program, about once a second. With 0, all members also
	// start with the same one.
	Upgrade float64
	// DataDamage is the probability that the data directory of a member is damaged, about once a second.
	DataDamage float64
	// Users is the probability that the administrator changes etcd's users and roles, each time that it looks at them.
	// With 0, no client needs to log in.
	Users float64
	// Limits are the limits of the members' ZooKeeper servers. With 0, the ones of production apply, which no run can
	// reach. Where there are lower ones, some clients stop reading for a while.
	Limits zk.Options
	// ClockDrift is how much the rates of two clocks may differ.
	ClockDrift float64
	// Survive is the share of unsynced sectors that is still there after a crash.
	Survive float64
	// Beginning is the data that the cluster starts with.
	Beginning StartData
	// DifferentNames gives each founder its own names and numbers for the other founders.
	DifferentNames bool
	// Follow makes the cluster follow other servers; see following. It has no other clients then.
	Follow bool
	// Backups gives each member an archive, and lets the leaders write backups; see backups.
	Backups bool
	// script, if not nil, prepares the events of a test, before the run starts.
	script func(*World)
}

// FromSeed draws a configuration. In one of 20 runs the cluster follows other servers.
func FromSeed(seed uint64) Config {
	cfg := withClients(seed)
	if rand.New(rand.NewPCG(seed, 0x666f6c6c6f77)).IntN(20) == 0 {
		cfg.follow()
	}
	return cfg
}

// withClients draws the configuration of a cluster with clients. Each kind of fault is in about half of the runs, so
// that some runs have only one kind.
func withClients(seed uint64) Config {
	rng := rand.New(rand.NewPCG(seed, 0x736565640a))
	some := func(p float64) float64 {
		if rng.IntN(2) == 0 {
			return 0
		}
		return p * rng.Float64()
	}
	delay := 40 * millisecond
	if rng.IntN(4) == 0 {
		delay = 300 * millisecond // slow links: messages of one election meet those of the next
	}
	cfg := Config{
		Seed: seed, Members: []int{1, 1, 3, 3, 3, 3, 3, 5, 5, 7}[rng.IntN(10)], Clients: 1 + rng.IntN(5), ZKClients: rng.IntN(6),
		FaultTime: 15 * second, HealTime: 25 * second,
		SnapshotBytes: uint64(2000 + rng.IntN(60000)), SegmentBytes: 64 << 10,
		Loss: some(0.2), Duplicate: some(0.2), Overtake: rng.IntN(2) == 0,
		DelayLo: 100, DelayHi: 200 + rng.Int64N(delay),
		SyncLo: 50, SyncHi: 100 + rng.Int64N(20*millisecond),
		Crash: some(0.4), CrashAll: some(0.1), Partition: some(0.4), OneWay: some(0.3), Pause: some(0.3), Stall: some(0.2),
		CrashPoint: some(0.3), VoteCrash: some(0.6), Transfer: some(0.3), ClockDrift: 0.05 * rng.Float64(), Survive: rng.Float64(),
		Fill: some(0.4),
	}
	cfg.Changes, cfg.ClientDeath, cfg.FailIO, cfg.Jump = max(some(0.9), some(0.9)), some(1), some(0.3), some(0.5)
	if rng.IntN(2) == 0 {
		cfg.EarlyMembers = 1 + rng.IntN(3)
	}
	cfg.Compact, cfg.Upgrade, cfg.DataDamage = some(1), some(0.8), some(0.6)
	if rng.IntN(3) == 0 {
		cfg.Limits = drawLimits(rng)
	}
	if rng.IntN(3) == 0 {
		cfg.Users = 0.1 + 0.9*rng.Float64()
	}
	cfg.ElectionCrash, cfg.Replay = max(some(1), some(1)), some(1)
	if rng.IntN(2) == 0 {
		cfg.SnapshotTime = rng.Int64N(5 * second)
	}
	if rng.IntN(4) == 0 {
		cfg.ParallelPuts = 1 + rng.IntN(40)
	}
	if rng.IntN(3) == 0 {
		cfg.WritePause = 1 + rng.Int64N(5*second)
	}
	if rng.IntN(4) == 0 {
		makeYoung(rng, &cfg)
	}
	drawSizes(rng, &cfg)
	cfg.Beginning = drawBeginning(rng)
	cfg.Slow = some(0.06)
	cfg.Limits.LocalSessions = rng.IntN(3) == 0
	return cfg
}

// follow makes the run one of a cluster that follows other servers. It can only begin before clients have written, and
// with members that all know how.
func (c *Config) follow() {
	c.Follow, c.Clients, c.ZKClients, c.ParallelPuts, c.Users, c.Upgrade, c.WritePause, c.Beginning = true, 0, 0, 0, 0, 0, 0, StartData{}
}

// makeYoung makes the run one of a young cluster: a few founders, votes that change all the time, and much load. Other
// faults become rare. Where members crash every second, hardly any member gets a vote.
func makeYoung(rng *rand.Rand, cfg *Config) {
	cfg.Members, cfg.EarlyMembers, cfg.Changes, cfg.ElectionCrash = 2+rng.IntN(2), 1+rng.IntN(3), 0.3+0.6*rng.Float64(), 0.2*rng.Float64()
	cfg.ParallelPuts = 5 + rng.IntN(20)
	for _, p := range []*float64{
		&cfg.Crash, &cfg.CrashAll, &cfg.CrashPoint, &cfg.VoteCrash, &cfg.Partition,
		&cfg.OneWay, &cfg.Pause, &cfg.Stall, &cfg.FailIO, &cfg.Fill, &cfg.DataDamage,
	} {
		*p /= 10
	}
}
