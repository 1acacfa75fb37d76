package sim

import (
	"bytes"
	"path"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// boundary is a rare event that runs must reach, because defects hide there: a limit of a member, or an unusual order
// of events. Runs count how often they cross each boundary. A long series of runs fails if one was never crossed,
// because the simulator does not test it.
type boundary int

const (
	segmentBegun boundary = iota
	tailExceeded
	entriesReadBack
	batchOfBytes
	batchOfCommands
	messagesFull
	forwardsFull
	appliedInParts
	snapshotOutlived
	snapshotSent
	historySplit
	promiseLost
	secondLife
	voteUnapplied
	votesSwapped
	learnerBehind
	requestsFull
	repliesFull
	eventsFull
	watchesFull
	restored
	edited
	editRefused
	openedLate
	followedAgain
	tookOver
	gaveBack
	keptData
	boundaries
)

// boundaryNames describe what was counted.
var boundaryNames = [boundaries]string{
	segmentBegun:     "segments of the log begun behind the first",
	tailExceeded:     "starts with more log than stays in memory",
	entriesReadBack:  "entries read back from disk",
	batchOfBytes:     "batches closed by their bytes",
	batchOfCommands:  "batches closed by their commands",
	messagesFull:     "windows of messages to a member full",
	forwardsFull:     "windows of commands to the leader full",
	appliedInParts:   "committed entries applied in parts",
	snapshotOutlived: "snapshots outlived by the log that was to follow them",
	snapshotSent:     "snapshots received",
	historySplit:     "keys whose history has several records in a snapshot",
	promiseLost:      "crashes before a term or vote was stored",
	secondLife:       "leaders started again before anybody else led",
	voteUnapplied:    "votes asked of members that had yet to apply the change which gave them one",
	votesSwapped:     "changes that gave votes and took votes",
	learnerBehind:    "votes refused to members that were behind",
	requestsFull:     "ZooKeeper clients with as many requests waiting as may",
	repliesFull:      "ZooKeeper clients with as many replies waiting as may",
	eventsFull:       "ZooKeeper clients sent away with too many events waiting",
	watchesFull:      "ZooKeeper clients refused one more watch",
	restored:         "clusters that began with a backup",
	edited:           "znodes and keys edited at once",
	editRefused:      "edits refused because somebody was faster",
	openedLate:       "ZooKeeper sessions known to one member until they wrote",
	followedAgain:    "connections to a followed server that went on from the copy",
	tookOver:         "takeovers from a followed server",
	gaveBack:         "ways back to a replaced server",
	keptData:         "ways back that were given up at the last step",
}

// Coverage counts how often each boundary was crossed.
type Coverage [boundaries]int

// never returns the names of the boundaries that were not crossed.
func (c *Coverage) never() (names []string) {
	for b, n := range c {
		if n == 0 {
			names = append(names, boundaryNames[b])
		}
	}
	return names
}

// crossings counts the boundaries that the members of a run cross, by what is visible from outside.
type crossings struct {
	world *World
	Coverage
	// messages and forwards count the frames with entries and with commands that a member has sent to a peer since the
	// peer last answered.
	messages, forwards map[direction]int
}

func newCrossings(w *World) crossings {
	return crossings{world: w, messages: make(map[direction]int), forwards: make(map[direction]int)}
}

// total returns the counts at the end of a run.
func (c *crossings) total() Coverage {
	for _, n := range c.world.nodes {
		c.Coverage[entriesReadBack] += n.log.readBack
		if n.up {
			c.ended(n)
		}
	}
	return c.Coverage
}

// sent counts a frame. m is its raft message if that is short; longer ones contain entries. A frame that is repeated
// because no answer came does not fill a window.
func (c *crossings) sent(n *node, out consensus.Outgoing, m *raftpb.Message) {
	there, back, sizes := direction{n.id, out.To}, direction{out.To, n.id}, &c.world.cfg.Sizes
	switch {
	case len(out.Data) == 0:
	case out.Data[0] == forwardFrame:
		c.fill(c.forwards, there, sizes.ForwardWindow, forwardsFull)
	case out.Data[0] == forwardAckFrame:
		c.forwards[back] = 0
	case out.Data[0] == raftFrame && (m == nil || m.GetType() == raftpb.MsgApp && len(m.GetEntries()) > 0):
		c.fill(c.messages, there, sizes.InflightMessages, messagesFull)
	case m.GetType() == raftpb.MsgAppResp:
		c.messages[back] = 0
	}
}

// voted looks at a vote that a member sends.
func (c *crossings) voted(n *node, m *raftpb.Message) {
	if m.GetType() == raftpb.MsgVoteResp && !slices.Contains(n.applier.Conf().GetVoters(), n.id) && c.world.check.quorums.counts(n) {
		c.Coverage[voteUnapplied]++
	}
}

// edited looks at the result of an edit.
func (c *crossings) edited(code state.Code) {
	switch code {
	case state.OK:
		c.Coverage[edited]++
	case state.Changed:
		c.Coverage[editRefused]++
	}
}

// fill counts one more frame in a window.
func (c *crossings) fill(under map[direction]int, l direction, window int, full boundary) {
	if under[l]++; under[l] == window {
		c.Coverage[full]++
	}
}

// started looks at what a member has found on its disk.
func (c *crossings) started(n *node) {
	if limit := c.world.cfg.Sizes.TailBytes; limit > 0 && n.log.replayedBytes > limit {
		c.Coverage[tailExceeded]++
	}
	leaders := &c.world.check.leaders
	if leaders.byTerm[leaders.newest].member == n.id {
		c.Coverage[secondLife]++
	}
}

// crashed looks at what a process had not stored when it crashed.
func (c *crossings) crashed(n *node) {
	if stored := c.world.check.leaders.promised[n.id]; n.log.hard.Term > stored.Term || n.log.hard.Vote != stored.Vote {
		c.Coverage[promiseLost]++
	}
}

// ended looks at the log that a process leaves behind.
func (c *crossings) ended(n *node) {
	if names, err := n.fs.ReadDir(path.Join(dataDir, "wal")); err == nil {
		c.Coverage[segmentBegun] += max(0, len(names)-2) // without the lock file
	}
}

// written looks at a finished snapshot.
func (c *crossings) written(n *node, done consensus.SnapshotTaken) {
	if c.world.cfg.ParallelPuts > 0 && c.world.cfg.Steps.RecordBytes > 0 {
		c.records(n, done)
	}
	if n.applied > done.Index+c.world.cfg.keptEntries() {
		c.Coverage[snapshotOutlived]++
	}
}

// records looks for a key with several records in a snapshot. Each record begins with the key.
func (c *crossings) records(n *node, done consensus.SnapshotTaken) {
	name, err := snapshot.Find(n.fs, n.disk.SnapshotDir(), done.Index, done.Term)
	if err != nil {
		return // there is a newer one
	}
	r, err := snapshot.Open(n.fs, name)
	if err != nil {
		return // the disk has stopped
	}
	defer r.Close()
	counter := append([]byte{byte(len(counterKey))}, counterKey...)
	for records := 0; ; {
		kind, data, err := r.Next()
		if err != nil {
			return
		}
		if kind == plainRecord && bytes.HasPrefix(data, counter) {
			if records++; records == 2 {
				c.Coverage[historySplit]++
			}
		}
	}
}

// toApply looks at the entries that a member gives to its applier.
func (c *crossings) toApply(n *node, jobs []*consensus.Apply) {
	for _, job := range jobs {
		if job.Entries[len(job.Entries)-1].GetIndex() < n.member.Status().Commit {
			c.Coverage[appliedInParts]++
		}
	}
}

// ordered looks at the commands of an entry when it is first applied.
func (c *crossings) ordered(e *raftpb.Entry, b *command.Batch) {
	sizes, commands, bytes := &c.world.cfg.Sizes, len(b.Proposals), len(e.GetData())
	switch {
	case commands == 0 || sizes.BatchCommands == 0:
	case commands == sizes.BatchCommands:
		c.Coverage[batchOfCommands]++
	case bytes+bytes/commands > sizes.BatchBytes: // another command like these would exceed the limit
		c.Coverage[batchOfBytes]++
	}
}

// changed looks at the result of a membership change.
func (c *crossings) changed(changes []command.MemberChange, code state.Code) {
	if code == state.NotCaughtUp {
		c.Coverage[learnerBehind]++
	}
	gives, takes := false, false
	for _, change := range changes {
		gives, takes = gives || givesVote(change), takes || !givesVote(change)
	}
	if code == state.OK && gives && takes {
		c.Coverage[votesSwapped]++
	}
}
