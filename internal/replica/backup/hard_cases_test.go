package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// applyAs applies an entry of a term, from a leader whose clock is wrong by skew. The commands must succeed.
func (m *member) applyAs(term uint64, skew time.Duration, commands ...command.Command) {
	m.t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	batch := command.Batch{Time: time.Now().Add(skew).UnixMilli()}
	for _, c := range commands {
		batch.Proposals = append(batch.Proposals, command.Proposal{Caller: command.Caller{Protocol: command.Internal}, Command: c})
	}
	e := &raftpb.Entry{Index: new(uint64(len(m.log) + 1)), Term: new(term), Data: command.AppendBatch(nil, &batch)}
	_, err := m.applier.Apply(&consensus.Apply{Entries: []*raftpb.Entry{e}})
	must(m.t, err)
	for i, r := range m.applier.Results() {
		if r.Code != state.OK {
			m.t.Fatalf("%T: %v", commands[i], r.Code)
		}
	}
	m.log, m.points = append(m.log, e), append(m.points, m.store.Point())
}

// wantPointOrError checks that a target gives the state of a point, or fails.
func wantPointOrError(t *testing.T, s Series, target Target, want apply.Point) {
	t.Helper()
	if r, err := s.Restore(t.Context(), target, 2); err == nil && r.Point != want {
		t.Errorf("%v silently gives entry %d, %s; want entry %d, %s", target, r.Point.Index, Describe(r.Point), want.Index, Describe(want))
	}
}

// wantHonestStatus checks that the newest moment can be restored, or that the status says something is wrong.
func wantHonestStatus(t *testing.T, r *running, s Series) {
	t.Helper()
	_, err := s.Restore(t.Context(), Target{}, 2)
	if now := r.Status(); err != nil && now.Problem == "" && now.VerifyProblem == "" && now.Lag < time.Minute {
		t.Errorf("the status has no problem and a lag of %v, but a restore fails: %v", now.Lag, err)
	}
}

// TestClockWasAhead: one entry from a clock that was ahead must not hide the entries behind it.
func TestClockWasAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m := newMember(t)
		m.applyAs(1, 0, &command.SetLevel{Level: command.LevelNewest})
		w := m.writer(place)
		m.snapshot(w)
		m.applyAs(1, 24*time.Hour, &command.Put{Key: "ahead"})
		must(t, w.WriteLog(t.Context()))
		m.backUp(w, 600)
		wantPoint(t, w.Series, TargetAt(time.Now()), m.Point())
	})
}

// TestFlagAfterClockWasSetBack: the other members are restored with the flag that the first restore prints.
func TestFlagAfterClockWasSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m := newMember(t)
		m.applyAs(1, 0, &command.SetLevel{Level: command.LevelNewest})
		w := m.writer(place)
		m.snapshot(w)
		m.backUp(w, 10)
		m.applyAs(2, -5*time.Second, &command.Put{Key: "of the next leader"})
		must(t, w.WriteLog(t.Context()))
		first := wantPoint(t, w.Series, Target{}, m.Point())
		wantPoint(t, w.Series, Target{TimeMS: first.Point.TimeMS}, first.Point)
	})
}

// copyOf is a part of a ZooKeeper's snapshot.
func copyOf(term uint64, name string, zxid int64) command.Command {
	return &command.Replay{Term: term, Changes: []command.Change{{
		Kind: command.ChangeCopy, Path: name, ACL: []command.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}, Copied: &command.CopiedNumbers{Czxid: zxid, Mzxid: zxid, Pzxid: zxid},
	}}}
}

// TestZxidOfFollowedZooKeeper: the zxid runs back when a cluster begins to follow a ZooKeeper with a lower epoch.
func TestZxidOfFollowedZooKeeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const zxid = 1<<32 + 50
		place, _ := newPlace()
		m := newMember(t)
		m.applyAs(1, 0, &command.SetLevel{Level: command.LevelNewest})
		w := m.writer(place)
		m.snapshot(w)
		m.applyAs(2, 0) // an election
		must(t, w.WriteLog(t.Context()))
		m.applyAs(2, 0, &command.Follow{Term: 2, Phase: command.Copying}, copyOf(2, "/a", zxid), &command.Follow{Term: 2, Phase: command.Following, Zxid: zxid})
		must(t, w.WriteLog(t.Context()))
		wantPoint(t, w.Series, Target{Zxid: zxid}, m.Point())
	})
}

