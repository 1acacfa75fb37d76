package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// deletionRun is one seed of TestDeletedFilesUnderEvents.
type deletionRun struct {
	*cluster
	random *rand.Rand
	values *rand.ChaCha8
	sent   int
	acked  sync.Map // of keys
}

// TestDeletedFilesUnderEvents deletes files of one or three voters, and fills their disks, while clients write. The
// invariant: a member runs, or its directory starts, and no acknowledged write is lost. A member is killed only when it
// reports no damage, and stopped only with free space.
func TestDeletedFilesUnderEvents(t *testing.T) {
	for seed := range effort.Seeds(30, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDeletionRun(t, seed, 1+seed%2*2)
				d.run(d.event)
			})
		})
	}
}

// run lets 25 events happen to a new cluster. Then each member must survive a kill.
func (d *deletionRun) run(event func()) {
	defer d.found()()
	d.heal()
	for range 25 {
		event()
		d.pass(time.Duration(d.random.IntN(4)*d.random.IntN(4)) * 70 * time.Millisecond)
	}
	d.heal()
	for id := uint64(1); id <= d.founders; id++ {
		d.maybeKill(id)
	}
	d.heal()
}

// The wal directory is gone, so the log cannot create its next segment. Sessions still need entries.
func TestLogStaysInItsSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeletionRun(t, 0, 1)
		defer d.found()()
		d.heal()
		if err := d.disks[1].Erase("data/wal"); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			d.write(1, 1, 100_000)
			d.restartEnded()
		}
		d.wantKeys(1, 3)
		if err := vfs.MakeFolder(d.disks[1], "data/wal"); err != nil {
			t.Fatal(err)
		}
		d.heal()
		d.maybeKill(1)
		d.heal()
	})
}

// After a failed sync the log is unusable. The member still serves its last copy, and leaves a snapshot of it.
func TestLastCopyOutlastsTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeletionRun(t, 0, 1)
		d.found()
		d.heal()
		d.delete(1, 1, ".wal")
		d.disks[1].SetFaults(vfs.Faults{FailSync: 1})
		d.write(1, 1, 1)
		time.Sleep(time.Minute)
		d.wantKeys(1, 1)
		if m := d.member(1); !m.HasLastCopy() || !m.Status().DiskFull || m.store.Saved().Index != m.store.Applied() {
			t.Errorf("it hides its state, or a kill would leave no snapshot: %+v", m.Status())
		}
		d.member(1).stop()
		end := fmt.Sprint(<-d.member(1).ended)
		_, name, _ := strings.Cut(end, "okapi snapshot restore ")
		name, _, _ = strings.Cut(name, " ")
		machine, _, err := apply.ReadSnapshot(d.disks[1], name, 0)
		if err != nil {
			t.Fatalf("the member ends with %q: %v", end, err)
		}
		if !hasKey(machine.View(), "k1") {
			t.Errorf("%s lacks the acknowledged write", name)
		}
	})
}

// Members with a failed log and missing files stop only if a quorum of others has the data.
func TestLastCopiesOfACluster(t *testing.T) {
	for failed := uint64(1); failed <= 3; failed++ {
		synctest.Test(t, func(t *testing.T) {
			d := newDeletionRun(t, 0, 3)
			d.found()
			d.heal()
			for id := uint64(1); id <= failed; id++ {
				d.delete(id, 1, ".wal")
				d.disks[id].SetFaults(vfs.Faults{FailSync: 1})
			}
			d.write(3, 1, 1)
			time.Sleep(time.Minute)
			for id, m := range d.members {
				m.stop()
				if err := <-m.ended; errors.Is(err, ErrNotNeeded) != (failed == 1 && id == 1) {
					t.Errorf("%d have failed, and member %d ends with %v", failed, id, err)
				}
			}
		})
	}
}

// A learner does not campaign, so it still names a leader that is gone.
func TestLastCopyOfALearner(t *testing.T) {
	for _, isAlone := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d := newDeletionRun(t, 0, 1)
			defer d.found()()
			d.heal()
			d.change(1, state.OK, add(2, command.Learner))
			d.disks[2] = vfs.NewMem(2)
			d.start(2)
			<-d.member(2).Serving()
			d.catchUp(2)
			if isAlone {
				d.stop(1)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if stops := d.member(2).KeepLastCopy(ctx, errors.New("deleted"), func() bool { return false }); stops == isAlone {
				t.Errorf("alone: %t, and it stops: %t", isAlone, stops)
			}
		})
	}
}

// A small file counts like the log: the member must not say that a start will work.
func TestOtherFilesAreMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeletionRun(t, 0, 1)
		d.changeOptions = func(o *Options) { o.LacksOtherFiles = func() bool { return true } }
		d.found()
		<-d.member(1).Serving()
		d.disks[1].SetFaults(vfs.Faults{LimitBytes: 1})
		d.write(1, 1, 500_000)
		time.Sleep(time.Second)
		d.member(1).stop()
		if err := <-d.member(1).ended; err == nil || !strings.Contains(err.Error(), "lacks files of this member") {
			t.Errorf("it ends with %v", err)
		}
	})
}

func newDeletionRun(t *testing.T, seed, voters uint64) *deletionRun {
	d := &deletionRun{
		cluster: &cluster{t: t, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}, founders: voters, reserve: 1 << 20},
		random:  rand.New(rand.NewPCG(seed, 0)),
		values:  rand.NewChaCha8([32]byte{}),
	}
	d.archiveAge = time.Duration(seed/2%2) * time.Hour
	d.changeOptions = func(o *Options) { o.TickMS, o.ReapInterval, o.SnapshotBytes = 100, time.Minute, 1<<(20-seed%7) }
	return d
}

