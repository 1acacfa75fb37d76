package join

import (
	"log/slog"
	"testing"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestWaitingFounderLearns: a member that knows of data makes no promise, but learns of a founding that counts on it.
func TestWaitingFounderLearns(t *testing.T) {
	f := newFounder(cluster.Directory{FS: vfs.NewMem(1), Path: "data"}, slog.New(slog.DiscardHandler))
	defer f.close()
	if err := f.load(9, 1, 5); err != nil {
		t.Fatal(err)
	}
	f.setKnowsData(true)
	value := cluster.FoundingValue{Cluster: 4, Founders: []cluster.FounderDirectory{{Member: 1, Directory: 5}}}
	for _, step := range []cluster.Step{cluster.StepPrepare, cluster.StepLearn} {
		got, err := f.answer(cluster.Proposal{Derived: 9, Step: step, Ballot: cluster.Ballot{Round: 1}, Value: value})
		if err != nil || got.Agreed != (step == cluster.StepLearn) || got.Promised != (cluster.Ballot{}) {
			t.Errorf("step %d: %+v, %v", step, got, err)
		}
	}
}
