package admin

import (
	"context"
	"net/http"
	"strconv"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// leases lists the leases of etcd clients. As in etcd's API, a caller sees a lease only if it may read all of its keys.
func (h leaseHandlers) leases(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	o, ok := h.parseLeaseQuery(w, r)
	if !ok {
		return
	}
	all, out := h.readable(h.find(o, false), &caller), newLines(w)
	if o.id != 0 && len(all) == 0 {
		answer(w, http.StatusNotFound, leaseNotFound("lease", o.id))
		return
	}
	var left []int64
	if !isStale(r) {
		left = h.timesLeft(r.Context(), all)
	}
	for i := range all {
		one := api.Lease{ID: strconv.FormatUint(uint64(all[i].ID), 16), TTLMS: all[i].TTLMS, Keys: all[i].Keys + all[i].Ephemerals}
		switch {
		case left == nil:
		case left[i] < 0:
			continue // The lease has ended in the meantime.
		default:
			one.LeftMS = &left[i]
		}
		if o.id != 0 {
			one.Names = h.ownedBy(o.id, &caller)
		} else if o.names > 0 && one.Keys > 0 {
			one.Names = h.firstOwnedBy(all[i].ID, &caller, o.names)
		}
		if !out.send(&one) {
			return
		}
	}
}

// readable returns the leases whose keys the caller may read.
func (h leaseHandlers) readable(all []state.Lease, caller *command.Caller) (may []state.Lease) {
	h.data.Read(func(v state.View) {
		for _, one := range all {
			if v.MayReadLeases(caller, one.ID) == state.OK {
				may = append(may, one)
			}
		}
	})
	return may
}

// timesLeft asks the leader how long leases live. It returns nil if there is no answer.
func (h leaseHandlers) timesLeft(ctx context.Context, all []state.Lease) []int64 {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ids := make([]int64, len(all))
	for i := range all {
		ids[i] = all[i].ID
	}
	left, err := h.Leases.TimesLeft(ctx, ids)
	if err != nil {
		return nil
	}
	return left
}
