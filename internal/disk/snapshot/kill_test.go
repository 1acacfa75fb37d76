package snapshot_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// endAt makes every operation from the n-th on fail. This simulates the end of the process on a system that keeps
// running.
func endAt(n int) vfs.Faults {
	seen := 0
	return vfs.Faults{Check: func(vfs.Op) error {
		if seen++; seen >= n {
			return vfs.ErrInjected
		}
		return nil
	}}
}

// TestListedIsDurable ends the process at each operation of a step and starts it again on the same system. The newest
// snapshot that it then finds must survive a power cut, because the member relies on it.
func TestListedIsDurable(t *testing.T) {
	t.Parallel()
	for _, s := range steps(t) {
		for n := 1; ; n++ {
			m := diskWithTwo(t)
			m.SetFaults(endAt(n))
			err := s.do(m)
			m.SetFaults(vfs.Faults{})
			if err != nil && !errors.Is(err, vfs.ErrInjected) {
				t.Fatal(err)
			}
			before, lerr := snapshot.List(m, dir)
			must(t, lerr)
			after, lerr := snapshot.List(m.Clone(vfs.Survival{}), dir)
			must(t, lerr)
			if newest := before[len(before)-1]; !slices.Contains(after, newest) {
				t.Errorf("%s, ended at operation %d: a start finds %v, and after a power cut %v", s.name, n, before, after)
			}
			if err == nil {
				break
			}
		}
	}
}

// TestPurgeKeepsADurableSnapshot checks that Purge syncs the folder first. Otherwise the newest snapshot could lose its
// name in a power cut while the older ones are already removed.
func TestPurgeKeepsADurableSnapshot(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	for stop := 1; ; stop++ {
		m := diskWithTwo(t)
		m.SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
			if op.Kind == vfs.OpSyncDir {
				return vfs.ErrInjected
			}
			return nil
		}})
		if err := write(m, small(12)); !errors.Is(err, vfs.ErrInjected) {
			t.Fatal(err)
		}
		m.SetFaults(vfs.Faults{StopAt: stop})
		err := snapshot.Purge(m, dir, 12, 1)
		for seed := range uint64(16) {
			after := m.Clone(vfs.Survival{Percent: 50, Seed: seed + 1})
			if found, lerr := wantWhole(after, allowed()...); lerr != nil || len(found) == 0 {
				t.Errorf("stop %d, seed %d: no snapshot is left (%v)", stop, seed+1, lerr)
			}
		}
		if err == nil {
			break
		}
	}
}

// TestAdvice checks what errors tell the operator. An unreadable snapshot is reported with its name, the offset and
// what to do. A damaged snapshot from another member will be sent again, so its error must not advise to replace the
// member.
func TestAdvice(t *testing.T) {
	t.Parallel()
	m := disk(t, small(9))
	m.SetFaults(vfs.Faults{FailRead: 3})
	_, err := read(m, nameOf(small(9)))
	if werr := wantCorrupt(err, nameOf(small(9)), 1<<20); werr != nil || !errors.Is(err, vfs.ErrInjected) || !strings.Contains(err.Error(), "replace this member") {
		t.Errorf("a sector that cannot be read: %v", err)
	}
	m.SetFaults(vfs.Faults{})
	err = snapshot.Receive(m, dir, 12, 3, strings.NewReader("half"))
	if err == nil || strings.Contains(err.Error(), "replace") || !strings.Contains(err.Error(), "will be sent again") {
		t.Errorf("half a snapshot is received: %v", err)
	}
}
