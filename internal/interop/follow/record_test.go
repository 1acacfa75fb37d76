package follow

import (
	"errors"
	"strings"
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
	if err := other.Resume(t.Context()); !errors.Is(err, ErrForeignChange) || other.Load().Rejected != ErrForeignChange.Error() {
		t.Errorf("Resume returns %v, and the verdict is %q", err, other.Load().Rejected)
	}
}

// The operator sees one verdict at a time. So a resume must not give up what the next one protects.
func TestResumeClearsOneVerdict(t *testing.T) {
	records := NewRecords(followtest.NewMember(), command.SourceZooKeeper, 1, Flags{})
	store := func(r *Record) { r.Ensemble, r.WentBackFrom, r.Mismatch.Zxid = "server.1=zk1:2888:3888", 7, 5 }
	if err := records.Set(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	records.Reject(t.Context(), errors.New("another history"))
	for i, want := range []struct {
		recopy bool
		lacks  int64
	}{{false, 7}, {true, 7}, {true, 0}} {
		err := records.Resume(t.Context())
		if r := records.Load(); err != nil || r.Rejected != "" || r.Mismatch.Recopy != want.recopy || r.MayLackUpTo() != want.lacks {
			t.Errorf("resume %d returns %v, and the record is %+v; want %+v", i+1, err, r, want)
		}
	}
}

// The resume that ends the trial of a removed member does nothing else, unless that source is not followed.
func TestResumeForTrialKeepsVerdict(t *testing.T) {
	for source, stays := range map[string]bool{"zk1:2888": true, "": false} {
		records := NewRecords(followtest.NewMember(), command.SourceZooKeeper, 1, Flags{Servers: strings.Fields(source)})
		store := func(r *Record) { r.Flags, r.WentBackFrom = map[uint64]Flags{99: {ReadOnly: true}}, 7 }
		err := errors.Join(records.Set(t.Context(), store), records.Resume(t.Context()))
		if r := records.Load(); err != nil || records.Flags().ReadOnly || (r.WentBackFrom != 0) != stays {
			t.Errorf("with the source %q, Resume returns %v, and the record is %+v", source, err, r)
		}
	}
}
