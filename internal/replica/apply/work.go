package apply

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// A small command can be much work for the applier. The live keys of its ranges are counted beforehand. The rest is
// known only afterwards, so the next commands of the same connection are expected to cost as much (docs/adr/0043).
// Work is in bytes that take about as long to commit.
const (
	stepCost, keyCost, notificationCost = 4 << 10, 16, 16
	// freeSteps can end during any command, because it shares them with the others of its entry.
	freeSteps = 2
	// workMin is the least that counts, and workMax the most: a small window.
	workMin, workMax = 1 << 10, 512 << 10
	// workDecay divides the estimate after each cheap command. One that is never applied changes nothing.
	workDecay = 4
	// estimatesMax limits the connections with an estimate, because those of closed ones stay.
	estimatesMax = 4096
)

// ScanWork returns consensus.EncodedCommand.ScanWork.
func (s *Store) ScanWork(c command.Command) int64 {
	if !state.MayScan(c) {
		return 0
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return min(int64(s.head.ScannedKeys(c))*keyCost, workMax)
}

func workOf(steps, notifications int) int64 {
	return min(int64(max(0, steps-freeSteps))*stepCost+int64(notifications)*notificationCost, workMax)
}

// noteWork updates the estimate of a caller's connection, after its command was applied.
func (w *Waiters) noteWork(p *waiter, work int64) {
	if p.connection == "" || work < workMin && !p.isCharged {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if work = max(work, w.work[p.connection]/workDecay); work < workMin {
		delete(w.work, p.connection)
		return
	}
	if len(w.work) >= estimatesMax {
		clear(w.work)
	}
	w.work[p.connection] = work
}

// Work implements consensus.PendingCommands.
func (w *Waiters) Work(connection string) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.work[connection]
}
