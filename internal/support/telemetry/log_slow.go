package telemetry

import (
	"log/slog"
	"time"
)

// SlowPeriod is the shortest time between two lines about slow requests. Otherwise these lines could fill a disk that
// is slow already.
const SlowPeriod = time.Second / 5

// slowRequests logs slow requests.
type slowRequests struct {
	over   time.Duration
	logger *slog.Logger
	now    func() time.Time
	lines  LineLimit
}

// LogSlow logs requests that take longer than over. Call it before clients are served.
func (t *Traffic) LogSlow(over time.Duration, log *slog.Logger, now func() time.Time) {
	t.slow = &slowRequests{over: over, logger: log, now: now, lines: LineLimit{Period: SlowPeriod}}
}

// log writes a line about a request, unless the last one was written just before. The message begins like etcd's,
// because operators search for it.
func (s *slowRequests) log(r *Request) {
	slow := s.lines.Happened(s.now())
	if slow == 0 {
		return
	}
	about := []any{"protocol", r.Protocol, "method", r.Kind, "key", r.Name}
	if r.End != "" {
		about = append(about, "range_end", r.End)
	}
	if r.User != "" {
		about = append(about, "user", r.User)
	}
	s.logger.Warn("request stats: a request took long", append(about,
		"took", r.Took.String(), "request_bytes", r.Bytes, "answer_bytes", r.AnswerBytes, "remote", r.Client, "slow", slow)...)
}
