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

// estimate is what the applied commands of a connection say about its next ones.
type estimate struct {
	work int64
	// skipped is the ScanWork of its last ranges if they were cheap: a compare can end early, and a branch may not run.
	skipped int64
}

// of returns the expected work of a command. Ranges are free if ones of about their size were skipped.
func (e estimate) of(scanWork int64) int64 {
	if scanWork <= 2*e.skipped {
		return e.work
	}
	return max(e.work, scanWork)
}

// noteWork updates the estimate of a caller's connection, after its command was applied.
func (w *Waiters) noteWork(p *waiter, work int64) {
	if p.connection == "" || work < workMin && !p.isCharged {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.work[p.connection]
	if e.work = max(work, e.work/workDecay); e.work < workMin {
		e.work = 0
	}
	if p.scanWork >= workMin {
		if e.skipped = 0; work < p.scanWork/workDecay {
			e.skipped = p.scanWork
		}
	}
	if e == (estimate{}) {
		delete(w.work, p.connection)
		return
	}
	if len(w.work) >= estimatesMax {
		clear(w.work)
	}
	w.work[p.connection] = e
}

// Work implements consensus.PendingCommands.
func (w *Waiters) Work(connection string, scanWork int64) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.work[connection].of(scanWork)
}
