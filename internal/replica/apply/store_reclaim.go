package apply

const (
	// reclaimSteps is how many old versions are freed for each entry, and reclaimTimes how many for each version that
	// was written. With fewer of them, old versions would pile up while clients are busy.
	reclaimSteps = 128
	reclaimTimes = 2
)

// Reclaim frees some old versions that nobody needs any more, after a job with that many entries.
func (a *Applier) Reclaim(entries int) {
	seq := a.store.published().Seq()
	written := seq - min(seq, a.reclaimed) // an installed snapshot may be of any age
	// Only a deletion of many keys writes more versions than its entry has bytes. The next entry must not wait while
	// that many are freed.
	logged := a.store.logged.Load()
	written = min(written, logged-a.reclaimedLog)
	a.reclaimed, a.reclaimedLog = seq, logged
	a.store.reclaim(reclaimSteps*entries + reclaimTimes*int(written))
}

// reclaimStep is how many versions are freed while readers wait.
const reclaimStep = 1024

// reclaim frees some versions that no reader needs and that are below the floor. It returns whether there are more.
func (s *Store) reclaim(steps int) (more bool) {
	for more = true; more && steps > 0; steps -= reclaimStep {
		s.mu.Lock()
		more = s.machine.Reclaim(min(steps, reclaimStep), s.oldestPin(s.head.Seq()))
		s.mu.Unlock()
	}
	return more
}
