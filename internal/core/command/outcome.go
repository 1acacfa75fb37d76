package command

import "errors"

// Outcome says why a command has no result. All code that proposes commands uses it as an error. A command that has a
// result was done, or refused by the state machine, and then there is no Outcome.
//
// Reads and keep-alives also return an Outcome if they get no answer. They are not commands, so for them it is only the
// reason. A keep-alive may have renewed its lease, whatever the Outcome.
type Outcome uint8

// The outcomes. Unknown is the zero value, because it is correct when nothing else is known.
const (
	// Unknown: this member can no longer find out whether the command took or will take effect.
	Unknown Outcome = iota
	// TimedOut: the caller's time limit was reached, and the command is still pending.
	TimedOut
	// NotDone: the leader changed, or there was none for a long time. The command had no effect and never will, so it
	// can be proposed again.
	NotDone
	// Stopped: the member is stopping and did not accept the command. If it had accepted it, the outcome is Unknown.
	Stopped
	// TooLarge: the command exceeds the size limit.
	TooLarge
	// Overloaded: too many commands were pending, during the caller's whole time limit.
	Overloaded
	// DiskFull: the disks of the cluster are full, and the command would need more space.
	DiskFull
	// NoLeader: there was no leader that could answer.
	NoLeader
	// TooMany: the cluster has the maximum number of sessions or leases.
	TooMany
	// Denied: the caller does not have the necessary right.
	Denied
)

// MayHaveTakenEffect returns whether the command may have taken effect, or may still do so. If not, it never will.
func (o Outcome) MayHaveTakenEffect() bool { return o <= TimedOut }

// Error returns the reason as text.
func (o Outcome) Error() string {
	switch o {
	case TimedOut:
		return "the time limit was reached"
	case NotDone:
		return "there was no leader, or it changed, so the command was not executed"
	case Stopped:
		return "the member is stopping"
	case TooLarge:
		return "the command is too large"
	case Overloaded:
		return "too many requests are in progress"
	case DiskFull:
		return "the disks of the cluster are full"
	case NoLeader:
		return "there is no leader"
	case TooMany:
		return "there are too many sessions or leases"
	case Denied:
		return "permission denied"
	default:
		return "the command may or may not have been executed"
	}
}

// OutcomeOf returns the Outcome in err, which must not be nil. If there is none, it returns Unknown.
func OutcomeOf(err error) Outcome {
	if o, ok := errors.AsType[Outcome](err); ok {
		return o
	}
	return Unknown
}

// Call is a request that waits for the outcome of a command.
type Call interface {
	// Done reports whether the client has given up. It does not block.
	Done() bool
}
