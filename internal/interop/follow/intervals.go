package follow

import "time"

const (
	// RetryInterval is the time between two attempts to reach the source.
	RetryInterval = time.Second
	// HopelessInterval replaces it if the last attempt failed because of the source's data, or at a limit of okapi.
	HopelessInterval = time.Minute
	// ReplacedInterval is the time between two checks of a source that this cluster has replaced.
	ReplacedInterval = 10 * time.Second
	// CutoverPoll is the time between two checks during a cutover.
	CutoverPoll = 10 * time.Millisecond
	// AskTimeout is how long all servers of the source may take to answer a question.
	AskTimeout = 3 * time.Second
)
