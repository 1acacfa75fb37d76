package sim

// In some runs clients write nothing for a while, from before the end of the faults until well after. Whatever is half
// done then, such as a membership change, must finish by itself, without help from the next write.

// quietTime is how long the pause lasts after the end of the faults.
const quietTime = 8 * second

// quietUntil returns the end of the pause; 0 if clients write now.
func (w *World) quietUntil() int64 {
	if end := w.cfg.FaultTime + quietTime; w.cfg.WritePause > 0 && w.now >= w.cfg.FaultTime-w.cfg.WritePause && w.now < end {
		return end
	}
	return 0
}

// afterQuiet runs fn now, or at the end of the pause.
func (w *World) afterQuiet(fn func()) {
	until := w.quietUntil()
	if until == 0 {
		fn()
		return
	}
	w.after(until-w.now, fn)
}
