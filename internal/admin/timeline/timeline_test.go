package timeline

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

func readAll(line *Timeline) api.Timeline {
	line.Trim()
	all, _ := line.Read(Filter{})
	return all
}

// TestCopiesAgree: another member and the file end with what the recording member has, although changes arrive twice
// and in any order, and although the file loses its end.
func TestCopiesAgree(t *testing.T) {
	for seed := range effort.Seeds(4, 20) {
		random, at := rand.New(rand.NewPCG(seed, 0)), time.Unix(1e9, 0).UTC()
		now := func() time.Time { return at }
		own, other, restarted := New("n1", now), New("n2", now), New("n1", now)
		file := File{FS: vfs.NewMem(seed), Name: "/timeline", Cluster: 7}
		var sent []api.Timeline
		var cursor Cursor
		for range 600 {
			at = at.Add(SampleInterval)
			own.Sample(api.RateSample{Time: at, Writes: float64(random.IntN(100))})
			for range random.IntN(4) {
				own.Note(Case{Text: fmt.Sprint(random.IntN(2)), Subject: fmt.Sprint(random.IntN(3)), Weight: random.Int64(), Details: []string{"at", at.String()}})
			}
			changes, next := own.Read(Filter{After: cursor})
			sent, cursor = append(sent, changes, changes), next
			own.Trim()
			if err := file.Save(own); err != nil {
				t.Fatal(err)
			}
		}
		for _, i := range random.Perm(len(sent)) {
			other.Merge(sent[i])
		}
		if err := file.append([]byte(`{"cluster":"8","events":[{"time":"` + at.Format(time.RFC3339) + `"}]} {"clus`)); err != nil {
			t.Fatal(err)
		}
		if file.Load(restarted) == nil {
			t.Error("the damage is not reported")
		}
		for _, copied := range []*Timeline{other, restarted} {
			if want, got := readAll(own), readAll(copied); !reflect.DeepEqual(want, got) {
				t.Fatalf("seed %d, at %s: %s", seed, copied.self, cmp.Diff(want, got))
			}
		}
	}
}

// TestBudget: a day of floods stays within the budget, and keeps a rare event and a short peak.
func TestBudget(t *testing.T) {
	effort.Slow(t)
	at := time.Unix(1e9, 0).UTC()
	line, file := New("n1", func() time.Time { return at }), File{FS: vfs.NewMem(1), Name: "/timeline"}
	line.Note(Case{Text: "rare"})
	line.Sample(api.RateSample{Time: at.Add(time.Second), SyncMS: 900})
	for step := range 8600 {
		at = at.Add(SampleInterval)
		line.Sample(api.RateSample{Time: at, SyncMS: 1})
		line.Note(Case{Text: "flood", Subject: fmt.Sprint(step), Details: []string{"item", strings.Repeat("x", 5000)}})
		if step%60 == 0 {
			line.Trim()
			if err := file.Save(line); err != nil || file.size > 3<<20 {
				t.Fatalf("the file has %d bytes: %v", file.size, err)
			}
		}
	}
	all := readAll(line)
	if samples := all.Rates["n1"]; len(all.Events) != eventsMax || all.Events[0].Text != "rare" || len(samples) > 1051 || samples[0].SyncMS != 900 {
		t.Errorf("%d events from %q on, %d samples from %+v on", len(all.Events), all.Events[0].Text, len(samples), samples[0])
	}
	if at = at.Add(25 * time.Hour); len(readAll(line).Events)+len(readAll(line).Rates) > 0 {
		t.Error("records stay for more than a day")
	}
}

func TestNoteCounts(t *testing.T) {
	line := New("n1", func() time.Time { return time.Unix(1e9, 0) })
	for i := range 100 {
		line.Note(Case{Text: "storm", Subject: fmt.Sprint(i), CountMin: 50})
		line.Note(Case{Text: "storm", Subject: "loud", CountMin: 50, Weight: int64(i % 70), Details: []string{"worst", fmt.Sprint(i)}})
		line.Note(Case{Text: "slow", Subject: fmt.Sprint(i)})
	}
	var got []string
	for _, e := range readAll(line).Events[windowEventsMax-2:] {
		got = append(got, fmt.Sprint(e.Text, " ", e.Count, e.Details))
	}
	if diff := cmp.Diff([]string{"slow 1 map[]", "slow 71 map[sources:several]", "storm 100 map[worst:69]"}, got); diff != "" {
		t.Error(diff)
	}
}