// TestZxidBeforeSecondCopy: the zxid stands still while a cluster copies its ZooKeeper again, and the tree changes.
func TestZxidBeforeSecondCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const zxid = 5<<32 + 50
		place, _ := newPlace()
		m := newMember(t)
		m.applyAs(1, 0, &command.SetLevel{Level: command.LevelNewest})
		m.applyAs(1, 0, &command.Follow{Term: 1, Phase: command.Copying}, copyOf(1, "/a", zxid), &command.Follow{Term: 1, Phase: command.Following, Zxid: zxid})
		w, want := m.writer(place), m.Point()
		m.snapshot(w)
		m.applyAs(1, 0, &command.Follow{Term: 1, Phase: command.Copying})
		m.applyAs(1, 0, copyOf(1, "/later", zxid+900))
		m.applyAs(1, 0, &command.Follow{Term: 1, Phase: command.Following, Zxid: zxid + 1000})
		must(t, w.WriteLog(t.Context()))
		if r, err := w.Series.Restore(t.Context(), Target{Zxid: zxid}, 2); err == nil && r.Point.Change != want.Change {
			_, code := state.Browse(r.Machine.View(), &command.Caller{Protocol: command.Internal}).Item("/later", true)
			t.Errorf("zxid %#x gives other data than it had; reading a znode that was created at %#x: %v", r.Point.Zxid, zxid+900, code)
		}
	})
}

// TestIdleClusterIsNotReplaced: a cluster that was idle at a time had data then too, so the time does not choose.
func TestIdleClusterIsNotReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		_, idle := backedUp(t, place)
		other := newMember(t)
		o := other.options()
		o.Cluster++
		w, err := NewWriter(t.Context(), place, o)
		must(t, err)
		other.snapshot(w)
		other.backUp(w, 10)
		if s, err := place.Choose(t.Context(), TargetAt(time.Now().Add(-5*time.Second))); err == nil {
			t.Errorf("%v is chosen without a word, although %v only had no writes for five seconds", s, idle)
		}
	})
}

// TestSetBackWithoutOldLog: a cluster that was set back, and has dropped its log since, leaves the old series alone.
func TestSetBackWithoutOldLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m, old := backedUp(t, place)
		back := newMember(t)
		back.write(20)
		back.hasJoined = true
		back.dropped = back.Point().Index // by okapi forget, a low disk, --history, or a snapshot from the leader
		w := back.writer(place)
		w.opts.Keep = Keep{}
		for range newestKept {
			back.snapshot(w)
			back.backUp(w, 1)
			must(t, w.Prune(t.Context()))
		}
		wantPoint(t, old, Target{Revision: m.Point().Revision}, m.Point())
	})
}

// TestOtherEntriesBeforeTarget: the digest of the file with the target counts too.
func TestOtherEntriesBeforeTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m, s := backedUp(t, place)
		m.log[11].Data = command.AppendBatch(nil, &command.Batch{Time: m.points[11].TimeMS})
		span := archive.Span{From: m.points[10], To: m.Point()}
		_, entries, err := m.EntriesAfter(11, span.To)
		must(t, err)
		must(t, s.put(t.Context(), logName(11, span.To), func(to io.Writer) error { return archive.WritePart(to, span, entries) }))
		wantPointOrError(t, s, Target{TimeMS: m.points[12].TimeMS}, m.points[12])
	})
}

// TestStatusAfterLostFile: a file of the log is lost, as when a mount is away for a moment.
func TestStatusAfterLostFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, b := newPlace()
		m := newMember(t)
		r := run(t, m, place)
		m.write(20)
		s := onlySeries(t, place)
		_, logs := files(t, s)
		must(t, b.Remove(t.Context(), path.Join(s.Folder, logs[2].Name)))
		for range 50 {
			m.write(1)
			time.Sleep(time.Minute)
		}
		wantHonestStatus(t, r, s)
	})
}

