package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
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

// runStatusRequests asks the endpoints, and through them all members. It asks a member at its client URLs if that
// fails, and always with thorough. It ends when it has all answers, or when the time is over.
func runStatusRequests(ctx context.Context, s *session, thorough bool) health.Answers {
	ctx, cancel := client.Within(ctx, cmp.Or(s.timeout, reportTimeout))
	defer cancel()
	all, answers, open, clientURLs := health.Answers{}, make(chan health.Answer), 0, map[api.ID][]string{}
	ask := func(member api.ID, urls ...string) {
		for _, u := range urls {
			a := health.Answer{URL: u, Member: member, Err: errNoReply}
			if _, asked := all[a.Key()]; !asked {
				all[a.Key()] = a
				open++
				go func() { answers <- askStatus(ctx, s, a) }()
			}
		}
	}
	for ask(0, s.Addresses()...); open > 0; open-- {
		a := <-answers
		if all[a.Key()] = a; a.Err != nil {
			ask(0, clientURLs[a.Member]...)
			continue
		}
		for _, m := range a.Status.Cluster.Members {
			if clientURLs[m.ID] = m.ClientURLs; a.Status.Forwards && m.ID != a.Status.Member.ID {
				ask(m.ID, a.URL)
			}
			if thorough || !a.Status.Forwards {
				ask(0, m.ClientURLs...)
			}
		}
		if !thorough && all.Complete() && allAnswered(all, s.Addresses()) {
			cancel()
		}
	}
	return all
}

// askStatus completes an answer that has its URL and member.
func askStatus(ctx context.Context, s *session, a health.Answer) health.Answer {
	path, sent := "status", time.Now()
	if a.Member != 0 {
		path = forMember(path, a.Member)
	}
	a.Err = s.GetFrom(ctx, a.URL, path, &a.Status)
	if a.Err == nil && a.Member != 0 && a.Member != a.Status.Member.ID {
		a.Err = health.ErrOlder // A load balancer has chosen a member that does not forward.
	}
	refused := client.Problem{}
	switch {
	case errors.Is(a.Err, context.DeadlineExceeded), errors.Is(a.Err, context.Canceled):
		a.Err = errNoReply
	case a.Err != nil && !errors.As(a.Err, &refused) && s.GetFrom(ctx, a.URL, "members", new(struct{})) == nil:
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
