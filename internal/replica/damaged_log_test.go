package replica

import (
	"bytes"
	"fmt"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// TestDamagedLogUnderEvents is TestDeletedFilesUnderEvents with damage that a member finds in its log.
func TestDamagedLogUnderEvents(t *testing.T) {
	for seed := range effort.Seeds(12, 400) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDeletionRun(t, seed, 1+seed%2*2)
				d.run(func() {
					if d.random.IntN(4) == 0 {
						d.damage(1 + d.random.Uint64N(d.founders))
					}
					d.event()
				})
			})
		})
	}
}

// An operator who reads the error may restart the member at once.
func TestStopReplacesDamagedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeletionRun(t, 0, 1)
		defer d.found()()
		d.heal()
		d.damage(1)
		d.member(1).stop()
		d.restart(1, <-d.member(1).ended)
		d.heal()
	})
}

// From the second round on, the open segment has no entry.
func TestIdleMemberReplacesDamagedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeletionRun(t, 0, 1)
		defer d.found()()
		d.heal()
		for round := range 3 {
			d.damage(1)
			if time.Sleep(5 * time.Second); d.member(1).HasDamagedLog() {
				t.Fatalf("the damage of round %d stays", round)
			}
		}
		d.maybeKill(1)
		d.heal()
	})
}

// damage flips a bit in some segments of a member, which then finds only the first.
func (d *deletionRun) damage(id uint64) {
	d.restartEnded()
	m, disk, isFound := d.member(id), d.disks[id], false
	if _, last := m.opts.Disk.Log.Bounds(); last > m.store.Applied() {
		return // No snapshot can replace an unapplied entry.
	}
	for _, name := range disk.Files() {
		if path.Ext(name) != ".wal" || isFound && d.random.IntN(2) == 0 {
			continue
		}
		content, _ := disk.ReadFile(name) // It has just been listed.
		offset := d.random.Int64N(int64(len(bytes.TrimRight(content, "\x00"))))
		d.t.Logf("damage %s of member %d at %d", name, id, offset)
		if err := disk.FlipBit(name, 8*offset); err != nil {
			d.t.Fatal(err)
		}
		isFound = isFound || m.eraser.noteDamage(m.opts.Disk.Log.Check(d.t.Context())) != nil
	}
}
