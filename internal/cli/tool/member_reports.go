package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/health"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

// reportTimeout is how long members may take to answer. It is short, because the user wants to know soon which ones do
// not.
const reportTimeout = 1500 * time.Millisecond

var errNoReply = errors.New("no answer in time")

// runReport asks the members, and combines their answers. It returns an error if nobody has answered.
func runReport(ctx context.Context, s *session, thorough bool) (*health.Report, error) {
	at := time.Now()
	return combine(runStatusRequests(ctx, s, thorough), s.IsForeign(), at)
}

// runStatusRequests asks the endpoints, and then all members that they name. It ends when all members have answered.
// With thorough, all their client URLs must have answered. It also ends when the time is over.
func runStatusRequests(ctx context.Context, s *session, thorough bool) health.Answers {
	ctx, cancel := client.Within(ctx, cmp.Or(s.timeout, reportTimeout))
	defer cancel()
	all, answers, open := health.Answers{}, make(chan health.Answer), 0
	ask := func(urls []string) {
		for _, u := range urls {
			if _, asked := all[u]; asked {
				continue
			}
			all[u] = health.Answer{URL: u, Err: errNoReply}
			open++
			go func() { answers <- askStatus(ctx, s, u) }()
		}
	}
	for ask(s.Addresses()); open > 0; open-- {
		a := <-answers
		all[a.URL] = a
		if a.Err != nil {
			continue
		}
		for _, m := range a.Status.Cluster.Members {
			ask(m.ClientURLs)
		}
		if !thorough && all.Complete() && allAnswered(all, s.Addresses()) {
			cancel()
		}
	}
	return all
}

// askStatus asks one URL for the status of its member.
func askStatus(ctx context.Context, s *session, url string) health.Answer {
	a, sent := health.Answer{URL: url}, time.Now()
	a.Err = s.GetFrom(ctx, url, "status", &a.Status)
	refused := client.Problem{}
	switch {
	case errors.Is(a.Err, context.DeadlineExceeded), errors.Is(a.Err, context.Canceled):
		a.Err = errNoReply
	case a.Err != nil && !errors.As(a.Err, &refused) && s.GetFrom(ctx, url, "members", new(struct{})) == nil:
		a.Err = health.ErrOlder
	}
	a.AheadLeast, a.AheadAtMost = time.Until(a.Status.Time), a.Status.Time.Sub(sent)
	return a
}

// allAnswered reports whether all of these URLs have answered. An error is an answer too.
func allAnswered(answers health.Answers, urls []string) bool {
	return !slices.ContainsFunc(urls, func(u string) bool { return errors.Is(answers[u].Err, errNoReply) })
}

// combine combines the answers. The error says why no member has sent its status.
func combine(answers health.Answers, foreign bool, at time.Time) (*health.Report, error) {
	if report := health.NewReport(answers, foreign, at); report != nil {
		return report, nil
	}
	for _, a := range answers {
		if p := (client.Problem{}); errors.As(a.Err, &p) {
			return nil, p
		}
		if errors.Is(a.Err, health.ErrOlder) {
			return nil, fmt.Errorf("%s: %w: use okapi member list", a.URL, health.ErrOlder)
		}
	}
	return nil, errNoReply
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
