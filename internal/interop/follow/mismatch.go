package follow

import (
	"errors"
	"fmt"
)

// Mismatch says that the copy and a ZooKeeper had different data at the same zxid. Either one can be wrong. So okapi
// neither cuts over nor overwrites the copy, until an operator decides. The zero value is no mismatch.
type Mismatch struct {
	Zxid int64 `json:"zxid"`
	// Differences describes them for the operator.
	Differences string `json:"differences"`
	// Recopy says that the operator has chosen the ZooKeeper's data. The next snapshot ends the Mismatch.
	Recopy bool `json:"recopy,omitempty"`
}

// ErrMismatch is wrapped by the errors of Mismatch.Err.
var ErrMismatch = errors.New("the copy differs from the ZooKeeper")

// AwaitsResume reports whether the operator has yet to decide.
func (m Mismatch) AwaitsResume() bool { return m.Zxid != 0 && !m.Recopy }

// Err returns the mismatch with the next step, or nil if there is none.
func (m Mismatch) Err() error {
	switch {
	case m.Zxid == 0:
		return nil
	case m.Recopy:
		return fmt.Errorf("%w, and okapi has yet to copy it again: let the ZooKeeper run until okapi follow status says equal", ErrMismatch)
	}
	// telemetry.Line cuts the middle of a long text, so the advice is short, and stands last.
	return fmt.Errorf("%w at zxid %#x: %s. Run okapi snapshot save FILE, then see okapi follow resume --help. Meanwhile, an election can stop writes here",
		ErrMismatch, m.Zxid, m.Differences)
}
