package consensus

import "cmp"

// Limits are how much a node collects, sends and keeps. A field that is 0 has its value in production: the constant of
// almost the same name, which stands in the file that uses it.
//
// The simulator uses small ones, so that a short run reaches each limit many times.
type Limits struct {
	TailBytes                 uint64
	KeptEntries               uint64
	HeldBytes                 uint64
	HeldTimeouts              int
	BatchBytes, BatchCommands int
	MessageBytes              uint64
	InflightMessages          int
	InflightBytes             uint64
	ApplyBytes                uint64
	ForwardWindow             int
	ForwardedBytes            int
	WindowBytes               int64
	Questions                 int
	Expiries                  int
	CaughtUpEntries           uint64
}

// withDefaults returns the limits with the values of production in place of 0.
func (s Limits) withDefaults() Limits {
	return Limits{
		TailBytes:        cmp.Or(s.TailBytes, tailBytes),
		KeptEntries:      cmp.Or(s.KeptEntries, keptEntries),
		HeldBytes:        cmp.Or(s.HeldBytes, heldBytes),
		HeldTimeouts:     cmp.Or(s.HeldTimeouts, heldTimeouts),
		BatchBytes:       cmp.Or(s.BatchBytes, batchBytes),
		BatchCommands:    cmp.Or(s.BatchCommands, batchCommands),
		MessageBytes:     cmp.Or(s.MessageBytes, messageBytes),
		InflightMessages: cmp.Or(s.InflightMessages, inflightMessages),
		InflightBytes:    cmp.Or(s.InflightBytes, inflightBytes),
		ApplyBytes:       cmp.Or(s.ApplyBytes, applyBytes),
		ForwardWindow:    cmp.Or(s.ForwardWindow, forwardWindow),
		ForwardedBytes:   cmp.Or(s.ForwardedBytes, forwardedBytes),
		WindowBytes:      cmp.Or(s.WindowBytes, windowBytes),
		Questions:        cmp.Or(s.Questions, questionsMax),
		Expiries:         cmp.Or(s.Expiries, expiriesMax),
		CaughtUpEntries:  cmp.Or(s.CaughtUpEntries, caughtUpEntries),
	}
}
