package server

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// The methods in this file are for a single member in memory, after Ready is closed.

// Advance skips d: see replica.AdvanceClock. It takes no time from a ZooKeeper session if alive returns true for the
// address of its connection.
func (e *Embedded) Advance(ctx context.Context, d time.Duration, alive func(client netip.AddrPort) bool) error {
	m := e.serving.Load()
	leases := m.listLeases() // first, so that a session that opens meanwhile is not taken for one without a client
	spared := map[int64]bool{}
	if m.usage.connections != nil {
		for _, c := range m.usage.connections() {
			spared[c.Session] = spared[c.Session] || alive(c.Address)
		}
	}
	var ids []int64
	for _, l := range leases {
		if !spared[l.ID] {
			ids = append(ids, l.ID)
		}
	}
	slices.Sort(ids)
	return m.replica.AdvanceClock(ctx, d, slices.Compact(ids))
}

// Expire ends a session or lease as if its time were up. found is false if there is none with this id.
func (e *Embedded) Expire(ctx context.Context, id int64) (found bool, err error) {
	m := e.serving.Load()
	if !slices.ContainsFunc(m.listLeases(), func(l state.Lease) bool { return l.ID == id }) {
		return false, nil
	}
	return true, m.replica.ExpireLease(ctx, id)
}

func (m *member) listLeases() (all []state.Lease) {
	m.replica.Store().Read(func(v state.View) { all = v.ListLeases() })
	return all
}

// FillDisk leaves less free space in EmbedOptions.Memory than --disk-reserve, and waits until the member refuses
// writes that need space.
func (e *Embedded) FillDisk(ctx context.Context) error {
	m := e.serving.Load()
	if m.Config.DiskReserveBytes == 0 {
		return errors.New("the member does not watch its disk, because --disk-reserve is 0")
	}
	disk := e.opts.Memory
	disk.SetFaults(vfs.Faults{LimitBytes: disk.Counts().UsedBytes + m.Config.DiskReserveBytes/4})
	return wait.Until(ctx, func() bool { return m.replica.Status().DiskFull })
}

// FreeDisk undoes FillDisk, and waits until the member accepts all writes.
func (e *Embedded) FreeDisk(ctx context.Context) error {
	m := e.serving.Load()
	e.opts.Memory.SetFaults(vfs.Faults{})
	return wait.Until(ctx, func() bool { return !m.replica.Status().DiskFull })
}
