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
	a.Must(&command.SetLevel{Level: command.LevelSourceNotes})
	if err := records.Publish(t.Context()); err != nil || NewRecords(a, command.SourceZooKeeper, 2, Flags{}).Rejection() == nil {
		t.Errorf("another member does not know the verdict: %v", err)
	}
}

// An earlier release has copied a change of a restored ZooKeeper, and has stored this note.
func TestForeignChangeIsFinal(t *testing.T) {
	a := followtest.NewMember()
	a.Must(&command.NoteSource{Source: command.SourceZooKeeper, Term: 1, Text: `{"rejected":"other znodes","foreign_change":true}`})
	records := NewRecords(a, command.SourceZooKeeper, 1, Flags{})
	if err := records.Resume(t.Context()); !errors.Is(err, errForeignChange) || records.Rejection() == nil {
		t.Errorf("Resume returns %v, and the verdict is %v", err, records.Rejection())
	}
}
