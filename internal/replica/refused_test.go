package replica

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestRefusedCommands: a client whose command is not taken gets the reason, the audit log is told of it too, and the
// command gives back its part of the budget.
func TestRefusedCommands(t *testing.T) {
	defer goleak.VerifyNone(t)
	c := &cluster{t: t, founders: 1, disks: map[uint64]*vfs.Mem{1: vfs.NewMem(1)}, members: map[uint64]*running{}}
	r, told := c.open(1), make(chan error, 100)
	r.opts.Admit = func(_ command.Protocol, cmd command.Command, _ int) error {
		if put, is := cmd.(*command.Put); is && put.Key == "one too many" {
			return command.TooMany
		}
		return nil
	}
	r.opts.OnSubmit = func(_ command.Caller, _ command.Command, done func(state.Result, error)) func(state.Result, error) {
		return func(res state.Result, err error) {
			told <- err
			done(res, err)
		}
	}
	c.run(1, r)
	defer c.stop(1)
	<-r.Serving()
	refused := 0
	for _, one := range []struct {
		put  command.Put
		want error
	}{
		{command.Put{Key: "one too many", Value: make([]byte, 300<<10)}, command.TooMany},
		{command.Put{Key: "large", Value: make([]byte, 2<<20)}, command.TooLarge},
		{command.Put{Key: "taken", Value: make([]byte, 300<<10)}, nil},
	} {
		for range 4 { // which fill the budget
			if _, err := r.Propose(t.Context(), command.Caller{}, &one.put); !errors.Is(err, one.want) {
				t.Fatalf("%s: %v, want %v", one.put.Key, err, one.want)
			}
			if err := <-told; !errors.Is(err, one.want) {
				t.Errorf("%s: the audit log is told %v, want %v", one.put.Key, err, one.want)
			}
			if one.want != nil {
				refused++
			}
		}
	}
	if n := metric(t, c.member(1), "etcd_server_proposals_failed_total"); n != float64(refused) {
		t.Errorf("%v commands are counted as failed, want %d", n, refused)
	}
}

// TestFullBudget: while the commands whose outcome is open fill the budget, one more is refused, or waits as long as
// its client does.
func TestFullBudget(t *testing.T) {
	defer goleak.VerifyNone(t)
	c := &cluster{t: t, founders: 3, disks: map[uint64]*vfs.Mem{1: vfs.NewMem(1)}, members: map[uint64]*running{}}
	c.start(1) // alone of three: nothing is carried out
	defer c.stop(1)
	m, put, ended := c.member(1), &command.Put{Key: "k", Value: make([]byte, 900<<10)}, func(state.Result, error) {}
	if err := m.TrySubmit(command.Caller{}, put, nil, ended); err != nil {
		t.Fatal(err)
	}
	if err := m.TrySubmit(command.Caller{}, put, nil, ended); !errors.Is(err, command.Overloaded) {
		t.Errorf("a command beyond the budget: %v, want %v", err, command.Overloaded)
	}
	gone, leave := context.WithCancel(t.Context())
	leave()
	if _, err := m.Propose(gone, command.Caller{}, put); !errors.Is(err, command.Overloaded) {
		t.Errorf("a client that does not wait any more: %v, want %v", err, command.Overloaded)
	}
}

// TestSnapshotsAreReceivedOneByOne: a second snapshot is refused while one is being stored, and no longer after that
// has failed. The failures are counted.
func TestSnapshotsAreReceivedOneByOne(t *testing.T) {
	defer goleak.VerifyNone(t)
	c, stop := newCluster(t, 1)
	defer stop()
	m := c.member(1)
	<-m.Serving()
	header, err := proto.MarshalOptions{}.MarshalAppend([]byte{raftFrame}, &raftpb.Message{
		Type: raftpb.MsgSnap.Enum(), From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(1)),
		Snapshot: &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(99)), Term: new(uint64(1))}},
	})
	if err != nil {
		t.Fatal(err)
	}
	body, sender := io.Pipe()
	first := make(chan error, 1)
	go func() { first <- m.ReceiveSnapshot(2, header, body) }()
	if _, err := sender.Write([]byte("o")); err != nil { // when it is read, the snapshot is being stored
		t.Fatal(err)
	}
	if err := m.ReceiveSnapshot(2, header, strings.NewReader("")); !errors.Is(err, errBusy) {
		t.Errorf("beside another one: %v, want %v", err, errBusy)
	}
	_ = sender.CloseWithError(io.ErrUnexpectedEOF) // it returns no error
	if err := <-first; err == nil {
		t.Error("half a snapshot is stored")
	}
	if err := m.ReceiveSnapshot(2, header, strings.NewReader("")); err == nil || errors.Is(err, errBusy) {
		t.Errorf("after the other one has failed: %v", err)
	}
	if n := metric(t, m, "etcd_network_snapshot_receive_failures"); n != 3 {
		t.Errorf("%v failures are counted, want 3", n)
	}
}
