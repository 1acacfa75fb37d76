package apply

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Counts are operations of etcd's API that were applied. Each operation of a txn counts, and the txn itself only if it
// has several. That is how etcd counts (server/storage/mvcc/metrics_txn.go).
type Counts struct {
	Puts, Deletes, Ranges, Txns uint64
	// PutBytes is the size of the keys and values of all puts.
	PutBytes int
	// Granted, Revoked and Expired count leases; Expired has sessions too. Reaped counts znodes whose time was over.
	// TTLs are those of granted leases, in seconds.
	Granted, Revoked, Expired, Reaped uint64
	TTLs                              []int64
	// Promoted counts members that got a vote, and Compactions compactions.
	Promoted, Compactions uint64
}

// add counts an applied command by its result.
func (c *Counts) add(cmd command.Command, res *state.Result) {
	if res.Code != state.OK {
		return
	}
	switch cmd := cmd.(type) {
	case *command.Put:
		c.put(cmd)
	case *command.DeleteRange:
		c.Deletes++
	case *command.Txn:
		if txn, ok := res.Body.(*state.TxnResult); ok {
			if c.operations(cmd, txn) > 1 {
				c.Txns++
			}
		}
	case *command.LeaseGrant:
		c.Granted++
		c.TTLs = append(c.TTLs, cmd.TTL)
	case *command.LeaseRevoke:
		c.Revoked++
	case *command.Expire:
		c.Expired++
	case *command.Reap:
		c.Reaped++
	case *command.Compact:
		c.Compactions++
	case *command.ChangeMembers:
		for i := range cmd.Changes {
			if one := &cmd.Changes[i]; one.Action == command.SetRole && one.Role == command.Voter {
				c.Promoted++
			}
		}
	}
}

func (c *Counts) put(cmd *command.Put) {
	c.Puts++
	c.PutBytes += len(cmd.Key) + len(cmd.Value)
}

// operations counts the operations of a txn, including nested ones, and returns their number.
func (c *Counts) operations(cmd *command.Txn, txn *state.TxnResult) (n int) {
	branch := cmd.Failure
	if txn.Succeeded {
		branch = cmd.Success
	}
	for i, response := range txn.Responses {
		n++
		switch r := response.(type) {
		case *state.PutResult:
			c.put(branch[i].(*command.Put))
		case *state.DeleteRangeResult:
			c.Deletes++
		case *state.RangeResult:
			c.Ranges++
		case *state.TxnResult:
			n += c.operations(branch[i].(*command.Txn), r) - 1
		}
	}
	return n
}

// AddTo adds what was counted to the metrics of a member.
func (c *Counts) AddTo(m *telemetry.Metrics) {
	m.Puts.Add(float64(c.Puts))
	m.Deletes.Add(float64(c.Deletes))
	m.Ranges.Add(float64(c.Ranges))
	m.Txns.Add(float64(c.Txns))
	m.PutBytes.Add(float64(c.PutBytes))
	m.LeasesGranted.Add(float64(c.Granted))
	m.LeasesRevoked.Add(float64(c.Revoked))
	m.LeasesExpired.Add(float64(c.Expired))
	m.Expirations.Add(float64(c.Expired + c.Reaped))
	m.LearnersPromoted.Add(float64(c.Promoted))
	for _, ttl := range c.TTLs {
		m.LeaseTTLs.Observe(float64(ttl))
	}
}
