package backup

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// running is a Runner whose member leads.
type running struct {
	*Runner

	leads atomic.Bool
	stop  func()
}

func run(t *testing.T, m *member, place Place) *running {
	r := &running{}
	r.Runner = &Runner{Options: m.options(), Open: func() (Place, error) { return place, nil }, Leads: r.leads.Load, CheckMemory: func(int64) error { return nil }}
	r.leads.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		r.Run(ctx)
	}()
	r.stop = func() {
		cancel()
		<-ended
	}
	t.Cleanup(r.stop)
	return r
}

func onlySeries(t *testing.T, place Place) Series {
	t.Helper()
	s, err := place.Choose(t.Context(), Target{})
	must(t, err)
	return s
}

// TestRunner: the leader keeps the backups complete within seconds, through a failure and up to its stop.
func TestRunner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, b := newPlace()
		m := newMember(t)
		r := run(t, m, place)
		m.write(10)
		time.Sleep(logInterval)
		s := onlySeries(t, place)
		wantPoint(t, s, Target{}, m.Point())
		if now := r.Status(); !now.Active || now.Lag > logInterval || now.Verified.IsZero() || now.Problem != "" || now.Series != s.String() {
			t.Errorf("the status is %+v", now)
		}
		b.fail(errors.New("the bucket is full"), false)
		m.write(30)
		if now := r.Status(); now.Lag < 25*time.Second || !strings.Contains(now.Problem, "the bucket is full") {
			t.Errorf("with a full bucket, the status is %+v", now)
		}
		b.fail(nil, false)
		time.Sleep(2 * logInterval)
		if now := r.Status(); now.Lag > logInterval || now.Problem != "" {
			t.Errorf("after the failure, the status is %+v", now)
		}
		r.leads.Store(false)
		time.Sleep(time.Second)
		last := m.Point()
		m.write(10)
		if wantPoint(t, s, Target{}, last); r.Status().Active {
			t.Error("a member that does not lead makes backups")
		}
		r.leads.Store(true)
		m.write(2)
		r.stop()
		wantPoint(t, s, Target{}, m.Point())
	})
}

// TestNoSnapshotNoBackup: the log alone does not count as a backup.
func TestNoSnapshotNoBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m := newMember(t)
		place.Bucket = refusingSnapshots{place.Bucket}
		r := run(t, m, place)
		m.write(20)
		if now := r.Status(); !now.Complete.IsZero() || now.Lag < 19*time.Second || now.Problem == "" {
			t.Errorf("the status is %+v", now)
		}
	})
}

type refusingSnapshots struct{ bucket.Bucket }

func (b refusingSnapshots) Put(ctx context.Context, name string, fill func(io.Writer) error) error {
	if strings.Contains(name, snapshotFolder) {
		return errors.New("too large")
	}
	return b.Bucket.Put(ctx, name, fill)
}

// TestDays: old files go, and the daily test finds a damaged file. A new snapshot makes the backups right again.
func TestDays(t *testing.T) {
	effort.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		place, b := newPlace()
		m := newMember(t)
		r := run(t, m, place)
		for range 2 * 23 {
			m.write(1)
			time.Sleep(30 * time.Minute)
		}
		s := onlySeries(t, place)
		snapshots, logs := files(t, s)
		if len(snapshots) != 4 || logs[0].From != snapshots[0].Index {
			t.Errorf("three hours are kept as %+v, with the log behind entry %d", snapshots, logs[0].From)
		}
		for _, p := range m.points[snapshots[0].Index:] {
			wantPoint(t, s, Target{TimeMS: p.TimeMS}, p)
		}
		time.Sleep(50 * time.Minute)
		snapshots, _ = files(t, s)
		b.damage(t, s, snapshots[len(snapshots)-1])
		time.Sleep(15 * time.Minute)
		if now := r.Status(); !strings.Contains(now.VerifyProblem, "is damaged") {
			t.Errorf("after a day, the status is %+v", now)
		}
		time.Sleep(verifyRetry + checkInterval)
		if now := r.Status(); now.VerifyProblem != "" || time.Since(now.Verified) > verifyRetry {
			t.Errorf("after the next test, the status is %+v", now)
		}
	})
}

// TestHandover: the next leader lacks the end of the series. It continues there, unless nothing shows its history.
func TestHandover(t *testing.T) {
	for _, c := range []struct{ joins, forgets, crashes bool }{
		{}, {joins: true}, {joins: true, forgets: true}, {crashes: true}, {joins: true, crashes: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			place, b := newPlace()
			m, next := newMember(t), newMember(t)
			r := run(t, m, place)
			time.Sleep(logInterval + time.Second)
			for _, m := range []*member{m, next} {
				m.apply(&command.Put{Key: "a"})
			}
			next.dropLog()
			next.hasJoined = c.joins
			if c.forgets { // The leader finds the gap, and its first snapshot fails.
				m.dropLog()
				b.fail(errors.New("too slow"), false)
				time.Sleep(2 * logInterval)
				b.fail(nil, false)
			}
			old := onlySeries(t, place)
			if c.crashes {
				r.stop()
				next.write(1)
				next.dropLog()
			}
			second := run(t, next, place)
			time.Sleep(leaderPoll + time.Millisecond)
			r.leads.Store(false)
			time.Sleep(3 * logInterval)
			if s := second.Status(); s.Complete.IsZero() || (s.Series != old.String()) != (c.joins && c.crashes) {
				t.Errorf("%+v: %v is followed by %+v", c, old, s)
			}
			wantPoint(t, old, Target{Revision: m.Point().Revision}, m.Point())
		})
	}
}

// TestLateFileWithOldKey: the last leader adds a file after the first snapshot of the next one, which has another key.
func TestLateFileWithOldKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m := newMember(t)
		var writers [2]*Writer
		for i := range writers {
			key, err := bucket.NewKey()
			must(t, err)
			place.Keys = readKeys(t, key)
			m.write(1)
			writers[i] = m.writer(place)
			m.snapshot(writers[i])
		}
		m.backUp(writers[0], 1)
		m.backUp(writers[1], 1)
		if isDue, err := writers[1].IsSnapshotDue(t.Context()); !isDue {
			t.Errorf("no snapshot is due (%v)", err)
		}
	})
}
