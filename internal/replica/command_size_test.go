package replica

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// What counts is the size of a command and not the estimate, which is many times that for a txn of small operations.
func TestManySmallOperationsFit(t *testing.T) {
	r := &Replica{opts: Options{MaxCommandBytes: 10_000}, waiters: apply.NewWaiters(1), proposals: newMailbox[consensus.EncodedCommand](), stopped: make(chan struct{})}
	r.status.Store(&consensus.Status{})
	txn := new(command.Txn)
	for range 1000 {
		txn.Success = append(txn.Success, &command.Range{Key: "a"})
	}
	if size := command.Size(&command.Proposal{Command: txn}); size <= r.opts.MaxCommandBytes {
		t.Fatalf("the estimate is %d bytes: the test does not test", size)
	}
	if err := r.Submit(command.Caller{}, txn, nil); err != nil {
		t.Errorf("5 kB: %v", err)
	}
	txn.Success = append(txn.Success, &command.Put{Key: "k", Value: make([]byte, 5_000)})
	if err := r.Submit(command.Caller{}, txn, nil); err != command.TooLarge {
		t.Errorf("10 kB: %v, want %v", err, command.TooLarge)
	}
}

// A followed etcd may delete more keys at once than a client here can name in a request.
func TestCopiedChangesMayBeLarger(t *testing.T) {
	r := &Replica{opts: Options{MaxCommandBytes: 10, MaxCopiedBytes: 100}}
	for want, commands := range map[int][]command.Command{10: {&command.Put{}, &command.Txn{}}, 100: {&command.Replay{}, &command.ReplayKeys{}}} {
		for _, c := range commands {
			if got := r.maxBytes(c); got != want {
				t.Errorf("%T: at most %d bytes, want %d", c, got, want)
			}
		}
	}
}

// A command that a member of an older release could not be sent waits until there is none, and then none can come back.
func TestLargeCommandsWaitForAllMembers(t *testing.T) {
	store, do := newState(t)
	r := &Replica{opts: Options{MaxCommandBytes: 2 * transport.FrameBytesMaxV1}, store: store}
	for _, step := range []struct {
		level uint64
		large bool
	}{{2, false}, {3, true}} {
		do(&command.SetLevel{Level: step.level})
		for size, want := range map[int]bool{
			firstCommandBytes: true, firstCommandBytes + 1: step.large, r.opts.MaxCommandBytes: step.large, r.opts.MaxCommandBytes + 1: false,
		} {
			if got := r.accepts(size, r.opts.MaxCommandBytes); got != want {
				t.Errorf("at level %d, a command of %d bytes is taken: %v, want %v", step.level, size, got, want)
			}
		}
	}
}
