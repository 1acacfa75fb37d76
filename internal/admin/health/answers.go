package health

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Answers has the answer to each request for a status, by Answer.Key.
type Answers map[string]Answer

// Answer is the answer of one URL.
type Answer struct {
	URL string
	// Member is the member for which the one at URL has forwarded the request. It is 0 if that has answered for itself.
	Member api.ID
	// Status is valid only if Err is nil.
	Status api.Status
	Err    error
	// The difference between the member's clock and that of the caller is between AheadLeast and AheadAtMost.
	AheadLeast, AheadAtMost time.Duration
}

// Key returns the key of an answer in Answers.
func (a Answer) Key() string {
	if a.Member != 0 {
		return "member " + a.Member.String()
	}
	return a.URL
}

// ErrOlder is the Err of a member whose version has no request for its status.
var ErrOlder = errors.New("it runs an older version, which cannot say how it is")

var (
	errOther    = errors.New("another member answers at its client URL")
	errNotAsked = errors.New("it was not asked")
)

// Complete reports whether all members have answered.
func (all Answers) Complete() bool {
	best := all.best()
	return len(best) > 0 && !slices.ContainsFunc(best[0].Status.Cluster.Members, func(m api.Member) bool {
		return !slices.ContainsFunc(best, func(a Answer) bool { return a.Status.Member.ID == m.ID })
	})
}

// best returns one answer for each member. The member that knows the most is first.
func (all Answers) best() (best []Answer) {
	for _, a := range all {
		if a.Err == nil {
			best = append(best, a)
		}
	}
	slices.SortFunc(best, func(a, b Answer) int {
		leads := func(a Answer) int {
			return btoi(a.Status.Cluster.Leader == a.Status.Member.ID) + btoi(a.Status.Cluster.Leader != 0)
		}
		return cmp.Or(leads(b)-leads(a), cmp.Compare(b.Status.Member.Applied, a.Status.Member.Applied),
			cmp.Compare(a.Status.Member.ID, b.Status.Member.ID), cmp.Compare(a.Key(), b.Key()))
	})
	return slices.CompactFunc(best, func(a, b Answer) bool { return a.Status.Member.ID == b.Status.Member.ID })
}

// fewestClients returns the number of etcd clients of a member. If the member was asked at several of its URLs, some of
// its answers also count connections of the caller.
func (all Answers) fewestClients(id api.ID) int {
	least := math.MaxInt
	for _, a := range all {
		if a.Err == nil && a.Status.Member.ID == id {
			least = min(least, a.Status.Member.EtcdClients)
		}
	}
	return least
}

// noAnswerReason says why a member has not answered. It is nil if it has no client URL, and was not asked otherwise.
func (all Answers) noAnswerReason(m *api.Member) (err error) {
	if err = all[Answer{Member: m.ID}.Key()].Err; err != nil && strings.HasSuffix(err.Error(), ErrOlder.Error()) {
		return ErrOlder // The text has come through another member.
	}
	for _, u := range m.ClientURLs {
		switch a, asked := all[u]; {
		case !asked:
			err = cmp.Or(err, errNotAsked)
		case a.Err != nil:
			return a.Err
		default:
			err = errOther
		}
	}
	return err
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