// event lets one event happen to one member, or to all.
func (d *deletionRun) event() {
	n, only := d.random.IntN(20), d.random.Uint64N(d.founders+1)
	for id := uint64(1); id <= d.founders; id++ {
		if only != 0 && id != only {
			continue
		}
		switch {
		case n < 8:
			d.write(id, 1+d.random.IntN(6), 10<<d.random.IntN(14))
		case n < 12:
			d.delete(id, 1+d.random.IntN(2), []string{".wal", ".snap"}[:1+d.random.IntN(2)]...)
		case n < 13:
			d.delete(id, 1, ".snap")
		case n < 16:
			free := d.random.Int64N(2 * d.reserve >> (2 * d.random.IntN(5)))
			d.t.Logf("member %d has %d KiB free", id, free>>10)
			d.disks[id].SetFaults(vfs.Faults{LimitBytes: d.disks[id].Counts().UsedBytes + free})
		case n < 17:
			d.heal()
		case n < 18:
			d.maybeKill(id)
		default:
			d.t.Log("free the disk, and stop member", id)
			d.disks[id].SetFaults(vfs.Faults{})
			d.member(id).stop()
			d.restart(id, <-d.member(id).ended)
		}
	}
}

// write submits puts, and does not wait for them.
func (d *deletionRun) write(id uint64, n, size int) {
	d.t.Logf("%d puts of %d bytes at member %d", n, size, id)
	for range n {
		d.sent++
		put := &command.Put{Key: fmt.Sprint("k", d.sent), Value: make([]byte, size)}
		_, _ = d.values.Read(put.Value) // never fails
		_ = d.member(id).Submit(command.Caller{}, put, func(r state.Result, err error) {
			if err == nil && r.Code == state.OK {
				d.acked.Store(put.Key, nil)
			}
		})
	}
}

// delete deletes files with these suffixes, each with a chance of one in oneIn.
func (d *deletionRun) delete(id uint64, oneIn int, suffixes ...string) {
	d.restartEnded()
	for _, name := range d.disks[id].Files() {
		if slices.Contains(suffixes, path.Ext(name)) && d.random.IntN(oneIn) == 0 {
			d.t.Logf("delete %s of member %d", name, id)
			_ = d.disks[id].Erase(name) // It has just been listed.
		}
	}
}

// pass lets time pass. A member checks its files only at times, as a server does once a second.
func (d *deletionRun) pass(t time.Duration) {
	if time.Sleep(t); t > 0 { // Otherwise the next event meets this one.
		d.restartEnded()
	}
	for id := uint64(1); id <= d.founders; id++ {
		if d.random.IntN(2) == 0 {
			d.member(id).CheckFiles()
		}
	}
}

// restartEnded starts the members again that have ended by themselves, as on a full disk.
func (d *deletionRun) restartEnded() {
	for id := uint64(1); id <= d.founders; id++ {
		if synctest.Wait(); len(d.member(id).ended) > 0 {
			d.restart(id, <-d.member(id).ended)
		}
	}
}

// heal frees the disks. The members must then replace their files, take writes, and have all acknowledged ones.
func (d *deletionRun) heal() {
	d.t.Log("free the disks")
	for _, disk := range d.disks {
		disk.SetFaults(vfs.Faults{})
	}
	for tries := 0; !d.isHealthy(); tries++ {
		if tries == 60 {
			d.t.Fatal("the members have space, but do not replace their files or take writes")
		}
	}
	for id := uint64(1); id <= d.founders; id++ {
		d.catchUp(id)
		d.member(id).Store().Read(func(v state.View) {
			for key := range d.acked.Range {
				if !hasKey(v, key.(string)) {
					d.t.Errorf("member %d lacks the acknowledged write of %s", id, key)
					return
				}
			}
		})
	}
}

func (d *deletionRun) isHealthy() bool {
	time.Sleep(time.Second)
	d.restartEnded()
	isDamaged := false
	for id := uint64(1); id <= d.founders; id++ {
		isDamaged = d.member(id).CheckFiles() || isDamaged
	}
	if isDamaged {
		return false
	}
	d.write(1, 1, 1)
	time.Sleep(time.Second)
	_, isAcked := d.acked.Load(fmt.Sprint("k", d.sent))
	return isAcked
}

// maybeKill kills a member and starts it again, unless it reports damage.
func (d *deletionRun) maybeKill(id uint64) {
	if synctest.Wait(); d.member(id).CheckFiles() {
		return
	}
	d.t.Log("kill member", id)
	d.disks[id] = d.disks[id].Crash(vfs.Survival{Percent: d.random.IntN(101)})
	d.member(id).stop()
	<-d.member(id).ended
	d.restart(id, nil)
}

// restart starts a member on a free disk after its end. The test fails if the directory does not open.
func (d *deletionRun) restart(id uint64, end error) {
	d.t.Logf("member %d starts after the end: %v", id, end)
	if end != nil && !strings.Contains(end.Error(), "no acknowledged write is lost") {
		d.t.Errorf("member %d has ended with files missing", id)
	}
	d.mu.Lock()
	delete(d.members, id)
	d.mu.Unlock()
	d.disks[id].SetFaults(vfs.Faults{})
	d.start(id)
}

func hasKey(v state.View, key string) bool {
	var r state.RangeResult
	return v.Range(&command.Caller{}, &command.Range{Key: key}, &r) == state.OK && len(r.KVs) == 1
}
