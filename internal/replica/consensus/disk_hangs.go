package consensus

// watchDisk counts how long the oldest append has been unfinished. A leader whose disk hangs transfers leadership after
// one election timeout, and sends nothing after another one. It must not stay leader while nothing that it accepts can
// become durable here.
func (m *Node) watchDisk() {
	if len(m.appends) == 0 {
		return
	}
	m.hungTicks++
	if m.leads() && m.hungTicks == m.opts.ElectionTicks {
		m.transfer(0)
	}
	if m.diskHangs() {
		m.fx.Unknown = append(m.fx.Unknown, m.waiters.All()...)
	}
}

// diskHangs tells whether the disk has not responded for two election timeouts while another member leads. Then no
// client should wait here until the disk works again: another member can serve it.
func (m *Node) diskHangs() bool {
	return m.followsLeader() && m.diskIsSilent()
}

// hung tells whether this member leads and its disk has not responded for two election timeouts.
func (m *Node) hung() bool {
	return m.leads() && m.diskIsSilent()
}

func (m *Node) diskIsSilent() bool { return m.hungTicks >= 2*m.opts.ElectionTicks }
