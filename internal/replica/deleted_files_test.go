package replica

import (
	"context"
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
	mu     sync.Mutex
	acked  []string
}

// TestDeletedFilesUnderEvents deletes files of a sole voter, and fills its disk, while clients write. The invariant: the
// member has each acknowledged write in its memory, or in a directory that starts. So it is killed only when it reports
// no damage, and stopped only with free space.
func TestDeletedFilesUnderEvents(t *testing.T) {
	for seed := range effort.Seeds(30, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDeletionRun(t, seed)
				defer d.found()()
				for range 25 {
					d.event()
					d.pass(time.Duration(d.random.IntN(4)*d.random.IntN(4)) * 70 * time.Millisecond)
				}
				d.heal()
				d.kill()
			})
		})
	}
}

// The wal directory is gone, so the log cannot create its next segment. Sessions still need entries.
func TestLogStaysInItsSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeletionRun(t, 0)
		defer d.found()()
		d.heal()
		if err := d.disks[1].Erase("data/wal"); err != nil {
			t.Fatal(err)
		}
		d.write(1, 100_000)
		synctest.Wait()
		d.write(1, 100_000)
		if d.awaitEnd(); len(d.acked) != 3 {
			t.Errorf("acknowledged: %v", d.acked)
		}
		if err := d.disks[1].MkdirAll("data/wal"); err != nil {
			t.Fatal(err)
		}
		d.heal()
		d.stop(1)
		d.restart(d.disks[1], nil)
	})
}

// After a failed sync the log is unusable. The member still serves its last copy, and leaves a snapshot of it.
func TestLastCopyOutlastsTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeletionRun(t, 0)
		d.found()
		d.heal()
		d.delete([]string{".wal"}, 1)
		d.disks[1].SetFaults(vfs.Faults{FailSync: 1})
		d.write(1, 1)
		time.Sleep(time.Minute)
		d.wantKeys(1, 1)
		d.member(1).stop()
		end := fmt.Sprint(<-d.member(1).ended)
		_, name, _ := strings.Cut(end, "okapi snapshot restore ")
		name, _, _ = strings.Cut(name, "\n")
		machine, _, err := apply.ReadSnapshot(d.disks[1], name, 0)
		if err != nil {
			t.Fatalf("the member ends with %q: %v", end, err)
		}
		if !hasKey(machine.View(), d.acked[0]) {
			t.Errorf("%s lacks the acknowledged write", name)
		}
	})
}

func newDeletionRun(t *testing.T, seed uint64) *deletionRun {
	d := &deletionRun{
		cluster: &cluster{t: t, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}, founders: 1, reserve: 1 << 20},
		random:  rand.New(rand.NewPCG(seed, 0)),
		values:  rand.NewChaCha8([32]byte{}),
	}
	d.archiveAge = time.Duration(seed%2) * time.Hour
	d.changeOptions = func(o *Options) { o.TickMS, o.ReapInterval, o.SnapshotBytes = 100, time.Minute, 1<<(20-seed%7) }
	return d
}

func (d *deletionRun) event() {
	disk := d.disks[1]
	switch n := d.random.IntN(20); {
	case n < 8:
		d.write(1+d.random.IntN(6), 10<<d.random.IntN(14))
	case n < 12:
		d.delete([]string{".wal", ".snap"}[:1+d.random.IntN(2)], 1+d.random.IntN(2))
	case n < 13:
		d.delete([]string{".snap"}, 1)
	case n < 16:
		free := d.random.Int64N(2 * d.reserve >> (2 * d.random.IntN(5)))
		d.t.Logf("%d KiB are free", free>>10)
		disk.SetFaults(vfs.Faults{LimitBytes: disk.Counts().UsedBytes + free})
	case n < 17:
		d.heal()
	case n < 18:
		if !d.member(1).CheckFiles() {
			d.kill()
		}
	default:
		d.t.Log("free the disk, and stop at once")
		disk.SetFaults(vfs.Faults{})
		d.member(1).stop()
		err := <-d.member(1).ended
		d.restart(disk, err)
	}
}

