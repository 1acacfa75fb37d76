package follow

import (
	"errors"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// What a member has recorded during an upgrade reaches the log when the feature level rises.
func TestRecordSurvivesUpgrade(t *testing.T) {
	a := &followtest.Member{Machine: state.New(1)}
	a.Must(&command.Bootstrap{})
	records := NewRecords(a, command.SourceZooKeeper, 1, Flags{})
	records.Reject(t.Context(), errors.New("another history"))
	if err := records.Set(t.Context(), func(r *Record) { r.NewerEpoch, r.NewerAt = 9, "zk2:2181" }); err != nil {
		t.Fatal(err)
	}
	a.Must(&command.SetLevel{Level: command.LevelSourceNotes})
	if err := records.Publish(t.Context()); err != nil || NewRecords(a, command.SourceZooKeeper, 2, Flags{}).Rejection() == nil {
		t.Errorf("another member does not know the verdict: %v", err)
	}
	if r := records.Load(); r.NewerEpoch != 9 || r.NewerAt != "zk2:2181" {
		t.Errorf("the newer epoch is lost: %+v", r)
	}
}

// A former leader stores a verdict, and nothing else. It learns of the election only from its own proposal.
func TestFormerLeaderOnlyRejects(t *testing.T) {
	a := followtest.NewMember()
	records, ctx := NewRecords(a, command.SourceEtcd, 1, Flags{}), InTerm(t.Context(), 1)
	a.Elections++
	if err := records.Set(ctx, func(r *Record) { r.RaftIndex = 9 }); !errors.Is(err, ErrNotLeading) || records.Load().RaftIndex != 0 {
		t.Errorf("Set returns %v, and the record is %+v", err, records.Load())
	}
	if records.Reject(ctx, errors.New("another history")); records.Rejection() == nil {
		t.Error("the verdict is not stored")
	}
}

// Neither an upgrade nor a later verdict lets Resume clear ErrForeignChange.
func TestForeignChangeIsFinal(t *testing.T) {
	a := &followtest.Member{Machine: state.New(1)}
	a.Must(&command.Bootstrap{})
	records := NewRecords(a, command.SourceZooKeeper, 1, Flags{})
	records.Reject(t.Context(), ErrForeignChange)
	a.Must(&command.SetLevel{Level: command.LevelSourceNotes})
	if err := records.Publish(t.Context()); err != nil {
		t.Fatal(err)
	}
	other := NewRecords(a, command.SourceZooKeeper, 2, Flags{})
	other.Reject(t.Context(), errors.New("another history"))
	if _, err := other.Resume(t.Context(), nil); !errors.Is(err, ErrForeignChange) || other.Load().Rejected != ErrForeignChange.Error() {
		t.Errorf("Resume returns %v, and the verdict is %q", err, other.Load().Rejected)
	}
}
