package state

import "math"

// A small txn may read all keys any number of times. An entry has up to a thousand commands, and all members apply
// them, again at each start. So what txns have read is only kept for callers that wait for it, and only up to a limit.
// Otherwise it would fill the memory of all members.

// keptBytes is how many bytes the txns of an entry may return together of what they have read. After that, each may
// return fewBytes.
const keptBytes = 512 << 20

// fewBytes is what a txn may always return, however much those before it have returned. So a client that reads little
// always gets an answer.
const fewBytes = 64 << 10

// returnable returns how much of what it reads a txn may return. Below the limit, that is as much as it may read.
func (m *Machine) returnable() int {
	switch {
	case !m.cmd.wanted:
		return 0
	case m.resultBytes < m.bounds.TxnResultBytes:
		return math.MaxInt
	default:
		return fewBytes
	}
}

// keepResult keeps what a range in a txn has found, if it may be returned. bytes is its size.
func (m *Machine) keepResult(found *RangeResult, bytes int) {
	if bytes > m.cmd.returnable {
		found.KVs, m.cmd.dropped = nil, true
		return
	}
	m.resultBytes += bytes
	m.cmd.returnable -= bytes
}
