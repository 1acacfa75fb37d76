package state

import "testing"

// TestTimelineForgetsGaps: when there are too many time points, a gap may be as large as a small part of its age. The
// first and the last time point stay.
func TestTimelineForgetsGaps(t *testing.T) {
	var all timeline
	point := func(i int) timePoint {
		return timePoint{time: int64(1+i) * timePointMS, seq: uint64(1 + i), rev: int64(1 + i)}
	}
	for i := range timePointsMax + 1 {
		all.note(point(i))
	}
	newest := int64(timePointsMax) * timePointMS // before the last one
	if n := len(all); n > timePointsMax/4*3+1 || all[0] != point(0) || all[n-1] != point(timePointsMax) || all[n-2].time != newest {
		t.Fatalf("%d time points from %v to %v", n, all[0], all[n-1])
	}
	for i, at := range all[:len(all)-2] {
		gap, next := all[i+1].time-at.time, at.time+timePointMS
		if at != point(int(at.seq)-1) {
			t.Fatalf("time point %d is %v", i, at)
		}
		if i > 0 && gap <= (newest-at.time)>>ageShift || all[i+1].time-next > (newest-next)>>ageShift {
			t.Fatalf("the gap behind %d ms is %d ms, when the newest time is %d ms", at.time, gap, newest)
		}
	}
}

// TestTimelineNotes: there is one time point for each second in which something was written.
func TestTimelineNotes(t *testing.T) {
	var all timeline
	for _, at := range []timePoint{{0, 1, 1}, {1000, 1, 1}, {5000, 1, 1}, {5000, 2, 2}, {5400, 3, 3}, {5999, 4, 4}, {6400, 5, 5}, {9000, 6, 6}, {2000, 7, 7}, {2000, 8, 8}} {
		all.note(at)
	}
	want := timeline{{1000, 1, 1}, {5000, 2, 2}, {5999, 4, 4}, {6400, 5, 5}, {9000, 6, 6}, {2000, 7, 7}, {2000, 8, 8}}
	if len(all) != len(want) {
		t.Fatalf("%v, want %v", all, want)
	}
	for i := range want {
		if all[i] != want[i] {
			t.Errorf("time point %d is %v, want %v", i, all[i], want[i])
		}
	}
}

func TestThinningKeepsATimeAmbiguous(t *testing.T) {
	var all timeline
	for i := range int64(timePointsMax + 1) {
		at := timePoint{time: (1 + i) * timePointMS, seq: uint64(1 + i)}
		if i == 60_000 {
			at.time -= 12 * 3600 * 1000
		}
		all.note(at)
	}
	search := TimeSearch[uint64]{At: 30_000 * timePointMS}
	for _, at := range all {
		search.Add(at.time, at.seq)
	}
	if got := search.Places(); len(all) >= timePointsMax || len(got) != 2 || got[0] < 29_990 || got[0] > 30_000 {
		t.Errorf("%d time points give the places %v, want 30000 and 60001", len(all), got)
	}
}

func TestThinningAtAWrongClock(t *testing.T) {
	const year = 365 * 24 * 3600 * 1000
	for _, off := range []int64{-25 * year, 25 * year, 0} {
		var all timeline
		for i := range int64(timePointsMax + 1) {
			flap := i % 2 * 8 * 3600 * 1000
			all.note(timePoint{time: 50*year + i*timePointMS + i/65_000*(off+flap), seq: uint64(1 + i)})
		}
		for i, at := range all[1:] {
			if gap := at.seq - all[i].seq; gap > 15 {
				t.Fatalf("a clock that is off by %d ms leaves a gap of %d s", off, gap)
			}
		}
	}
}
