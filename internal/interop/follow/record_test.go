package follow

import (
	"context"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// What a member has recorded during an upgrade reaches the log when the feature level rises.
func TestRecordSurvivesUpgrade(t *testing.T) {
	a := &alone{machine: state.New(1)}
	a.must(&command.Bootstrap{})
	records := NewRecords(a, command.SourceZooKeeper, 1, Flags{})
	records.reject(t.Context(), errOtherHistory)
	a.must(&command.SetLevel{Level: command.LevelSourceNotes})
	if err := records.publish(t.Context()); err != nil || NewRecords(a, command.SourceZooKeeper, 2, Flags{}).Rejection() == nil {
		t.Errorf("another member does not know the verdict: %v", err)
	}
}

// A refused connection is no end of the ZooKeeper if a server has later transactions.
func TestFirewallIsNoEnd(t *testing.T) {
	f := New(withRecords(Options{Dial: func(_ context.Context, address string) (net.Conn, error) {
		if address != "zk1:2181" {
			return nil, syscall.ECONNREFUSED
		}
		here, there := net.Pipe()
		go func() {
			defer there.Close()
			_, _ = there.Read(make([]byte, len("srvr")))
			_, _ = io.WriteString(there, "Zookeeper version: 3.9\nZxid: 0x100000009\nMode: follower\n")
		}()
		return here, nil
	}}))
	if err := f.o.Records.set(t.Context(), func(r *Record) { r.Ensemble = "server.1=zk1:2888:3888" }); err != nil {
		t.Fatal(err)
	}
	for copied, want := range map[int64]bool{1<<32 + 9: true, 1<<32 + 8: false} {
		f.setEnd(true)
		if err := f.followFrom(t.Context(), []string{"zk1:2888"}, &writer{last: copied}); f.sawEnd != want {
			t.Errorf("at %#x, okapi has seen the end: %t (%v)", copied, f.sawEnd, err)
		}
	}
}
