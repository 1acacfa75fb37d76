package follow

import (
	"errors"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// The operator sees one verdict at a time. So a resume must not give up what the next one protects, and must say what
// it has cleared. That holds for a followed source, and for a replaced one.
func TestResumeClearsOneVerdict(t *testing.T) {
	t.Run("followed", func(t *testing.T) { resumeEachVerdict(t, false) })
	t.Run("replaced", func(t *testing.T) { resumeEachVerdict(t, true) })
}

func resumeEachVerdict(t *testing.T, isReplaced bool) {
	m := followtest.NewMember()
	m.Must(&command.Follow{Phase: command.Copying, Term: 1, Servers: []string{"zk1:2888"}})
	m.Must(&command.Follow{Phase: command.Following, Term: 1, Servers: []string{"zk1:2888"}})
	wantKept := 3 // the rejection, the ensemble and the directory
	if isReplaced {
		m.Must(&command.Follow{Phase: command.NotFollowing, Term: 1})
		wantKept = 0
	}
	records := NewRecords(m, command.SourceZooKeeper, 1, Flags{})
	store := func(r *Record) {
		r.Flags, r.HadPeers, r.WentBackFrom, r.Mismatch.Zxid = map[uint64]Flags{99: {ReadOnly: true}}, true, 7, 5
	}
	if err := records.Set(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	records.Reject(t.Context(), errors.New("another history. Run okapi follow resume"))
	says := []string{"trial of a removed member", "Cleared: another history. If", "overwrites the copy", "former ensemble", "up to zxid 0x7"}
	for i, want := range says {
		giveUp := (*Record).GiveUpUnseenWrites
		if records.Load().HadPeers {
			giveUp = (*Record).GiveUpPeers
		}
		cleared, err := records.Resume(t.Context(), giveUp)
		if err != nil || len(cleared) != 1 || !strings.Contains(cleared[0], want) {
			t.Errorf("resume %d returns %q, %v; want %q", i+1, cleared, err, want)
		}
		r := records.Load()
		for j, stays := range []bool{records.Flags().ReadOnly, r.Rejected != "", r.Mismatch.AwaitsResume(), r.HadPeers, r.MayLackUpTo() != 0} {
			if stays != (j > i) {
				t.Errorf("after resume %d, the verdict for %q stays: %v", i+1, says[j], stays)
			}
		}
	}
	if cleared, err := records.Resume(t.Context(), (*Record).GiveUpUnseenWrites); len(cleared) > 0 || err != nil {
		t.Errorf("a resume without a verdict returns %q, %v", cleared, err)
	}
	for zxid := range int64(20) { // The server still runs in the other directory.
		err := records.Set(t.Context(), func(r *Record) { r.Unlogged.Zxid = 8 + zxid })
		if _, failure := records.Resume(t.Context(), (*Record).GiveUpUnseenWrites); err != nil || failure != nil {
			t.Fatal(err, failure)
		}
	}
	if kept := records.Load().GivenUp; len(kept) != wantKept || !isReplaced && !strings.Contains(kept["directory"], "earlier resume") {
		t.Errorf("the record keeps %q, want %d kinds", kept, wantKept)
	}
}

// The flag of a trial is stored for both sources. Its copy for an unused one must not use up a resume.
func TestTrialOfUnusedSource(t *testing.T) {
	records := NewRecords(followtest.NewMember(), command.SourceEtcd, 1, Flags{})
	err := records.Set(t.Context(), func(r *Record) { r.Flags = map[uint64]Flags{99: {ReadOnly: true}} })
	if err != nil || records.HasRemovedTrial() || records.TrialAdvice() != "" {
		t.Errorf("the trial counts, or Set has failed: %v", err)
	}
	if _, err := NewCutover(records, Steps{}, nil).ask(t.Context(), Undo, nil); err != nil || records.Flags().ReadOnly {
		t.Errorf("an undo to that source has revived the trial, or failed: %v", err)
	}
}
