package apply

// A small command can be much work for the applier. That is known only afterwards, so a later command of the same
// connection pays for it, in the window and the fair queue (docs/adr/0043). These bytes take about as long to commit.
const (
	stepCost, notificationCost = 4 << 10, 16
	// freeSteps can end during any command, because it shares them with the others of its entry.
	freeSteps = 2
	// workCostMin is the least that is charged, and workCostMax the most: a small window.
	workCostMin, workCostMax = 1 << 10, 512 << 10
	// debtorsMax limits the connections with debts. Closed ones never pay.
	debtorsMax = 4096
)

// debt is the cost of some commands of a connection. As many later ones pay equal parts.
type debt struct{ cost, commands int64 }

// charge records the work of a command that has not been answered yet.
func (w *Waiters) charge(number uint64, steps, notifications int) {
	cost := min(max(0, steps-freeSteps)*stepCost+notifications*notificationCost, workCostMax)
	if cost < workCostMin {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if p := w.byNumber[number]; p != nil && p.connection != "" {
		d := w.debts[p.connection]
		if len(w.debts) >= debtorsMax {
			clear(w.debts)
		}
		w.debts[p.connection] = debt{d.cost + int64(cost), d.commands + 1}
	}
}

// payLocked returns the part of a connection's debt that its next command pays.
func (w *Waiters) payLocked(connection string) int64 {
	d, has := w.debts[connection]
	if !has {
		return 0
	}
	part := d.cost / d.commands
	if w.debts[connection] = (debt{d.cost - part, d.commands - 1}); d.commands == 1 {
		delete(w.debts, connection)
	}
	return part
}