// write submits puts, and does not wait for them.
func (d *deletionRun) write(n, size int) {
	d.t.Logf("%d puts of %d bytes", n, size)
	for range n {
		d.sent++
		put := &command.Put{Key: fmt.Sprint("k", d.sent), Value: make([]byte, size)}
		_, _ = d.values.Read(put.Value) // never fails
		_ = d.member(1).Submit(command.Caller{}, put, func(r state.Result, err error) {
			d.mu.Lock()
			defer d.mu.Unlock()
			if err == nil && r.Code == state.OK {
				d.acked = append(d.acked, put.Key)
			}
		})
	}
}

// delete deletes files with these suffixes, each with a chance of one in oneIn.
func (d *deletionRun) delete(suffixes []string, oneIn int) {
	synctest.Wait()
	d.awaitEnd()
	for _, name := range d.disks[1].Files() {
		if slices.Contains(suffixes, path.Ext(name)) && d.random.IntN(oneIn) == 0 {
			d.t.Log("delete", name)
			_ = d.disks[1].Erase(name) // The member may have been faster.
		}
	}
}

// pass lets time pass. The member checks its files only at times, as a server does once a second.
func (d *deletionRun) pass(t time.Duration) {
	time.Sleep(t)
	if t > 0 { // Otherwise the next event meets this one.
		d.awaitEnd()
	}
	if d.random.IntN(2) == 0 {
		d.member(1).CheckFiles()
	}
}

// awaitEnd starts a member again that has ended by itself, as on a full disk.
func (d *deletionRun) awaitEnd() {
	synctest.Wait()
	select {
	case err := <-d.member(1).ended:
		d.restart(d.disks[1], err)
	default:
	}
}

// heal frees the disk. The member must then replace its files, and take writes.
func (d *deletionRun) heal() {
	d.t.Log("free the disk")
	d.disks[1].SetFaults(vfs.Faults{})
	for range 60 {
		time.Sleep(time.Second)
		if d.awaitEnd(); !d.member(1).CheckFiles() && !d.member(1).Status().DiskFull {
			d.write(1, 1)
			if synctest.Wait(); slices.Contains(d.acked, fmt.Sprint("k", d.sent)) {
				return
			}
		}
	}
	d.t.Fatal("the member has space, but does not replace its files or take writes")
}

func (d *deletionRun) kill() {
	d.t.Log("kill")
	synctest.Wait()
	left := d.disks[1].Clone(vfs.Survival{Percent: d.random.IntN(101)})
	d.mu.Lock()
	acked := slices.Clone(d.acked)
	d.mu.Unlock()
	d.member(1).stop()
	<-d.member(1).ended
	d.acked = acked
	d.restart(left, nil)
}

// restart starts the member on a free disk, after its end, and checks the invariant.
func (d *deletionRun) restart(disk *vfs.Mem, end error) {
	d.t.Log("restart after the end:", end)
	if end != nil && !strings.Contains(end.Error(), "no acknowledged write is lost") {
		d.t.Error("the member has ended with the last copy")
	}
	d.disks[1] = disk
	disk.SetFaults(vfs.Faults{})
	d.start(1)
	<-d.member(1).Serving()
	if err := d.member(1).ReadIndex(context.Background()); err != nil {
		d.t.Fatal(err)
	}
	d.member(1).Store().Read(func(v state.View) {
		for _, key := range d.acked {
			if !hasKey(v, key) {
				d.t.Errorf("the acknowledged write of %s is lost", key)
				return
			}
		}
	})
}

func hasKey(v state.View, key string) bool {
	var r state.RangeResult
	return v.Range(&command.Caller{}, &command.Range{Key: key}, &r) == state.OK && len(r.KVs) == 1
}