// TestStatusAfterLostKey: the members get a new key without the old one, because that is lost.
func TestStatusAfterLostKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m := newMember(t)
		var r *running
		for range 2 {
			if r != nil {
				r.stop()
			}
			key, err := bucket.NewKey()
			must(t, err)
			place.Keys = readKeys(t, key)
			r = run(t, m, place)
			m.write(10)
		}
		time.Sleep(50 * time.Minute)
		wantHonestStatus(t, r, onlySeries(t, place))
	})
}

// TestNoClearTextBesideEncrypted: a leader that lacks the key writes nothing into an encrypted series.
func TestNoClearTextBesideEncrypted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		key, err := bucket.NewKey()
		must(t, err)
		place.Keys = readKeys(t, key)
		m, _ := backedUp(t, place)
		place.Keys = nil
		_, err = NewWriter(t.Context(), place, m.options())
		wantError(t, err, "is encrypted, and this member has no --backup-key-file")
	})
}

type refusingRemovals struct{ bucket.Bucket }

func (refusingRemovals) Remove(context.Context, string) error { return errors.New("access denied") }

// TestStatusKeepsFailedRemoval: the problem stays as long as old files cannot be removed.
func TestStatusKeepsFailedRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		place.Bucket = refusingRemovals{place.Bucket}
		m := newMember(t)
		r := run(t, m, place)
		for range 6 * 6 {
			m.write(1)
			time.Sleep(10 * time.Minute)
		}
		if s := r.Status(); s.PruneProblem == "" || s.Problem != "" {
			t.Errorf("old snapshots cannot be removed, and the status is %+v", s)
		}
	})
}

// TestPlaceIsASeries: a cluster whose --backup-to names the folder of a series must not hide that series.
func TestPlaceIsASeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, b := newPlace()
		m, old := backedUp(t, place)
		inner := Place{Bucket: bucket.Folder{FS: b.FS, Path: old.String()}, Location: old.String()}
		empty := newMember(t)
		o := empty.options()
		o.Cluster++
		if w, err := NewWriter(t.Context(), inner, o); err == nil {
			empty.snapshot(w)
		}
		if s, err := inner.Choose(t.Context(), Target{}); err == nil {
			wantPointOrError(t, s, Target{}, m.Point())
		}
	})
}

// TestTimeThatCameTwice: both the backups and the history refuse it.
func TestTimeThatCameTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m := newMember(t)
		m.applyAs(1, 0, &command.SetLevel{Level: command.LevelNewest})
		w := m.writer(place)
		m.snapshot(w)
		m.backUp(w, 5)
		first := m.Point()
		m.write(5)
		m.applyAs(1, -time.Hour, &command.Put{Key: "late"})
		second := m.Point()
		m.backUp(w, 5)
		_, err := w.Series.Restore(t.Context(), Target{TimeMS: first.TimeMS}, 1)
		wantError(t, err, fmt.Sprint("--rev ", first.Revision), fmt.Sprint("--rev ", second.Revision))
		m.store.Read(func(v state.View) {
			if _, code := state.Browse(v, nil).AtTime(first.TimeMS, false); code != state.AmbiguousTime {
				t.Errorf("the history answers %v", code)
			}
		})
	})
}

func TestPruningKeepsWhatFollowsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, b := newPlace()
		m := newMember(t)
		w := m.writer(place)
		var points []apply.Point
		for range 5 {
			m.snapshot(w)
			m.backUp(w, 2)
			points = append(points, m.Point())
		}
		_, logs := files(t, w.Series)
		b.damage(t, w.Series, logs[slices.IndexFunc(logs, func(f File) bool { return f.Index == points[0].Index })])
		must(t, w.Prune(t.Context()))
		wantPoint(t, w.Series, Target{Revision: points[1].Revision}, points[1])
		if snapshots, _ := files(t, w.Series); len(snapshots) != 4 {
			t.Errorf("%d snapshots are left, want all but the third", len(snapshots))
		}
	})
}
