package state

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// BenchmarkPreparedDeletion deletes a million keys that were put out of order. ns/op is how long other commands wait.
func BenchmarkPreparedDeletion(b *testing.B) {
	const keys, perTxn = 1_000_000, 1000
	for name, d := range map[string]Deletion{"range": {Key: "key-", End: "key."}, "lease": {Lease: 7}} {
		b.Run(name, func(b *testing.B) {
			s, data := newStore(b), make([]byte, 100)
			var prepared time.Duration
			for b.Loop() {
				b.StopTimer()
				s.m.SettleDeleted(keys)
				s.etcd(&command.LeaseGrant{ID: 7, TTL: 100})
				for from := 0; from < keys; from += perTxn {
					s.ok(&command.Txn{Success: each(perTxn, func(i int) command.Command {
						return &command.Put{Key: fmt.Sprintf("key-%012d", uint64(from+i)*618_033_988_751%1_000_000_000_000), Value: data, Lease: d.Lease}
					})})
				}
				v, began := s.m.View(), time.Now()
				v.Yield = func() {}
				s.m.SetPrepared(v.Prepare(d))
				prepared += time.Since(began)
				runtime.GC()
				b.StartTimer()
				if d.Lease != 0 {
					s.ok(&command.LeaseRevoke{ID: d.Lease})
				} else {
					s.ok(&command.DeleteRange{Key: d.Key, End: d.End})
				}
			}
			b.ReportMetric(float64(prepared.Milliseconds())/float64(b.N), "prepare-ms/op")
		})
	}
}
