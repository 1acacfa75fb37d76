package consensus

import (
	"errors"
	"log/slog"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

const missedTicks = 10

// oneOfThree makes member 1 of three, and its disk with a log of these entries. change, which may be nil, changes what
// else it finds there.
func oneOfThree(t *testing.T, change func(*Boot), entries ...*raftpb.Entry) (*Node, *Disk) {
	t.Helper()
	return anyOfThree(t, 1, change, entries...)
}

func anyOfThree(t *testing.T, id uint64, change func(*Boot), entries ...*raftpb.Entry) (*Node, *Disk) {
	t.Helper()
	disk, err := above.OpenDisk(DiskOptions{FS: vfs.NewMem(1), Cluster: 9, Member: id, Founders: founders(3), SegmentBytes: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = disk.Log.Close() })
	if err := errors.Join(disk.Log.Append(wal.HardState{}, entries), disk.Log.Sync()); err != nil {
		t.Fatal(err)
	}
	disk.Boot.ConfEntries = AppendConfEntries(nil, entries)
	if change != nil {
		change(&disk.Boot)
	}
	m, err := NewNode(Options{
		ID: id, Incarnation: 1, Boot: disk.Boot, Log: disk.Log, TickMS: 100, ElectionTicks: missedTicks, Limits: Limits{TailBytes: 8 << 10},
		Waiters: above.NewWaiters(1), Logger: above.Logger(slog.New(slog.DiscardHandler)),
	})
	if err != nil {
		t.Fatal(err)
	}
	return m, disk
}

// follower makes a member of three that has heard of a leader, member 2.
func follower(t *testing.T) *Node {
	t.Helper()
	m, _ := oneOfThree(t, nil)
	var fx Effects
	beat := &raftpb.Message{Type: new(raftpb.MsgHeartbeat), From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(5))}
	m.Step(Time{}, Frame{From: 2, Data: appendRaft(nil, beat)}, &fx)
	if m.soft.Lead != 2 {
		t.Fatalf("follows %d, want 2", m.soft.Lead)
	}
	return m
}

// sentMessage is the message of raft in what is sent; nil if it is something else.
func sentMessage(t *testing.T, out Outgoing) *raftpb.Message {
	t.Helper()
	if frameKind(out.Data[0]) != frameRaft {
		return nil
	}
	msg, err := decodeRaft(out.Data[1:])
	if err != nil {
		t.Fatal(err)
	}
	return msg
}

// However much a member does in a month, it uses no number that it uses again after a restart: a late answer, or an
// entry of the log, would be taken for the outcome of something else.
func TestRunsShareNoNumbers(t *testing.T) {
	const month = 30 * 24 * 3600
	var runs [2]*Node
	for i := range runs {
		disk, err := openDisk(vfs.NewMem(1))
		if err != nil {
			t.Fatal(err)
		}
		defer disk.Log.Close()
		runs[i], err = NewNode(Options{
			ID: 1, Incarnation: uint64(i) + 1, Boot: disk.Boot, Log: disk.Log, TickMS: 100, ElectionTicks: missedTicks,
			Waiters: above.NewWaiters(1), Logger: above.Logger(slog.New(slog.DiscardHandler)),
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for what, c := range map[string]struct{ first, next, perSecond uint64 }{
		"commands":    {FirstCommand(1), FirstCommand(2), 100_000},
		"read rounds": {runs[0].reads.try, runs[1].reads.try, 1000},
		"reports":     {runs[0].reporter.last, runs[1].reporter.last, 1000},
	} {
		if c.first+month*c.perSecond >= c.next {
			t.Errorf("%s: the second run begins with number %d, which the first one, from %d on, reaches in a month", what, c.next, c.first)
		}
	}
}

// TestForeignMessages: a member takes messages of raft only from the member that they name as their sender.
func TestForeignMessages(t *testing.T) {
	m := follower(t)
	term := m.term()
	for _, from := range []uint64{3, 2} {
		frame := appendRaft(nil, &raftpb.Message{Type: new(raftpb.MsgHeartbeat), From: new(uint64(2)), To: new(uint64(1)), Term: new(term + 1)})
		var fx Effects
		m.Step(Time{}, Frame{From: from}, &fx) // an empty one is ignored
		m.Step(Time{}, Frame{From: from, Data: frame}, &fx)
		m.Step(Time{}, SnapshotReceived{From: from, Message: frame}, &fx)
		if taken := m.term() > term; taken != (from == 2) {
			t.Errorf("a message of member 2 that comes from member %d is taken: %v", from, taken)
		}
	}
}
