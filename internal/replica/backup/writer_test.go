package backup

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/replica/apply"
)

// TestWriterContinues: after a lost answer, a failure and a change of leader, every moment is there.
func TestWriterContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, b := newPlace()
		m := newMember(t)
		w := m.writer(place)
		m.snapshot(w)
		for _, stores := range []bool{true, false} {
			b.fail(errors.New("no answer"), stores)
			m.write(2)
			wantError(t, w.WriteLog(t.Context()), "no answer")
		}
		b.fail(nil, false)
		m.backUp(w, 1)
		m.write(2)
		m.snapshot(w) // It is stored before the log up to it.
		next := m.writer(place)
		m.backUp(next, 1)
		m.backUp(w, 1) // The former leader has not noticed yet.
		if due, err := next.IsSnapshotDue(t.Context()); due || err != nil || next.Series.Folder != w.Series.Folder {
			t.Errorf("the next leader writes to %v, and wants a snapshot: %v, %v", next.Series, due, err)
		}
		for _, p := range m.points {
			wantPoint(t, w.Series, Target{TimeMS: p.TimeMS}, p)
		}
	})
}

// TestGap: if the member has dropped entries that the series lacks, a snapshot is due at once.
func TestGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m, _ := backedUp(t, place)
		w := m.writer(place)
		m.write(3)
		m.dropped = m.Point().Index - 1
		must(t, w.WriteLog(t.Context()))
		if due, err := w.IsSnapshotDue(t.Context()); !due || err != nil || w.IsRestorable() {
			t.Errorf("a snapshot is due: %v, %v; the series counts as restorable: %v", due, err, w.IsRestorable())
		}
		m.snapshot(w)
		m.backUp(w, 2)
		wantPoint(t, w.Series, Target{}, m.Point())
	})
}

// TestClusterSetBack: a cluster that lacks entries of its series leaves it alone, also if it has as many by now.
func TestClusterSetBack(t *testing.T) {
	for _, entries := range []int{5, 20} {
		synctest.Test(t, func(t *testing.T) {
			place, _ := newPlace()
			m, old := backedUp(t, place)
			back := newMember(t)
			back.write(entries)
			w := back.writer(place)
			back.snapshot(w)
			back.backUp(w, 20)
			if again := back.writer(place); w.Series.Folder <= old.Folder || again.Series.Folder != w.Series.Folder {
				t.Errorf("after %v, the cluster writes to %v, and then to %v", old, w.Series, again.Series)
			}
			wantPoint(t, old, Target{}, m.Point())
			wantPoint(t, w.Series, Target{}, back.Point())
		})
	}
}

// TestRate: a snapshot is sent no faster than allowed.
func TestRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &Writer{opts: newMember(t).options()}
		w.opts.BytesPerSecond = 1 << 20
		began := time.Now()
		must(t, w.copySlowly(t.Context(), io.Discard, bytes.NewReader(make([]byte, 5<<20))))
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("5 MiB take %v at 1 MiB a second", took)
		}
	})
}

// TestKeep has a snapshot each half hour for five weeks.
func TestKeep(t *testing.T) {
	var all []File
	end := time.Date(2026, 12, 23, 14, 40, 0, 0, time.UTC) // a Wednesday
	for at := end.AddDate(0, 0, -35); !at.After(end); at = at.Add(30 * time.Minute) {
		var p apply.Point
		p.Index, p.TimeMS = uint64(len(all)+1), at.UnixMilli()
		all = append(all, File{Point: p})
	}
	for text, want := range map[string][]string{
		"hourly=3, daily=2,weekly=2": {"12-14 00:10", "12-21 00:10", "12-22 00:10", "12-23 00:10", "log", "12-23 11:40", "12-23 12:10", "12-23 13:10", "12-23 14:10", "12-23 14:40"},
		"daily=0":                    {"log", "12-23 14:10", "12-23 14:40"},
	} {
		keep, err := ParseKeep(text)
		must(t, err)
		old, logUpTo := keep.prunable(all, all[len(all)-1:]) // One file has the whole log.
		var kept []string
		for _, f := range all {
			if f.Index == logUpTo {
				kept = append(kept, "log")
			}
			if !slices.Contains(old, f) {
				kept = append(kept, f.Time().Format("01-02 15:04"))
			}
		}
		if !slices.Equal(kept, want) {
			t.Errorf("%s keeps %q, want %q", text, kept, want)
		}
	}
	for _, text := range []string{"", "7", "hourly", "monthly=1", "daily=-1"} {
		_, err := ParseKeep(text)
		wantError(t, err, "want counts such as")
	}
}

// TestElectionWhereTheSeriesEnds: the entry of an election has no time, and must not match every file.
func TestElectionWhereTheSeriesEnds(t *testing.T) {
	for _, hasJoined := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			place, _ := newPlace()
			m, old := backedUp(t, place)
			other := newMember(t)
			other.hasJoined = hasJoined
			other.write(len(m.log) - 2)
			other.applyData(nil)
			other.write(1)
			w := other.writer(place)
			other.applyData(nil)
			other.snapshot(w)
			other.write(1)
			if again := other.writer(place); w.Series.Folder == old.Folder || again.Series.Folder != w.Series.Folder {
				t.Errorf("after %v, the cluster writes to %v, and then to %v", old, w.Series, again.Series)
			}
		})
	}
}

// TestCopyInTheSameTerm: only an overlap shows the file of a copy, because terms and times ascend.
func TestCopyInTheSameTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m, drill := newMember(t), newMember(t)
		w := m.writer(place)
		m.snapshot(w)
		drill.backUp(drill.writer(place), 1)
		m.backUp(w, 2)
		if next := m.writer(place); next.Series.Folder == w.Series.Folder {
			t.Errorf("the next leader continues %v", w.Series)
		}
	})
}
