package admin

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// slowGrants is a registry whose grants end a second after they were submitted. So the next command overtakes them.
type slowGrants struct {
	*registry
	// refusal is the error of TryGrant, and failure the outcome of a grant that it has submitted.
	refusal, failure error
}

func (s slowGrants) TryGrant(ctx context.Context, caller command.Caller, grant *command.LeaseGrant, done func(state.Result, error)) error {
	if s.refusal != nil {
		return s.refusal
	}
	time.AfterFunc(time.Second, func() {
		synctest.Wait()
		if s.failure != nil {
			done(state.Result{}, s.failure)
		} else {
			done(s.store.Propose(ctx, caller, grant))
		}
	})
	return nil
}

// TestRegistrationOvertakesItsGrant: whatever happens to the grant, an instance has one lease, and no other is left.
func TestRegistrationOvertakesItsGrant(t *testing.T) {
	for name, c := range map[string]struct {
		grants slowGrants
		txn    error
		status int
		text   string
	}{
		"the grant is late":            {status: 200},
		"the grant has to wait":        {grants: slowGrants{refusal: command.Overloaded}, status: 200},
		"the grant is over the limit":  {grants: slowGrants{refusal: command.TooMany}, status: 409, text: "too-many"},
		"the grant is lost":            {grants: slowGrants{failure: command.NotDone}, status: 503, text: "not-done"},
		"the txn fails before it ends": {txn: command.NotDone, status: 503, text: "not-done"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRegistry(t)
				r.before = func(proposed command.Command) error {
					if proposed.Kind() == command.KindTxn {
						return c.txn
					}
					return nil
				}
				c.grants.registry = r
				_, err := NewRegistry(Options{Cluster: &fakeCluster{}, Data: r, Leases: c.grants}).Put(t.Context(), Registrant{Service: "web", ID: "a"}, time.Minute, newInstance)
				if p, _ := errors.AsType[problemError](err); StatusOf(err) != c.status || p.problem.Code != c.text {
					t.Errorf("status %d and code %q, want %d and %q", StatusOf(err), p.problem.Code, c.status, c.text)
				}
				time.Sleep(2 * time.Second)
				synctest.Wait()
				if owner, leases := r.entry().Owner, r.machine.View().Count().Leases; (owner != 0) != (err == nil) || (leases == 1) != (err == nil) {
					t.Errorf("%v: the owner is %x, and there are %d leases", err, owner, leases)
				}
			})
		})
	}
}

func newInstance(*services.Record) (services.Record, error) {
	return services.NewRecord("web", "a", time.Now()).Apply(&api.Registration{}, "10.0.0.5")
}
