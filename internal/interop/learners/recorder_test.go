package learners

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/zk"
)

// TestFirstRecord: the first transaction after a start has its own changes alone, and not those of all znodes.
func TestFirstRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAlone()
		a.must(command.Caller{}, create("/old", 0))
		s := New(Options{Member: a, Publisher: a, ErrorCode: zk.ErrorCode})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go s.runRecorder(ctx)
		synctest.Wait()
		begin := s.journal.end()
		a.must(command.Caller{}, create("/new", 0))
		synctest.Wait()
		records, _, _ := s.journal.read(&begin, batchBytes)
		if len(records) != 1 {
			t.Fatalf("there are %d transactions", len(records))
		}
		x, err := zkfile.DecodeTransaction(records[0].data)
		if err != nil || len(x.Changes) != 1 || x.Changes[0].Path != "/new" {
			t.Errorf("the transaction is %+v, %v", x, err)
		}
	})
}
