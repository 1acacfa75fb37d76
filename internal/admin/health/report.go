// Package health finds the problems of a cluster in the answers of its members. It has the checks of okapi status and
// okapi doctor. It asks no member and reads no clock, so the command line and a member come to the same findings.
package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Report has the answers of all members, which are asked at the same time. Each member knows most about itself. The
// leader knows which members are running.
type Report struct {
	// Cluster is the status from the member that knows the most: the leader, or else one that knows a leader, or
	// else the one that has applied the most entries.
	Cluster api.ClusterStatus `json:"cluster"`
	Members []Member          `json:"members"`

	// At is when the members were asked.
	At time.Time `json:"-"`
	// Foreign says that the servers are those of a ZooKeeper or an etcd, which tell less.
	Foreign bool `json:"-"`
	// Flags are the flags that select the cluster, each after a blank. Findings add them to okapi's commands.
	Flags string `json:"-"`

	answers Answers
}

// Member is the status of one member.
type Member struct {
	api.Member
	// Status is nil if the member has not answered.
	Status *api.MemberStatus `json:"status,omitempty"`
	// Error says why the member has not answered.
	Error string `json:"error,omitempty"`
	// Answer is the answer that has Status.
	Answer Answer `json:"-"`
}

// cutOff describes a member that answers, but neither hears the leader nor is heard by it.
const cutOff = "it has no connection to the leader: check the network between their peer ports"

// NewReport combines the answers that were asked for at a time. The result is nil if no answer has a status.
func NewReport(answers Answers, foreign bool, at time.Time) *Report {
	best := answers.best()
	if len(best) == 0 {
		return nil
	}
	r := &Report{Cluster: best[0].Status.Cluster, At: at, Foreign: foreign, answers: answers}
	for _, m := range r.Cluster.Members {
		one := Member{Member: m}
		if i := slices.IndexFunc(best, func(a Answer) bool { return a.Status.Member.ID == m.ID }); i >= 0 {
			one.Answer, one.Status = best[i], &best[i].Status.Member
			one.Status.EtcdClients = answers.fewestClients(m.ID)
			if isAbsent := m.Present != nil && !*m.Present; isAbsent && !foreign && r.Cluster.Leader != 0 && best[i].Status.Cluster.Leader == 0 {
				one.Status.WaitsFor = cmp.Or(one.Status.WaitsFor, cutOff)
			}
		} else if err := answers.noAnswerReason(&m); err != nil {
			one.Error = err.Error()
		}
		if _, isForwarded := answers[Answer{Member: m.ID}.Key()]; one.Status == nil && one.Present == nil && (isForwarded || one.Error == "") {
			one.Present = linked(best, m.ID)
		}
		r.Members = append(r.Members, one)
	}
	slices.SortStableFunc(r.Members, func(a, b Member) int { return cmp.Compare(a.Label(), b.Label()) })
	r.Cluster.Members = nil // The members are in the report itself, with more data.
	return r
}

// Label returns the name of a member. A member that has not started has no name yet. For it, the result is its first
// peer URL.
func (m *Member) Label() string {
	if m.Name == "" && len(m.PeerURLs) > 0 {
		return m.PeerURLs[0]
	}
	return cmp.Or(m.Name, m.ID.String())
}

// Behind returns how many committed entries a member has not applied.
func (r *Report) Behind(m *Member) (entries uint64, known bool) {
	if m.Status == nil {
		if m.Missing == nil {
			return 0, false
		}
		return *m.Missing, true
	}
	newest := uint64(0)
	for i := range r.Members {
		if s := r.Members[i].Status; s != nil {
			newest = max(newest, s.Committed)
		}
	}
	if r.Foreign && newest>>32 != m.Status.Applied>>32 { // A ZooKeeper counts from 0 again after an election.
		return 0, false
	}
	return newest - min(newest, m.Status.Applied), true
}

// answering calls fn for each member that has answered.
func (r *Report) answering(fn func(m *Member, s *api.MemberStatus)) {
	for i := range r.Members {
		if m := &r.Members[i]; m.Status != nil {
			fn(m, m.Status)
		}
	}
}

// foreignMembers returns the answers of members of other clusters. A member that was just added or removed does not
// count, because one of the two lists still has it. Neither does a member that does not know its cluster yet.
func (r *Report) foreignMembers() []Answer {
	return slices.DeleteFunc(r.answers.best(), func(a Answer) bool {
		id := a.Status.Member.ID
		return len(a.Status.Cluster.Members) == 0 || slices.ContainsFunc(r.Members, func(m Member) bool {
			return m.ID == id || slices.ContainsFunc(a.Status.Cluster.Members, func(o api.Member) bool { return o.ID == m.ID })
		})
	})
}

// linked reports whether a member has a connection to one of the members that have answered. It is nil if none of them
// knows. It is needed when the leader has not answered.
func linked(best []Answer, id api.ID) (up *bool) {
	for _, a := range best {
		for _, l := range a.Status.Member.Links {
			if l.To == id && (up == nil || l.Up) {
				up = new(l.Up)
			}
		}
	}
	return up
}
