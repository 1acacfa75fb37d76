package consensus

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/lessor"
)

// TestFormerLeaderStartsAnew: a leader that learns of a newer one keeps nothing of its leadership, except the commands
// of its own clients that any leader may propose. If it leads again later, it begins as if it had never led.
func TestFormerLeaderStartsAnew(t *testing.T) {
	o := newLeader(t)
	k := &o.leases
	k.expiring[1], k.due = []lessor.Due{{ID: 1}}, []lessor.Due{{ID: 2}}
	k.reports[2], k.deferred[3] = &touch{report: 9}, deferredAnswer{report: &touch{}}
	k.checks, k.wanted = []leadershipCheck{{id: 7}}, true
	o.transfers = transfers{ticks: 5, next: 1 << 40, last: 3}
	o.receivers[2] = &forwardReceiver{next: 7}
	o.changes.proposed, o.changes.removal.lastAtCommit = 1<<40, 1<<40
	o.disks.receive(2, true)
	o.disks.ticks, o.disks.lowIDs = 9, []uint64{2}
	encoded := command.AppendProposal(nil, &command.Proposal{Command: &command.Put{Key: "k"}})
	for _, p := range []EncodedCommand{{Number: 5, LeaderOnly: true}, {forwarded: true}, {Number: 6}} {
		p.Encoded = encoded
		o.queue.add(p)
	}
	var fx Effects
	o.Step(Time{}, Frame{From: 2, Data: appendRaft(nil, &raftpb.Message{
		Type: new(raftpb.MsgHeartbeat), From: new(uint64(2)), To: new(uint64(1)), Term: new(o.term() + 1),
	})}, &fx)
	if n := len(k.expiring) + len(k.due) + len(k.reports) + len(k.deferred) + len(k.checks); n > 0 || k.wanted {
		t.Errorf("%d parts of its work on sessions and leases are left", n)
	}
	if o.transfers != (transfers{}) || len(o.disks.reports)+len(o.disks.lowIDs)+o.disks.ticks > 0 {
		t.Errorf("it keeps %+v and %+v", o.transfers, o.disks)
	}
	if open := o.sender.open; !slices.Equal(fx.NotDone, []uint64{5}) || len(open) != 1 || !slices.Equal(open[0].numbers, []uint64{6}) {
		t.Errorf("commands %d are not done, want 5; to the next leader go %+v, want command 6", fx.NotDone, open)
	}
	for _, a := range fx.Append {
		o.step(Appended{Append: a})
	}
	o.until("a leader again", o.leads)
	if len(o.receivers) > 0 {
		t.Error("it takes frames in the sequence of an earlier term")
	}
	result := o.change(removal(3))
	o.until("a change of members", func() bool { return result.Code == state.OK && o.Status().ReleasesRemoved })
}
