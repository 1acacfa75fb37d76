package zkfollow

import (
	"errors"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// A read with sync=true must not succeed on the copy of a rejected ZooKeeper.
func TestRejectedCopyIsBehind(t *testing.T) {
	f := NewForwarder(withRecords(Options{Servers: []string{"zk1:2888"}}), 7)
	if err := f.o.Records.Set(t.Context(), func(r *follow.Record) { r.Rejected = "it was restored" }); err != nil {
		t.Fatal(err)
	}
	_, err := f.Edit(t.Context(), command.Caller{}, &command.Edit{})
	if !errors.Is(err, admin.ErrCopyBehind) || command.OutcomeOf(err) != command.Denied {
		t.Errorf("got %v, want a denial with %v", err, admin.ErrCopyBehind)
	}
}
