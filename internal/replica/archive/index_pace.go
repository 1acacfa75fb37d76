package archive

// An index takes paceRate changes a second, and paceBurst more at once. Each paceBytes of a value count as a change.
// Beyond that, it would take a tenth of the CPU that writers need.
const paceRate, paceBurst, paceBytes = 5000, 250_000, 1 << 10

// pace is a leaky bucket for the work of an index. It runs on the time of the entries, so a start is no flood.
type pace struct{ level, atMS int64 }

// allows reports whether there is room for more work at a time.
func (p *pace) allows(ms int64) bool {
	p.level, p.atMS = max(0, p.level-max(0, ms-p.atMS)*paceRate/1000), ms
	return p.level <= paceBurst
}

// add counts work. If that fills the bucket, it stays full for a second.
func (p *pace) add(changes, bytes int) {
	if p.level += int64(changes + bytes/paceBytes); p.level > paceBurst {
		p.level += paceRate
	}
}
