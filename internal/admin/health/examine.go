package health

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// The limits of what Examine accepts. Real clusters are far below them. They bound what the checks multiply: lists that
// are compared with each other, and texts that many findings repeat.
const (
	answersMax = 64
	membersMax = 256
	// listMax is the most quotas, limits or certificates in one status.
	listMax = 32
	// labelBytesMax is the longest name of a member.
	labelBytesMax = 512
	flagsBytesMax = 2048
)

// Examine returns the findings of okapi status for answers that the caller has collected at the time now. foreign says
// that the servers are those of a ZooKeeper or an etcd. Findings is never nil.
//
// The answers need not be trusted, and are not changed. It is an error if none has a status, if there are more than 64,
// or if a status is one that no real cluster has.
func Examine(answers api.StatusAnswers, foreign bool, now time.Time) (api.Health, error) {
	if len(answers.Flags) > flagsBytesMax {
		return api.Health{}, fmt.Errorf("the flags have more than %d bytes", flagsBytesMax)
	}
	byURL, err := accept(answers.Answers)
	if err != nil {
		return api.Health{}, err
	}
	r := NewReport(byURL, foreign, now)
	if r == nil {
		return api.Health{}, errors.New("no answer has a status")
	}
	r.Flags = answers.Flags
	d := r.Check()
	h := api.Health{Healthy: d.Healthy, State: d.State, Findings: make([]api.Finding, len(d.Findings))}
	for i, f := range d.Findings {
		h.Findings[i] = api.Finding{Severity: f.Severity, What: f.What, Do: f.Do, Commands: f.Commands}
	}
	return h, nil
}

// accept checks answers against the limits, and returns them by URL. If a URL has several, the first status counts.
func accept(answers []api.StatusAnswer) (Answers, error) {
	if len(answers) > answersMax {
		return nil, fmt.Errorf("%d answers: want at most %d", len(answers), answersMax)
	}
	byURL := Answers{}
	for i, a := range answers {
		one := Answer{URL: a.URL, Member: a.Member}
		if known, is := byURL[one.Key()]; is && known.Err == nil {
			continue
		}
		if a.Status == nil {
			one.Err = errors.New(cmp.Or(telemetry.Short(a.Error), "no answer"))
		} else if err := validate(a.Status); err != nil {
			return nil, fmt.Errorf("answer %d: %w", i+1, err)
		} else {
			one.Status = *a.Status
		}
		byURL[one.Key()] = one
	}
	return byURL, nil
}

// validate refuses a status that is above a limit, or that lists a member twice.
func validate(s *api.Status) error {
	for _, list := range []struct {
		name    string
		n, most int
	}{
		{"members", len(s.Cluster.Members), membersMax},
		{"links", len(s.Member.Links), membersMax},
		{"quotas", len(s.Cluster.Quotas), listMax},
		{"limits", len(s.Member.Limits), listMax},
		{"certificates", len(s.Member.Certificates), listMax},
	} {
		if list.n > list.most {
			return fmt.Errorf("%d %s: want at most %d", list.n, list.name, list.most)
		}
	}
	seen := map[api.ID]bool{}
	for _, m := range s.Cluster.Members {
		if seen[m.ID] {
			return fmt.Errorf("member %s is listed twice", m.ID)
		}
		seen[m.ID] = true
		if n := len((&Member{Member: m}).Label()); n > labelBytesMax {
			return fmt.Errorf("member %s has a name of %d bytes: want at most %d", m.ID, n, labelBytesMax)
		}
	}
	return nil
}
